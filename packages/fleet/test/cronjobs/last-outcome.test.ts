import { expect, it } from "vitest";
import { advanceWith, HOUR, MINUTE, onlyTask, withHost } from "../support/harness.ts";
import { late, minutely } from "../support/schedules.ts";

it("the last outcome outlives its Job and an active run, and can be a miss", async () => {
  const bench = await withHost();
  const { mesh, host } = bench;
  const outcome = async () => (await mesh.cronJobs("default"))[0]?.lastOutcome;
  const spec = { schedule: "1,2 * * * *", startingDeadlineSeconds: 30 };
  await mesh.createCronJob("default", { ...minutely, ...spec });
  await advanceWith(bench, host, MINUTE);
  expect(await outcome()).toBeUndefined();
  await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
  await mesh.deleteJob("default", "report-202610131201");
  await advanceWith(bench, host, MINUTE);
  expect(await outcome()).toBe("succeeded");
  await late(bench, HOUR + 10 * MINUTE);
  expect(await outcome()).toBe("missed");
});

it("occurrences that a later run stands for are not the last outcome", async () => {
  const bench = await withHost();
  const { mesh, host } = bench;
  await mesh.createCronJob("default", {
    ...minutely,
    concurrencyPolicy: "Forbid",
    missed: "Latest",
  });
  await advanceWith(bench, host, MINUTE);
  const taskId = await onlyTask(host);
  await advanceWith(bench, host, 2 * MINUTE);
  await host.report(taskId, { status: "stopped", exitCode: 0 });
  expect(await mesh.cronJobs("default")).toMatchObject([{ lastOutcome: "succeeded" }]);
});
