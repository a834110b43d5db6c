// Release c91b7496 does not know the order of outcomes. It stores the winner of a `Promise.race`
// of waits instead, so that entry is written for its workers, and read for the Jobs that they left.

import { storedName } from "../model/stored-names.ts";

// What this file reads of the types in `handlers/calls/`, which is a higher layer.
interface Call {
  readonly kind: string;
  readonly name: string;
  readonly key?: string | undefined;
}

interface Race {
  readonly kind: string;
  readonly members?: readonly { readonly call?: Call | undefined }[] | undefined;
}

interface Journal {
  get(name: string): { readonly value?: unknown } | undefined;
  save(name: string, json: string): Promise<void>;
}

function entryOf(race: Race, call: Call) {
  const calls = (race.members ?? []).flatMap((member) => member.call ?? []);
  const waits = race.kind === "race" ? calls.filter((one) => one.kind !== "step") : [];
  if (waits.length < 2 || !waits.includes(call)) return undefined;
  const name = storedName("race", ...waits.map(({ name, key = "" }) => `${name}\n${key}`));
  return { name, index: waits.indexOf(call) };
}

export async function storeWinner(journal: Journal, race: Race, call: Call): Promise<void> {
  const entry = entryOf(race, call);
  if (entry === undefined || journal.get(entry.name)?.value === entry.index) return;
  await journal.save(entry.name, JSON.stringify({ value: entry.index }));
}

export function hasLostRace(journal: Journal, race: Race, call: Call): boolean {
  const entry = entryOf(race, call);
  return entry !== undefined && (journal.get(entry.name)?.value ?? entry.index) !== entry.index;
}
