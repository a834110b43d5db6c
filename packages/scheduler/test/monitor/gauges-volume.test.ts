import { expect, it, vi } from "vitest";
import { sumOf } from "../../src/model/collections.ts";
import { FAR_FUTURE, gaugeOf, startWorker } from "../support/gauges.ts";
import { installSdk } from "../support/opentelemetry.ts";

vi.setConfig({ testTimeout: 120_000 });

const SOON = { timeout: 60_000, interval: 250 };

const namesOf = (count: number) => Array.from({ length: count }, (_, i) => `work-${1000 + i}`);

it("the one waiting Job among 1000 handlers is reported under its handler", async () => {
  const sdk = installSdk();
  const scheduler = await startWorker(
    Object.fromEntries(namesOf(1000).map((name) => [name, () => 1])),
  );
  await sdk.collect();
  await scheduler.enqueue({ work: "work-1999", startAt: FAR_FUTURE });
  await expect.poll(gaugeOf(sdk, "mesh.queue.waiting", "work-1999"), SOON).toBe(1);
  expect(await gaugeOf(sdk, "mesh.queue.jobs", "work-1999")()).toBe(1);
  expect(await sdk.series("mesh.queue.oldest_age")).toHaveLength(1000);
});

it("no instrument overflows with 1000 busy handlers, and totals stay exact", async () => {
  const sdk = installSdk();
  const names = namesOf(1000);
  const handler = ({ input }: { input: unknown }) => {
    if (input !== undefined) throw Object.assign(new Error("no"), { name: `Error${input}` });
  };
  const scheduler = await startWorker(Object.fromEntries(names.map((name) => [name, handler])));
  for (const [i, work] of names.entries()) {
    const jobs = [{ work }, { work, input: i, backoffLimit: 0 }, { work, startAt: FAR_FUTURE }];
    void scheduler.enqueueMany(jobs, { namespace: `tenant-${i}` });
  }
  const total = async (name: string) => sumOf(await sdk.series(name), ({ value }) => value);
  await expect.poll(() => total("mesh.attempt.duration"), SOON).toBe(2000);
  const byStatus = async () => {
    const all = await sdk.series("mesh.queue.jobs");
    const groups = Map.groupBy(all, ({ attributes }) => String(attributes["mesh.status"]));
    return Object.fromEntries(
      [...groups].map(([key, own]) => [key, sumOf(own, (one) => one.value)]),
    );
  };
  await expect.poll(byStatus, SOON).toMatchObject({ pending: 1000, succeeded: 1000, failed: 1000 });
  const all = await sdk.collect();
  expect(all.filter(({ attributes }) => attributes["otel.metric.overflow"])).toEqual([]);
  for (const [name, own] of Map.groupBy(all, (one) => one.name)) {
    expect(own.length, name).toBeLessThan(2000);
  }
  expect(await total("messaging.process.duration")).toBe(2000);
});
