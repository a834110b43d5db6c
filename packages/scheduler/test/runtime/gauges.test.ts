import { AggregationTemporality } from "@opentelemetry/sdk-metrics";
import { expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, type Handlers, type Scheduler } from "../../src/index.ts";
import { groupBy, sumOf } from "../../src/model/collections.ts";
import type { Store } from "../../src/stores/store.ts";
import { memoryStore } from "../../src/testing.ts";
import { installSdk } from "../support/opentelemetry.ts";

vi.setConfig({ testTimeout: 120_000 });

const SOON = { timeout: 60_000, interval: 250 };
const IN_AN_HOUR = new Date(Date.now() + 3_600_000);

async function started(work: Handlers, store = memoryStore(Date.now)): Promise<Scheduler> {
  const scheduler = createScheduler({ store, work, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  await scheduler.start({ concurrency: 100 });
  return scheduler;
}

const namesOf = (count: number) => Array.from({ length: count }, (_, i) => `work-${1000 + i}`);

/** The sum of a handler's series in one gauge, or undefined if it has none. */
const reader = (sdk: ReturnType<typeof installSdk>, name: string, work: string) => async () => {
  const own = (await sdk.series(name)).filter(({ attributes }) => attributes["mesh.work"] === work);
  return own.length === 0 ? undefined : sumOf(own, ({ value }) => value);
};

it("the one waiting Job among 1000 handlers is reported under its handler", async () => {
  const sdk = installSdk();
  const scheduler = await started(Object.fromEntries(namesOf(1000).map((name) => [name, () => 1])));
  await sdk.collect();
  await scheduler.enqueue({ work: "work-1999", startAt: IN_AN_HOUR });
  await expect.poll(reader(sdk, "mesh.queue.waiting", "work-1999"), SOON).toBe(1);
  expect(await reader(sdk, "mesh.queue.jobs", "work-1999")()).toBe(1);
  expect(await sdk.series("mesh.queue.oldest_age")).toHaveLength(1000);
});

it("no instrument overflows with 1000 busy handlers, and totals stay exact", async () => {
  const sdk = installSdk();
  const names = namesOf(1000);
  const handler = ({ input }: { input: unknown }) => {
    if (input !== undefined) throw Object.assign(new Error("no"), { name: `Error${input}` });
  };
  const scheduler = await started(Object.fromEntries(names.map((name) => [name, handler])));
  for (const [i, work] of names.entries()) {
    const jobs = [{ work }, { work, input: i, backoffLimit: 0 }, { work, startAt: IN_AN_HOUR }];
    void scheduler.enqueueMany(jobs, { namespace: `tenant-${i}` });
  }
  const total = async (name: string) => sumOf(await sdk.series(name), ({ value }) => value);
  await expect.poll(() => total("mesh.attempt.duration"), SOON).toBe(2000);
  const byStatus = async () => {
    const all = await sdk.series("mesh.queue.jobs");
    const groups = groupBy(all, ({ attributes }) => String(attributes["mesh.status"]));
    return Object.fromEntries(
      [...groups].map(([key, own]) => [key, sumOf(own, (one) => one.value)]),
    );
  };
  await expect.poll(byStatus, SOON).toMatchObject({ pending: 1000, succeeded: 1000, failed: 1000 });
  const all = await sdk.collect();
  expect(all.filter(({ attributes }) => attributes["otel.metric.overflow"])).toEqual([]);
  for (const [name, own] of groupBy(all, (one) => one.name)) {
    expect(own.length, name).toBeLessThan(2000);
  }
  expect(await total("messaging.process.duration")).toBe(2000);
});

it.each([
  ["falls to zero under cumulative", AggregationTemporality.CUMULATIVE, 0],
  ["is dropped under delta", AggregationTemporality.DELTA, undefined],
])("a handler that is gone %s temporality", async (_, temporality, last) => {
  const sdk = installSdk(temporality);
  let now = Date.now();
  const store = memoryStore(() => now);
  const scheduler = await started({ mail() {} }, store);
  const { id } = await scheduler.enqueue({ work: "typo" });
  now += 5_000;
  const age = reader(sdk, "mesh.queue.oldest_age", "typo");
  await expect.poll(age, SOON).toBe(5);
  const records = await store.loadJobs([{ namespace: "default", id }]);
  await store.saveJobs(records.map((before) => ({ before })));
  await expect.poll(age, SOON).toBe(last);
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
    const scheduler = await started({ mail() {} }, store);
    await scheduler.enqueue({ work: "mail", startAt: IN_AN_HOUR });
    schedulers.push(scheduler);
  }
  const waiting = reader(sdk, "mesh.queue.waiting", "mail");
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
  const waitingWorks: Store["waitingWorks"] = async () => {
    if (failures === undefined) return inner.waitingWorks();
    failures += 1;
    throw new Error("down");
  };
  const failing = await started({ mail() {} }, { ...inner, waitingWorks });
  const other = await started({ report() {} });
  await failing.enqueue({ work: "mail", startAt: IN_AN_HOUR });
  const mail = reader(sdk, "mesh.queue.waiting", "mail");
  await expect.poll(mail, SOON).toBe(1);
  failures = 0;
  await expect.poll(() => sdk.collect().then(() => failures), SOON).toBeGreaterThan(1);
  await other.enqueue({ work: "report", startAt: IN_AN_HOUR });
  await expect.poll(reader(sdk, "mesh.queue.waiting", "report"), SOON).toBe(1);
  expect(await mail()).toBe(1);
});
