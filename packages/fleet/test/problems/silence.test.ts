// The SQL behind these problems, on both databases. The CLI's tests have the other cases.

import { expect, it } from "vitest";
import { pruner } from "../../src/server/retention.ts";
import { advanceWith, DAY, MINUTE, onlyTask, withHost } from "../support/harness.ts";
import { late, minutely } from "../support/schedules.ts";

const RUN = "report-202610131201";

async function startYearly() {
  const bench = await withHost();
  await bench.mesh.createCronJob("default", { ...minutely, schedule: "1 12 13 10 *" });
  await advanceWith(bench, bench.host, MINUTE);
  const task = await onlyTask(bench.host);
  await bench.host.report(task, { status: "running" });
  return { ...bench, task };
}

it("a run is a problem only after its successor was due", async () => {
  const bench = await startYearly();
  await late(bench, 364 * DAY);
  expect(await bench.mesh.attention()).toEqual([]);
  await late(bench, 2 * DAY);
  const blocked = { condition: "blocked", jobId: RUN, firstAt: "2027-10-13T13:01:00.000Z" };
  expect(await bench.mesh.attention()).toContainEqual(expect.objectContaining(blocked));
});

it("the latest run outlasts every retention period, until a later one has finished", async () => {
  const bench = await startYearly();
  const { mesh, host, database } = bench;
  const countsAfter = async (days: number): Promise<readonly number[]> => {
    bench.clock.step(days * DAY);
    await host.beat();
    await pruner(bench.fleet)();
    const tables = ["jobs", "ledger", "decisions", "output"];
    const rows = tables.map((name) => database.exec(`select 1 from ${database.table(name)}`, []));
    return (await Promise.all(rows)).map(({ length }) => length);
  };
  await host.report(bench.task, { status: "stopped", exitCode: 3 }, "disk full\n");
  expect(await countsAfter(100)).toEqual([1, 1, 1, 1]);
  expect(await countsAfter(265)).toEqual([2, 2, 2, 1]);
  expect(await mesh.attention()).toMatchObject([{ jobId: RUN, message: "disk full" }]);
  await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 }, "done\n");
  expect(await countsAfter(100)).toEqual([1, 1, 1, 1]);
  expect(await mesh.attention()).toEqual([]);
  await mesh.deleteCronJob("default", "report");
  expect(await countsAfter(1)).toEqual([0, 0, 0, 0]);
});
