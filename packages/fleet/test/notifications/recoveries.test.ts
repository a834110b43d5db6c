import { expect, it } from "vitest";
import type { Receiver } from "../../src/webhooks/receivers.ts";
import {
  advanceWith,
  hostOf,
  IMAGE,
  MINUTE,
  nodeRequest,
  onlyTask,
  refusalOf,
  SECOND,
  startBench,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

async function start(on: Receiver["on"]) {
  const inbox = await openInbox();
  const bench = await startBench({ notify: [{ url: inbox.url, headers: {}, on }] });
  const host = hostOf(bench);
  const heard = () => inbox.got.map(({ type }) => type);
  return { bench, host, inbox, heard, work: (ms: number) => advanceWith(bench, host, ms) };
}

const yearly = {
  kind: "CronJob",
  name: "dump",
  schedule: "0 0 1 1 *",
  jobTemplate: { image: IMAGE },
} as const;

it("a receiver of module-failed hears when the module is applied", async () => {
  const { bench, host, inbox, work } = await start(["module-failed"]);
  await host.join();
  const problems = [{ module: "shop", code: "apply", message: "no such folder" }];
  const status = { generation: 1, applied: false, current: false, problems };
  await bench.mesh.heartbeat({ node: "a", status });
  await bench.advance(20 * SECOND);
  await work(3 * MINUTE);
  expect(inbox.got).toMatchObject([
    { type: "module-failed", node: "a", module: "shop" },
    { type: "recovered", node: "a", module: "shop" },
  ]);
});

it("a receiver of node-duplicated hears when the clone has stopped", async () => {
  const { bench, heard } = await start(["node-duplicated"]);
  await bench.mesh.register({ ...nodeRequest("a"), agentId: "first" });
  const status = { generation: 1, applied: true, current: true, problems: [] };
  for (let round = 0; round < 30; round += 1) {
    if (round < 6) await refusalOf(bench.mesh.register({ ...nodeRequest("a"), agentId: "clone" }));
    await bench.advance(5 * SECOND);
    await bench.mesh.heartbeat({ node: "a", agentId: "first", status });
  }
  expect(heard()).toEqual(["node-duplicated", "recovered"]);
});

it.each(["", "dump"])("a receiver of waiting hears of the start (CronJob %j)", async (schedule) => {
  const { bench, host, inbox, work } = await start(["waiting"]);
  if (schedule === "") {
    await bench.mesh.createJob("default", { kind: "Job", name: "once", image: IMAGE });
  } else {
    await bench.mesh.createCronJob("default", yearly);
    await bench.mesh.triggerCronJob("default", "dump", { id: "1" });
  }
  await bench.advance(2 * MINUTE);
  await host.join();
  await host.report(await onlyTask(host), { status: "running" });
  await work(3 * MINUTE);
  expect(inbox.got).toMatchObject(["waiting", "recovered"].map((type) => ({ type, schedule })));
});

it("a CronJob whose run has waited and then failed recovers with its next success", async () => {
  const { bench, host, heard, work } = await start(["waiting"]);
  await bench.mesh.createCronJob("default", yearly);
  await bench.mesh.triggerCronJob("default", "dump", { id: "1" });
  await bench.advance(2 * MINUTE);
  await host.join();
  await host.report(await onlyTask(host), { status: "stopped", exitCode: 1 });
  await work(3 * MINUTE);
  expect(heard()).toEqual(["waiting"]);
  await bench.mesh.triggerCronJob("default", "dump", { id: "2" });
  await bench.settle();
  await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
  await work(MINUTE);
  expect(heard()).toEqual(["waiting", "recovered"]);
});
