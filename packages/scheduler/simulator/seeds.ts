import * as fc from "fast-check";
import { backlogs, contests, limitedGroups, scarceSlots } from "./backlogs.ts";
import { failing, lifeOf, mixed, repetitive } from "./compose.ts";
import { quotas, recoveries, streams } from "./ordinary.ts";
import type { Scenario } from "./scenario.ts";
import { tours } from "./tour.ts";
import { retriedTrees, trees } from "./trees.ts";

// A seed decides the kind of its scenario and whether workers rotate, and chance does the rest.
// The seeds go through all kinds in a cycle, and CI runs the first cycle.

/** Each kind with its number of seeds in a cycle. Add one at the end, so that CI's seeds stay. */
export const KINDS = {
  mixed: [4, mixed],
  repetitive: [6, repetitive],
  trees: [4, trees],
  failing: [1, failing],
  tour: [1, tours],
  "frequent schedule": [2, lifeOf("frequent")],
  "monthly schedule": [1, lifeOf("monthly")],
  "long schedule": [1, lifeOf("long")],
  backlog: [2, backlogs],
  contest: [2, contests],
  "limited groups": [1, limitedGroups],
  "scarce slots": [1, scarceSlots],
  stream: [2, streams],
  recovery: [2, recoveries],
  quota: [2, quotas],
  "retried trees": [4, retriedTrees],
} satisfies Record<string, readonly [seeds: number, fc.Arbitrary<Scenario>]>;

const CYCLE = Object.entries(KINDS).flatMap(([kind, [seeds, scenarios]]) =>
  Array.from({ length: seeds }, () => ({ kind, scenarios })),
);

/** Any this many seeds in a row have every kind. */
export const CYCLE_SEEDS = CYCLE.length;

/** The kind of a seed, and the generator that fast-check runs with that seed. */
export function planOf(seed: number): (typeof CYCLE)[number] {
  const cycle = Math.floor((seed - 1) / CYCLE_SEEDS);
  const position = seed - 1 - cycle * CYCLE_SEEDS;
  const { kind, scenarios } = CYCLE[position] as (typeof CYCLE)[number];
  // Neighbours differ, and so does one position in consecutive cycles.
  const hasRotation = (cycle + position) % 2 === 0;
  return { kind, scenarios: scenarios.map((scenario) => ({ hasRotation, ...scenario })) };
}

export async function scenarioOf(seed: number): Promise<Scenario> {
  const [scenario] = await fc.sample(planOf(seed).scenarios, {
    seed,
    numRuns: 1,
    plugins: [fc.unbiased()],
  });
  return scenario as Scenario;
}
