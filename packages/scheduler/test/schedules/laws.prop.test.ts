import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { createScheduler, type HandlerContext, type Store } from "../../src/index.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

// One schedule under generated outages, slow runs, edits, suspensions, requested runs, children and
// retention. The laws are checked against what its handlers saw.

useVirtualTime();

const POLICIES = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"] as const;
const intervals = fc.constantFrom(4, 6, 10);

const scenarios = fc.record({
  everySeconds: intervals,
  /** The runs take these in turn. A run with a child fails while that child still works. */
  runs: fc.array(
    fc.record({ seconds: fc.constantFrom(0.2, 0.2, 3, 13), depth: fc.constantFrom(0, 0, 1, 2) }),
    { minLength: 1, maxLength: 4 },
  ),
  retention: fc.constantFrom({}, { successfulJobsHistoryLimit: 0, failedJobsHistoryLimit: 0 }),
  /** The ledger is kept for 40 seconds, or as by default. */
  keepDays: fc.constantFrom({}, { ledger: 40 / 86_400, evidence: 40 / 86_400 }),
  missedScheduleLimit: fc.constantFrom(2, 100),
  steps: fc.array(
    fc.record({
      action: fc.constantFrom(
        ...(["down", "down", "up", "edit", "suspend", "resume", "trigger", "backfill"] as const),
      ),
      everySeconds: intervals,
      waitSeconds: fc.constantFrom(1, 7, 30),
    }),
    { minLength: 3, maxLength: 8 },
  ),
});
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never;

interface Work {
  readonly run: string;
  readonly from: number;
  to: number;
}

async function play(scenario: Scenario, policy: (typeof POLICIES)[number], storeOf: () => Store) {
  const works: Work[] = [];
  const starts: { run: string; at: number }[] = [];
  const owed: number[] = [];
  const work = async (run: string, seconds: number, signal: AbortSignal) => {
    const span = { run, from: Date.now(), to: Infinity };
    works.push(span);
    // An aborted handler needs two more seconds, which is within its grace period.
    await sleep(seconds * 1000, undefined, { signal }).catch(() => sleep(2_000));
    span.to = Date.now();
  };
  type Part = { run: string; seconds: number; depth: number };
  const handlers = {
    async run({ runId: run, scheduledAt, signal, step, children }: HandlerContext) {
      const { seconds, depth } = await step("begin", () => {
        starts.push({ run, at: Number(scheduledAt) });
        return scenario.runs[starts.length % scenario.runs.length] as Omit<Part, "run">;
      });
      if (depth === 0) return work(run, seconds, signal);
      await children("parts", [{ work: "part", input: { run, seconds, depth } }, { work: "fail" }]);
    },
    async part({ input, signal, children }: HandlerContext<Part>) {
      if (input.depth === 1) return work(input.run, input.seconds, signal);
      await children("parts", [{ work: "part", input: { ...input, depth: 1 } }]);
    },
    fail: () => sleep(700).then(() => Promise.reject(new Error("out of order"))),
  };
  const options = { keepDays: scenario.keepDays, onEvent() {} };
  const newWorker = () => createScheduler({ ...options, store: storeOf(), work: handlers });
  const client = createScheduler({ ...options, store: storeOf() });
  let workers: ReturnType<typeof newWorker>[] = [];
  const up = async () => {
    if (workers.length > 0) return;
    workers = [newWorker(), newWorker()];
    for (const worker of workers) await worker.start();
  };
  const down = () => Promise.all(workers.splice(0).map((one) => one.stop({ drainSeconds: 60 })));

  // Calls come in the middle of a second, so that none is at the same time as an occurrence.
  const midSecond = () => sleep(1_000 - ((Date.now() + 500) % 1_000));
  await midSecond();
  const createdAt = Date.now();
  let model = { since: createdAt, everySeconds: scenario.everySeconds, isSuspended: false };
  const change = (next: Partial<typeof model>) => {
    const stepMs = model.everySeconds * 1000;
    const first = Math.ceil(model.since / stepMs) * stepMs;
    for (let at = first; at < Date.now() && !model.isSuspended; at += stepMs) owed.push(at);
    model = { ...model, ...next, since: Date.now() };
  };
  const apply = (everySeconds: number) =>
    client.apply({
      name: "s",
      everySeconds,
      concurrencyPolicy: policy,
      missed: "All",
      missedScheduleLimit: scenario.missedScheduleLimit,
      ...scenario.retention,
      jobTemplate: { work: "run" },
    });
  await apply(scenario.everySeconds);
  await up();
  for (const { action, everySeconds, waitSeconds } of scenario.steps) {
    await midSecond();
    if (action === "edit") change({ everySeconds });
    if (action === "suspend" || action === "resume") change({ isSuspended: action === "suspend" });
    await {
      down,
      up,
      edit: () => apply(everySeconds),
      suspend: () => client.suspend("s"),
      resume: () => client.resume("s"),
      trigger: () => client.trigger("s"),
      backfill: () => client.backfill("s", { from: createdAt, to: Date.now() }),
    }[action]();
    await sleep(waitSeconds * 1000);
  }
  await client.backfill("s", { from: createdAt, to: Date.now() });
  // A last edit leaves the schedule only what it owes.
  await midSecond();
  change({});
  await apply(1e9);
  await client.resume("s");
  await up();
  for (let quiet = 0, seen = -1; quiet < 20; quiet = seen === works.length ? quiet + 1 : 0) {
    seen = works.length;
    await sleep(1_000);
  }
  const rows = await client.runs({ schedule: "s", limit: 1_000 });
  await Promise.all([down(), client.stop()]);
  return { works, starts, owed, rows };
}

const STORES = {
  "SQLite in memory": (): [() => Store, () => void] => {
    const store = memoryStore(Date.now);
    return [() => store, () => {}];
  },
  "a SQLite file": (): [() => Store, () => void] => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-laws-"));
    return [() => sqliteStore(join(folder, "jobs.db")), () => rmSync(folder, { recursive: true })];
  },
};

const CASES = POLICIES.flatMap((policy) => [
  [policy, "SQLite in memory", 8] as const,
  [policy, "a SQLite file", 2] as const,
]);

it.each(CASES)(
  "%s on %s: no run overlaps against the policy, none repeats, and no edit drops one (D2a, D7, D11)",
  async (policy, store, numRuns) => {
    const law = fc.property(scenarios, async (scenario) => {
      const [storeOf, remove] = STORES[store]();
      const { works, starts, owed, rows } = await play(scenario, policy, storeOf).finally(remove);

      const overlapping = works.filter((one) =>
        works.some(
          (other) => other.run !== one.run && other.from <= one.from && one.from < other.to,
        ),
      );
      if (policy !== "Allow") expect(overlapping, "overlaps").toEqual([]);

      const ran = starts.filter(({ run }) => !run.includes("s-t")).map(({ at }) => at);
      expect(ran, "repeats").toEqual([...new Set(ran)]);

      const isKept = policy === "Allow" || policy === "Forbid" || policy === "Queue";
      const dropped = owed.filter((at) =>
        isKept
          ? !starts.some((start) => start.at === at && /s-\d/.test(start.run))
          : rows.some((row) => row.outcome === "expire" && +row.firstAt <= at && at <= +row.lastAt),
      );
      expect(dropped, "dropped").toEqual([]);
    });
    await fc.assert(law, { numRuns, endOnFailure: true });
  },
  120_000,
);
