import { currentTask } from "@mesh/jobs";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { controlPlaneSql } from "../../src/control-plane/statements.ts";
import { createScheduler, type SchedulerEvent } from "../../src/index.ts";
import { recordOfJob } from "../../src/jobs/enqueue.ts";
import { passTime } from "../../src/jobs/maintenance.ts";
import { endOf } from "../../src/jobs/transitions.ts";
import { readJob } from "../../src/model/job-state.ts";
import { leasedUntil } from "../../src/model/phase.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { advanceJob, assignmentOf, firstSuccess } from "../../src/model/writes.ts";
import type { Runtime } from "../../src/runtime/context.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { Database } from "../../src/stores/database.ts";
import { LEDGER } from "../../src/stores/sql/base/builder.ts";
import { retentionMethods } from "../../src/stores/sql/retention.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept } from "../support/intercept.ts";
import { databaseOf } from "../support/internal-stores.ts";

import { eventually } from "../support/time.ts";

export const DAY = 86_400_000;
const START = Date.parse("2026-10-13T00:00Z");

type MakeStore = (now: () => number) => InternalStore;
type Request = Partial<Parameters<typeof recordOfJob>[1]>;

/** An empty store on a virtual clock. */
export async function retentionWorld(make: MakeStore) {
  const clock = { now: START };
  const store = make(() => clock.now);
  await store.open();
  onTestFinished(() => store.close());
  const events: SchedulerEvent[] = [];
  const runtime = runtimeOf({ store, onEvent: (event) => void events.push(event) });
  const waiting = (id: string, request: Request = {}) =>
    recordOfJob(runtime, { work: "w", id, ...request }, "default");
  const succeeded = (id: string, keepSeconds: number, request: Request = {}) => {
    const running = claimed(waiting(id, request), clock.now);
    return firstSuccess(running, { at: clock.now, keepSeconds }).next as JobRecord;
  };
  return {
    clock,
    store,
    events,
    runtime,
    waiting,
    succeeded,
    /** Stores Jobs that have just succeeded, with a TTL of one second. */
    async addExpiring(count: number) {
      const job = succeeded("job", 1, { ttlSecondsAfterFinished: 1 });
      await store.insertJobs(Array.from({ length: count }, (_, i) => ({ ...job, id: `job-${i}` })));
    },
    ids: async () => (await store.listJobs({ limit: 1_000 })).map(({ id }) => id).sort(),
  };
}

/** Calls `passTime` until nothing is due. */
export async function drain(runtime: Runtime): Promise<void> {
  while (((await passTime(runtime)) ?? Infinity) <= runtime.store.now());
}

const claimed = (job: JobRecord, at: number): JobRecord => ({
  ...job,
  status: "running",
  worker: "worker",
  claimedAt: at,
  ...leasedUntil(at + 1_000 * DAY),
});

/** How every store orders deadlines and retention. */
export function retentionContract(name: string, make: MakeStore): void {
  describe(`${name}: deadlines and retention`, () => {
    it("one pass applies a deadline that is later than many expiries", async () => {
      const { store, clock, runtime, events, waiting, addExpiring } = await retentionWorld(make);
      await addExpiring(6_000);
      await store.insertJobs([waiting("late", { activeDeadlineSeconds: 5 })]);
      clock.now += 5_000;
      expect(await passTime(runtime)).toBe(clock.now);
      expect(events).toMatchObject([{ type: "job.failed", jobId: "late" }]);
      expect(await store.listJobs({ limit: 2 })).toHaveLength(2);
    });

    it("a started scheduler applies a deadline while a deletion hangs", async () => {
      const { store, clock, waiting, addExpiring, ids } = await retentionWorld(make);
      await addExpiring(300);
      await store.insertJobs([waiting("late", { activeDeadlineSeconds: 5 })]);
      clock.now += 5_000;
      const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();
      const deleteExpired: InternalStore["deleteExpired"] = (query) =>
        resumed.then(() => store.deleteExpired(query));
      const scheduler = createScheduler({
        store: intercept(store, { deleteExpired }),
        onEvent() {},
      });
      onTestFinished(() => scheduler.stop());
      onTestFinished(() => resume());
      await scheduler.start();
      const status = async () => (await scheduler.job("late"))?.status;
      await eventually(status).toBe("failed");
      expect(await ids()).toHaveLength(301);
      resume();
      await eventually(ids).toEqual(["late"]);
    });

    it("a shorter retention reaches Jobs of one creation time, and keeps to its status", async () => {
      const { store, clock, succeeded, waiting, runtime, ids } = await retentionWorld(make);
      const job = succeeded("job", 7 * 86_400);
      const cancel = { type: "cancelRequested", at: clock.now } as const;
      const before = waiting("cancelled");
      const { write } = advanceJob(before, readJob(before), cancel, runtime.retention);
      await store.insertJobs([
        ...Array.from({ length: 2_100 }, (_, i) => ({ ...job, id: `job-${i}` })),
        succeeded("own", 7 * 86_400, { ttlSecondsAfterFinished: 7 * 86_400 }),
        write?.next as JobRecord,
      ]);
      clock.now += 1;
      await store.insertJobs([succeeded("later", 7 * 86_400)]);
      clock.now += 2 * DAY;
      await drain(runtimeOf({ store, keepDays: { succeeded: 1 } }));
      expect(await ids()).toEqual(["cancelled", "own"]);
      await drain(runtimeOf({ store, keepDays: { jobs: 1 } }));
      expect(await ids()).toEqual(["own"]);
    });

    it("a service that sweeps first does not keep another from shortening its own Jobs", async () => {
      const { store, clock, succeeded, ids } = await retentionWorld(make);
      await store.insertJobs([succeeded("job", 7 * 86_400)]);
      clock.now += 2 * DAY;
      await drain(runtimeOf({ store, keepDays: { jobs: 1 }, work: { other() {} } }));
      expect(await ids()).toEqual(["job"]);
      await drain(runtimeOf({ store, keepDays: { jobs: 1 }, work: { w() {} } }));
      expect(await ids()).toEqual([]);
    });

    it("a damaged Job is reported and kept, and one with a deeply nested input is deleted", async () => {
      const { store, clock, runtime, events, succeeded, ids } = await retentionWorld(make);
      const job = succeeded("plain", 1, { ttlSecondsAfterFinished: 1 });
      const nested = `{"input":${"[".repeat(30_000)}${"]".repeat(30_000)},${job.spec.slice(1)}`;
      await store.insertJobs([
        job,
        { ...job, id: "history", status: "failed", endedAt: undefined, history: '{"job' },
        { ...job, id: "nested", spec: nested },
        { ...job, id: "spec", spec: job.spec.slice(0, -1) },
      ]);
      clock.now += 1_000;
      await drain(runtime);
      expect(await ids()).toEqual(["history", "spec"]);
      expect(events.map(({ type }) => type)).toEqual(["job.problem", "job.problem"]);
    });
  });
}

const ODD = ["\0", "\ud800", "\\u0000", "\\", '"ttlSecondsAfterFinished":0,', '"completedAt":1,'];
const oddText = fc.array(fc.constantFrom(...ODD), { maxLength: 3 }).map((parts) => parts.join(""));
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const days = fc.constantFrom(0, 1, 3, 9);

const jobPlans = fc.record({
  namespace: fc.constantFrom("default", "other"),
  ending: fc.constantFrom("waiting", "succeeded", "failed", "cancelled", "leased", "assigned"),
  endDay: fc.constantFrom(0, 1),
  storedKeepDays: days,
  ttlDays: maybe(days),
  input: fc.oneof(oddText, fc.record({ ttlSecondsAfterFinished: fc.nat(1), text: oddText })),
  message: oddText,
  run: maybe(
    fc.record({ origin: fc.constant("schedule"), scheduledAt: maybe(fc.constant(START)) }),
  ),
  hasData: fc.boolean(),
  edges: fc.uniqueArray(
    fc.record({ after: fc.nat(7), state: fc.constantFrom("new", "watched", "succeeded") }),
    { maxLength: 2, selector: ({ after }) => after },
  ),
});

type JobPlan = typeof jobPlans extends fc.Arbitrary<infer T> ? T : never;

function recordOfPlan(runtime: Runtime, plan: JobPlan, id: string): JobRecord {
  const { ending, input, message, ttlDays, storedKeepDays, run } = plan;
  const ttlSecondsAfterFinished = ttlDays && ttlDays * 86_400;
  const request = { work: "w", id, input, ttlSecondsAfterFinished, backoffLimit: 0 };
  const created = recordOfJob(runtime, request, plan.namespace);
  const job = run ? { ...created, scheduleUid: id, facts: JSON.stringify(run) } : created;
  const at = START + plan.endDay * DAY;
  const retention = { jobSeconds: storedKeepDays * 86_400 };
  const after = (record: JobRecord, event: Parameters<typeof advanceJob>[2]) =>
    advanceJob(record, readJob(record), event, retention).write?.next as JobRecord;
  const cancel = { type: "cancelRequested", at, message } as const;
  const running = claimed(job, START);
  const { id: taskId } = currentTask(readJob(running));
  switch (ending) {
    case "waiting":
      return job;
    case "succeeded":
      return after(
        running,
        endOf({ record: running }, { status: "stopped", exitCode: 0 }, at).event,
      );
    case "failed":
      return after(running, {
        type: "taskReported",
        taskId,
        at,
        status: "stopped",
        exitCode: 3,
        message,
      });
    case "cancelled":
      return after(job, cancel);
    case "leased":
      return after(running, cancel);
    case "assigned":
      return after(assignmentOf(job, "node", START).next, cancel);
  }
}

const TABLES = {
  jobs: "namespace, id, version, status, wake_at",
  job_data: "namespace, id",
  dependencies: "namespace, id, after_id, state",
  ledger: "schedule_uid, final_status, final_exit_code",
};

/** Replaces the contents of a SQL store with the planned Jobs and all that belongs to them. */
async function fill(store: InternalStore, planned: readonly (readonly [JobPlan, JobRecord])[]) {
  const database = databaseOf(store) as Database;
  const { exec, table } = database;
  for (const name of Object.keys(TABLES)) await exec(`delete from ${table(name)}`, []);
  await store.insertJobs(planned.map(([, job]) => job));
  const sql = controlPlaneSql(database);
  for (const [plan, job] of planned) {
    const entry = { kind: "step", name: "step", value: "1", at: START } as const;
    if (plan.hasData) await store.jobData.writeStep(job, entry);
    for (const { after, state } of plan.edges) {
      const values = [job.namespace, job.id, `job-${after}`, state];
      await exec(`insert into ${table("dependencies")} values ($1, $2, $3, $4)`, values);
    }
    if (plan.run === undefined) continue;
    const lastAt = plan.run.scheduledAt ?? job.createdAt;
    const key = { scheduleUid: job.id, origin: plan.run.origin, lastAt, firstAt: lastAt };
    const row = { ...key, count: 1, countIsExact: true, outcome: "create", reason: "due" };
    await sql.query(sql.importLedger, [{ columns: LEDGER, items: [{ ...row, decidedAt: START }] }]);
  }
}

async function contentsOf(store: InternalStore) {
  const database = databaseOf(store);
  const { exec, table } = database as Database;
  const read = ([name, columns]: [string, string]) =>
    exec(`select ${columns} from ${table(name)} order by ${columns}`, []);
  return Promise.all(Object.entries(TABLES).map(read));
}

/** What `deleteExpired` of a SQL store must do. */
export function deleteExpiredContract(name: string, make: MakeStore): void {
  it(`${name}: deleteExpired leaves the same rows as the state machine`, async () => {
    const { store, clock, runtime } = await retentionWorld(make);
    // Without bulk deletion, every expired Job is left to the state machine.
    const { deleteExpired } = retentionMethods(databaseOf(store), async () => undefined);
    const withoutDelete = intercept(store, { deleteExpired });
    const plans = fc.array(jobPlans, { minLength: 4, maxLength: 8 });
    const property = fc.property(plans, days, days, async (jobs, keepDays, day) => {
      clock.now = START - 1_000;
      const planned = jobs.map(
        (plan, i) => [plan, recordOfPlan(runtime, plan, `job-${i}`)] as const,
      );
      clock.now = START + (day + 1) * DAY;
      const retention = { jobSeconds: keepDays * 86_400, mayShorten: () => false };
      const ownDays = { succeeded: keepDays, failed: keepDays, cancelled: keepDays };
      await fill(store, planned);
      await drain({ ...runtime, retention, ownDays, store: withoutDelete });
      const expected = await contentsOf(store);

      await fill(store, planned);
      const page = await store.deleteExpired({ keepMs: keepDays * DAY, limit: 100 });
      // Only a Job that a worker still has is left to the state machine.
      expect(page.undecided.filter(({ phase }) => phase === "finished")).toEqual([]);
      await drain({ ...runtime, retention });
      expect(await contentsOf(store)).toEqual(expected);
    });
    await fc.assert(property, { numRuns: 60 });
  });
}
