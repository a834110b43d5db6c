import * as fc from "fast-check";
import { expect, it } from "vitest";
import { activityOf, addDuration, emptyTally } from "../../src/model/tally.ts";

it("a percentile is within 5% of the true one, however processes share the attempts", async () => {
  const durations = fc.array(fc.integer({ min: 1, max: 1e9 }), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(fc.array(durations, { minLength: 1 }), (processes) => {
      const tallies = processes.map((own) => {
        const tally = emptyTally();
        for (const ms of own) addDuration(tally.run, ms);
        return JSON.parse(JSON.stringify(tally));
      });
      const sorted = processes.flat().sort((a, b) => a - b);
      for (const percent of [50, 95] as const) {
        const exact = Number(sorted[Math.ceil((sorted.length * percent) / 100) - 1]);
        expect(Number(activityOf(tallies).runMs?.[`p${percent}`]) / exact).toBeCloseTo(1, 1);
      }
    }),
  );
});
