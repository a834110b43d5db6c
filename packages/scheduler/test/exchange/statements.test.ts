import { expect, it } from "vitest";
import { countingDriver } from "../support/counting-driver.ts";
import { addBlockedGroups, BLOCKERS, driverOf, START } from "../support/exchange.ts";
import { sqliteStore } from "../support/internal-stores.ts";

const MEASURED_JOBS = 40;

it.each(Object.entries(BLOCKERS))(
  "on SQLite a Job costs the same statements and rows beside 200 and 2000 %s",
  async (_, blocker) => {
    const { driver, counts } = countingDriver();
    const store = sqliteStore(":memory:", { now: () => START, driver });
    const queue = await driverOf(store, { a: blocker.limits });
    const costBeside = async (step: { from: number; to: number }) => {
      await addBlockedGroups(queue, blocker, step);
      await queue.enqueue(MEASURED_JOBS, (i) => ({ work: "a", group: `open-${step.to}-${i}` }));
      Object.assign(counts, { statements: 0, rows: 0 });
      await queue.run(MEASURED_JOBS, 2);
      await queue.exchange(0);
      return { ...counts };
    };
    const small = await costBeside({ from: 0, to: 200 });
    expect(await costBeside({ from: 200, to: 2_000 })).toEqual(small);
    expect(small.statements / MEASURED_JOBS).toBeGreaterThan(1);
    expect(small.statements / MEASURED_JOBS).toBeLessThan(20);
  },
);

it("on SQLite a priority for each Job costs no more statements or rows than one for all", async () => {
  const costWith = async (priorityAt: (index: number) => number) => {
    const { driver, counts } = countingDriver();
    const queue = await driverOf(sqliteStore(":memory:", { now: () => START, driver }), { a: {} });
    await queue.enqueue(500, (i) => ({ work: "a", priority: priorityAt(i) }));
    Object.assign(counts, { statements: 0, rows: 0 });
    await queue.run(MEASURED_JOBS, 2);
    return { ...counts };
  };
  expect(await costWith((i) => i + 1)).toEqual(await costWith(() => 1));
});
