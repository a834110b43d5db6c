import { expect, it, onTestFinished } from "vitest";
import { applySchedule } from "../../src/schedules/edit.ts";
import { decideDue } from "../../src/schedules/tick.ts";
import { passOnce, virtualWorker } from "../../src/service/run-once.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { countingDriver } from "../support/counting-driver.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

async function setUp(policy: "Allow" | "Forbid") {
  const { driver, counts } = countingDriver();
  const clock = { now: Date.parse("2027-03-01T00:00Z") };
  const store = sqliteStore(":memory:", { now: () => clock.now, driver });
  await store.open();
  onTestFinished(() => store.close());
  const runtime = runtimeOf({ store });
  const spec = { name: "s", schedule: "* * * * *", concurrencyPolicy: policy };
  await applySchedule(runtime, { ...spec, jobTemplate: { work: "w" } }, "default");
  const worker = virtualWorker(runtime, new Map([["w", () => {}]]));
  const runAfter = async (minutes: number) => {
    clock.now += minutes * 60_000;
    while (((await passOnce(runtime, worker)) ?? Infinity) <= clock.now);
  };
  await runAfter(0);
  return { runtime, clock, counts, worker, runAfter };
}

/** The statements and rows for each of `count` runs that come due together. */
async function costOf(policy: "Allow" | "Forbid", count: number) {
  const { counts, worker, runAfter } = await setUp(policy);
  Object.assign(counts, { statements: 0, rows: 0 });
  await runAfter(count);
  expect(worker.countStarted()).toBe(count);
  return { statements: counts.statements / count, rows: counts.rows / count };
}

it.each(["Allow", "Forbid"] as const)(
  "a catch-up run under %s costs the same statements and rows among 100 and 600",
  async (policy) => {
    const [small, large] = [await costOf(policy, 100), await costOf(policy, 600)];
    expect(large.statements).toBeLessThan(1.1 * small.statements);
    expect(large.rows).toBeLessThan(1.1 * small.rows);
  },
);

it("the decision of a run that is on time pays no statement for the turns of runs", async () => {
  const { runtime, clock, counts, runAfter } = await setUp("Forbid");
  await runAfter(3);
  clock.now += 60_000;
  counts.statements = 0;
  await decideDue(runtime);
  expect(counts.statements).toBe(14);
});

it("a run in the memory store reads as much after 200 runs as after 2000", async () => {
  let now = Date.parse("2027-03-01T00:00Z");
  let reads = 0;
  const counted = <T extends object>(record: T): T =>
    new Proxy(record, {
      get(target, field) {
        reads += 1;
        return Reflect.get(target, field);
      },
    });
  const memory = memoryStore(() => now);
  const store = intercept(memory, {
    decideSchedules: (options, decide) =>
      memory.decideSchedules(options, (due) =>
        decide(due).map((change) => ({
          ...change,
          ledger: (change.ledger ?? []).map(counted),
          evidence: change.evidence && counted(change.evidence),
        })),
      ),
    saveJobs: (writes) =>
      memory.saveJobs(writes.map((one) => ({ ...one, next: one.next && counted(one.next) }))),
  });
  const runtime = runtimeOf({ store, keepDays: { jobs: 365 } });
  const spec = { name: "s", schedule: "*/5 * * * *", failedJobsHistoryLimit: 1 };
  await applySchedule(runtime, { ...spec, jobTemplate: { work: "w" } }, "default");
  const worker = virtualWorker(runtime, new Map([["w", () => {}]]));
  const readsOfRunsUpTo = async (count: number): Promise<number> => {
    reads = 0;
    while (worker.countStarted() < count) now = (await passOnce(runtime, worker)) ?? now;
    return reads;
  };
  await readsOfRunsUpTo(200);
  const early = await readsOfRunsUpTo(300);
  await readsOfRunsUpTo(2000);
  expect(await readsOfRunsUpTo(2100)).toBeLessThan(1.2 * early);
}, 60_000);
