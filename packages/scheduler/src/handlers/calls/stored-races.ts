// A journal of the format c91b7496 does not have the order in which a handler's calls ended. It has
// an entry that names the winner of each `Promise.race` of waits instead.

import { storedName } from "../../model/stored-names.ts";
import type { Call } from "./call.ts";
import type { Journal } from "./journal.ts";
import type { Node } from "./promise-graph.ts";

/** Whether such an entry names another call as the winner of the race. */
export function hasLostRace(journal: Journal, race: Node, call: Call): boolean {
  const calls = (race.members ?? []).flatMap((member) => member.call ?? []);
  const waits = race.kind === "race" ? calls.filter((one) => one.kind !== "step") : [];
  if (waits.length < 2 || !waits.includes(call)) return false;
  const name = storedName("race", ...waits.map(({ name, key = "" }) => `${name}\n${key}`));
  const index = waits.indexOf(call);
  return (journal.get(name)?.value ?? index) !== index;
}
