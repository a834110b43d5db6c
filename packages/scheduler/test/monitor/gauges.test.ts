import { AggregationTemporality } from "@opentelemetry/sdk-metrics";
import { expect, it } from "vitest";
import type { Scheduler } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { FAR_FUTURE, gaugeOf, startWorker } from "../support/gauges.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { installSdk } from "../support/opentelemetry.ts";
import { eventually } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

it.each([
  ["falls to zero under cumulative", AggregationTemporality.CUMULATIVE, 0],
  ["is dropped under delta", AggregationTemporality.DELTA, undefined],
])("a handler that is gone %s temporality", async (_, temporality, last) => {
  const sdk = installSdk(temporality);
  let now = Date.now();
  const store = memoryStore(() => now);
  const scheduler = await startWorker({ mail() {} }, store);
  const { id } = await scheduler.enqueue({ work: "typo" });
  now += 5_000;
  const age = gaugeOf(sdk, "mesh.queue.oldest_age", "typo");
  await eventually(age).toBe(5);
  const records = await store.loadJobs([{ namespace: "default", id }]);
  await store.saveJobs(records.map((before) => ({ before })));
  await eventually(age).toBe(last);
  const left = (await sdk.collect()).filter(
    ({ name, attributes }) => name.startsWith("mesh.queue.") && attributes["mesh.work"] === "typo",
  );
  expect(left.filter(({ value }) => value !== last)).toEqual([]);
});

it("schedulers on one store report it once, and those on others add theirs", async () => {
  const sdk = installSdk();
  const shared = memoryStore(Date.now);
  const schedulers: Scheduler[] = [];
  for (const store of [shared, { ...shared }, memoryStore(Date.now)]) {
    const scheduler = await startWorker({ mail() {} }, store);
    await scheduler.enqueue({ work: "mail", startAt: FAR_FUTURE });
    schedulers.push(scheduler);
  }
  const waiting = gaugeOf(sdk, "mesh.queue.waiting", "mail");
  expect(await waiting()).toBe(3);
  for (const left of [2, 2, 0]) {
    await schedulers.pop()?.stop();
    expect(await waiting()).toBe(left);
  }
});

it("a store that cannot be read keeps its last values and hides no other store", async () => {
  const sdk = installSdk();
  const inner = memoryStore(Date.now);
  let failures: number | undefined;
  const queuedWorks: InternalStore["queuedWorks"] = async () => {
    if (failures === undefined) return inner.queuedWorks();
    failures += 1;
    throw new Error("down");
  };
  const failing = await startWorker({ mail() {} }, intercept(inner, { queuedWorks }));
  const other = await startWorker({ report() {} });
  await failing.enqueue({ work: "mail", startAt: FAR_FUTURE });
  const mail = gaugeOf(sdk, "mesh.queue.waiting", "mail");
  await eventually(mail).toBe(1);
  failures = 0;
  await eventually(() => sdk.collect().then(() => failures)).toBeGreaterThan(1);
  await other.enqueue({ work: "report", startAt: FAR_FUTURE });
  await eventually(gaugeOf(sdk, "mesh.queue.waiting", "report")).toBe(1);
  expect(await mail()).toBe(1);
});
