import { expect, it } from "vitest";
import { DAY, IMAGE, MINUTE, withHost } from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

it("a CronJob whose runs are all replaced gets one alert, and then one recovery", async () => {
  const inbox = await openInbox();
  const notify = [{ url: inbox.url, headers: {} }];
  const { mesh, host, clock, settle } = await withHost({ notify, settings: { leaseSeconds: DAY } });
  await mesh.createCronJob("default", {
    kind: "CronJob",
    name: "sync",
    schedule: "* * * * *",
    concurrencyPolicy: "Replace",
    jobTemplate: { image: IMAGE },
  });
  const report = async (what: object) => {
    for (const { taskId } of await host.tasks()) await host.report(taskId, what as never);
  };
  const nextMinute = async () => {
    await settle();
    clock.pass(MINUTE);
    await host.beat();
  };
  for (let count = 0; count < 7; count += 1) {
    await nextMinute();
    if (count > 0) await report({ status: "removed" });
    await report({ status: "running" });
  }
  for (let count = 0; count < 5; count += 1) {
    await report({ status: "stopped", exitCode: 0 });
    await nextMinute();
  }
  await expect
    .poll(() => inbox.got)
    .toMatchObject([
      { type: "overdue", message: expect.stringContaining("runs were replaced") },
      { type: "recovered", message: expect.stringContaining("keeps up again") },
    ]);
});
