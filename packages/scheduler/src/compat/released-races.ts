// Release c91b7496 does not store the order in which a handler's calls ended. It replays a
// `Promise.race` of waits from a stored entry that names the winner. This file writes that entry
// for workers of that release, and reads it for Jobs that they have run.

import { storedName } from "../model/stored-names.ts";

// `Call`, `Race` and `Journal` repeat the fields that this file needs of the types in
// `handlers/calls/`, which is a higher layer and cannot be imported.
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
