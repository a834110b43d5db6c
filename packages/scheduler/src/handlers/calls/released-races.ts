// Release c91b7496 does not know the order of outcomes. It stores the winner of a `Promise.race`
// of waits instead, so that entry is written for its workers, and read for the Jobs that they left.

import { callsIn } from "./awaits.ts";
import type { Call } from "./call.ts";
import { type Journal, storedName } from "./journal.ts";
import type { Node } from "./promise-graph.ts";

function entryOf(race: Node, call: Call) {
  const waits = race.kind === "race" ? callsIn(race).filter((one) => one.kind !== "step") : [];
  if (waits.length < 2 || !waits.includes(call)) return undefined;
  const name = storedName("race", ...waits.map(({ name, key = "" }) => `${name}\n${key}`));
  return { name, index: waits.indexOf(call) };
}

export async function storeWinner(journal: Journal, race: Node, call: Call): Promise<void> {
  const entry = entryOf(race, call);
  if (entry === undefined || journal.get(entry.name)?.value === entry.index) return;
  await journal.save(entry.name, JSON.stringify({ value: entry.index }));
}

export function hasLostRace(journal: Journal, race: Node, call: Call): boolean {
  const entry = entryOf(race, call);
  return entry !== undefined && (journal.get(entry.name)?.value ?? entry.index) !== entry.index;
}
