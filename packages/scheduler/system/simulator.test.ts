import { describe, expect, it } from "vitest";
import { postgres } from "../simulator/databases.ts";
import type { Journal } from "../simulator/journal.ts";
import { checkLaws } from "../simulator/laws.ts";
import { compileLibrary } from "../simulator/process.ts";
import type { Scenario, Step } from "../simulator/scenario.ts";
import { type KINDS, planOf, scenarioOf } from "../simulator/seeds.ts";
import { simulate } from "../simulator/simulate.ts";
import { serverUrl } from "./postgres-fixture.ts";

const program = await compileLibrary();
const run = (scenario: Scenario) => simulate(program, scenario, postgres(serverUrl));
const violations = (journal: Journal) => checkLaws(journal).violations;

/** The first seed of this kind in which workers rotate. */
async function seedOf(kind: keyof typeof KINDS): Promise<number> {
  let seed = 1;
  while (planOf(seed).kind !== kind || !(await scenarioOf(seed)).hasRotation) seed += 1;
  return seed;
}

describe.skipIf(!serverUrl)("the simulator on PostgreSQL", () => {
  it.each<keyof typeof KINDS>([
    "mixed",
    "repetitive",
    "trees",
    "contest",
    "limited groups",
    "stream",
    "recovery",
  ])("workers in a rotation keep the laws in the scenario %s", async (kind) => {
    const journal = await run(await scenarioOf(await seedOf(kind)));
    expect(violations(journal)).toEqual([]);
    expect(journal.storeCalls.map(({ name }) => name)).toContain("announce");
  });

  it("keeps a transaction open while other calls go on", async () => {
    const enqueue = (afterMs: number, fields: object, transaction?: object): Step => ({
      afterMs,
      machine: 0,
      action: {
        kind: "call",
        method: "enqueue",
        args: [{ work: "a", input: { calls: [{ end: "complete" }] }, ...fields }, { transaction }],
      },
    });
    const journal = await run({
      seed: 1,
      machines: 1,
      release: { work: { a: {} } },
      steps: [
        enqueue(0, { unique: "k" }, { ms: 4_000, rollsBack: true }),
        enqueue(1_500, { unique: "k" }),
        enqueue(0, {}),
      ],
    });
    expect(violations(journal)).toEqual([]);
    expect(journal.attempts.map(({ tag }) => tag)).toEqual(["job-2", "job-1"]);
  });
});
