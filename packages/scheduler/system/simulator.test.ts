import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { scenarios } from "../simulator/compose.ts";
import { postgres } from "../simulator/databases.ts";
import type { Journal } from "../simulator/journal.ts";
import { LAWS } from "../simulator/laws.ts";
import { compileLibrary } from "../simulator/process.ts";
import type { Scenario, Step } from "../simulator/scenario.ts";
import { simulate } from "../simulator/simulate.ts";
import { serverUrl } from "./postgres-fixture.ts";

const program = await compileLibrary();
const run = (scenario: Scenario) => simulate(program, scenario, postgres(serverUrl));
const violations = (journal: Journal) => Object.values(LAWS).flatMap((law) => [...law(journal)]);

describe.skipIf(!serverUrl)("the simulator on PostgreSQL", () => {
  it.each([1, 2, 3, 4, 5, 6])("seed %i keeps the laws", async (seed) => {
    const [scenario] = fc.sample(scenarios, { seed, numRuns: 1, unbiased: true }) as [Scenario];
    expect(violations(await run(scenario))).toEqual([]);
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
