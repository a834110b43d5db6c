import type { Interval } from "@mesh/concurrency";
import { type Held, isCatchingUp } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { type Attention, overdueSince } from "@mesh/views";
import { attentionOfLag } from "../dashboard/attention.ts";
import { waitingOf } from "../inspect/held.ts";
import { findLaggingSchedules } from "../inspect/lagging.ts";
import { mergedTest, mergesBehindRuns } from "../inspect/merged-occurrences.ts";
import { nextRunTimes } from "../inspect/next-runs.ts";
import { FAILURE_WINDOW_MS } from "../inspect/open-failures.ts";
import { explainTurn } from "../inspect/why-job.ts";
import { startTrimmer } from "../jobs/history-limits.ts";
import type { LedgerRecord, ScheduleKey, ScheduleRecord } from "../model/records.ts";
import { runKeysOf, scheduleNotesOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Loop } from "../runtime/loop.ts";
import type { CronJob, Edited } from "../schedules/edit.ts";
import {
  applySchedule,
  removeSchedule,
  restoreSchedules,
  resume,
  suspend,
} from "../schedules/edit.ts";
import { trigger } from "../schedules/manual-runs.ts";
import { applyOwned, pruneOwned } from "../schedules/owners.ts";
import {
  previewRemoval,
  previewSchedule,
  type RemovalPreview,
  type SchedulePreview,
} from "../schedules/preview.ts";
import { scheduleDecider } from "../schedules/tick.ts";
import type { ListedRun, RunFilter, ScheduleFilter } from "../stores/listing.ts";
import type { NameSearch, StoredJob } from "./jobs.ts";
import { type ControlPlaneSql, valueRows } from "./statements.ts";

/** Edits, evaluates and reads schedules. */
export interface ScheduleOperations {
  /** Creates or updates a schedule. Returns `undefined` if it exists despite `mustBeNew`. */
  apply(
    cronJob: CronJob,
    namespace: string,
    options: { readonly mustBeNew: boolean; readonly dryRun: boolean },
  ): Promise<Edited | undefined>;
  /** Applies one schedule for an owner by the rules of `sync`, and removes none. */
  applyOwned(
    cronJob: CronJob,
    namespace: string,
    options: { readonly owner: string; readonly dryRun: boolean },
  ): Promise<Edited>;
  /** What the schedule in the `record` of an edit does at once. Stores nothing. */
  preview(record: ScheduleRecord): Promise<SchedulePreview>;
  /** Removes the owner's schedules that `keep` lacks, as `sync` does. Returns their names. */
  prune(
    namespace: string,
    options: { readonly owner: string; readonly keep: readonly string[] },
  ): Promise<readonly string[]>;
  /** Lists the schedules that have an owner, by namespace and name. */
  owners(): Promise<readonly Record<"namespace" | "name" | "owner", string>[]>;
  /** Stops creating runs. */
  suspend(key: ScheduleKey): Promise<void>;
  /** Returns the occurrences that will not run. */
  resume(key: ScheduleKey, catchUp: boolean): Promise<Interval | undefined>;
  /** Creates a run now, which starts in its turn, and returns its id. */
  trigger(key: ScheduleKey, triggerId: string): Promise<string>;
  /** Removes a schedule, and cancels its runs that wait for an attempt. */
  remove(key: ScheduleKey): Promise<void>;
  /** What a removal would do to a schedule's runs. Stores nothing. */
  previewRemoval(key: ScheduleKey): Promise<RemovalPreview<StoredJob>>;
  /** After a restore, skips every occurrence up to now. Returns the number of schedules. */
  skipToNow(): Promise<number>;
  /** Returns a function that evaluates due schedules and returns when to call it again. */
  ticker(): () => Promise<Instant | undefined>;
  /** Applies history limits in the background. Until then, a call that ends a run applies them. */
  startTrimmer(): Loop;
  /** Lists schedules by namespace and name. */
  list(filter: ScheduleFilter): Promise<readonly ScheduleRecord[]>;
  /** Lists the keys of all schedules. */
  keys(): Promise<readonly Pick<ScheduleRecord, "uid" | "namespace" | "name">[]>;
  /** Returns schedules by uid, including removed ones that still have a history. */
  load(uids: readonly string[]): Promise<ReadonlyMap<string, LoadedSchedule>>;
  /** Returns, by uid, the outcome of the latest occurrence that has ended or was missed. */
  lastOutcomes(uids: readonly string[]): Promise<ReadonlyMap<string, LastOutcome>>;
  /** Lists the names that match. */
  searchNames(search: NameSearch): Promise<readonly string[]>;
  /** Returns those of the namespaces that have a schedule of this name. */
  namespacesWith(name: string, namespaces: readonly string[]): Promise<readonly string[]>;
  /** Returns each schedule's active runs, and the first `limit` that wait for their turn. */
  unfinishedRuns(records: readonly ScheduleRecord[], limit: number): Promise<readonly StoredJob[]>;
  /** Returns each schedule's next occurrence that will get a run. */
  nextRunTimes(records: readonly ScheduleRecord[]): Promise<readonly (Instant | undefined)[]>;
  /** Returns the occurrences that are due but wait, and the run that they wait for. */
  held(record: ScheduleRecord): Promise<Held | undefined>;
  /** Says which run a run waits for. Undefined unless it waits for its turn. */
  explainTurn(run: StoredJob): Promise<string | undefined>;
  /** Lists ledger rows, newest first. */
  runs(filter: RunFilter): Promise<readonly StoredRun[]>;
  /** Lists evidence as JSON for up to `limit` instants, newest instant first. */
  evidence(
    uid: string,
    query: { readonly through: Instant; readonly limit: number },
  ): Promise<readonly { readonly at: Instant; readonly entries: readonly string[] }[]>;
}

type LastOutcome = "succeeded" | "failed" | "cancelled" | "missed";

/** A schedule with the time of its next evaluation, or the reason why it cannot be evaluated. */
export interface ScheduleSummary
  extends Pick<ScheduleRecord, "uid" | "namespace" | "name" | "state"> {
  readonly wakeAt: Instant | null;
  readonly problem: string | null;
}

type LoadedSchedule = ScheduleSummary & { readonly deletedAt: Instant | null };

/** A ledger row, with its Job while that is retained. */
export interface StoredRun extends Omit<ListedRun, "job"> {
  readonly job?: StoredJob | undefined;
}

export function scheduleOperations(runtime: Runtime, sql: ControlPlaneSql): ScheduleOperations {
  const { store } = runtime;
  return {
    apply: (cronJob, namespace, options) => applySchedule(runtime, cronJob, namespace, options),
    applyOwned: (cronJob, namespace, options) => applyOwned(runtime, cronJob, namespace, options),
    preview: (record) => previewSchedule(runtime, record),
    prune: (namespace, options) => pruneOwned(runtime, namespace, options),
    owners: () => sql.query(sql.scheduleOwners, []),
    suspend: (key) => suspend(runtime, key),
    resume: (key, catchUp) => resume(runtime, key, catchUp),
    trigger: (key, triggerId) => trigger(runtime, key, triggerId),
    remove: (key) => removeSchedule(runtime, key),
    previewRemoval: (key) => previewRemoval(runtime, key),
    skipToNow: () => restoreSchedules(runtime),
    ticker: () => scheduleDecider(runtime),
    startTrimmer: () => startTrimmer(runtime),
    list: (filter) => store.listSchedules(filter),
    keys: () => sql.query(sql.scheduleKeys, []),
    async load(uids) {
      if (uids.length === 0) return new Map();
      const rows = await sql.query<LoadedSchedule>(sql.schedulesByUid, [valueRows(uids)]);
      return new Map(rows.map((row) => [row.uid, row]));
    },
    async lastOutcomes(uids) {
      if (uids.length === 0) return new Map();
      const rows = await sql.query<{ uid: string; outcome: string | null }>(sql.lastOutcomes, [
        valueRows(uids),
      ]);
      const known = rows.filter(({ outcome }) => outcome !== null);
      return new Map(known.map(({ uid, outcome }) => [uid, outcome as LastOutcome]));
    },
    async searchNames({ namespace, match, name, limit }) {
      const rows = await sql.query<{ name: string }>(sql.scheduleNames[match], [
        namespace,
        name,
        limit,
      ]);
      return rows.map((row) => row.name);
    },
    async namespacesWith(name, namespaces) {
      const values = [valueRows(namespaces), name];
      const rows = await sql.query<{ namespace: string }>(sql.namespacesWithSchedule, values);
      return rows.map((row) => row.namespace);
    },
    async unfinishedRuns(records, limit) {
      const keys = records.flatMap(runKeysOf);
      const listed = keys.length === 0 ? [] : await store.loadJobs(keys);
      return [...listed, ...(await store.blockedRuns(records, limit))];
    },
    nextRunTimes: (records) => nextRunTimes(runtime, records),
    held: async (record) => (await waitingOf(runtime, record)).held,
    explainTurn: async (run) => (await explainTurn(store, run))?.message,
    runs: (filter) => store.listRuns(filter),
    async evidence(uid, { through, limit }) {
      const values = [uid, through, limit];
      const rows = await sql.query<{ at: Instant; evidence: string }>(sql.newestEvidence, values);
      return rows.map(({ at, evidence }) => ({ at, entries: evidence.split("\n") }));
    },
  };
}

/** Finds schedules that need attention. */
export interface MonitoringOperations {
  /**
   * Returns the earliest instant at which a schedule is, or was, due for evaluation. None is due
   * before the end of a pause of all schedules.
   */
  earliestWakeAt(): Promise<Instant | undefined>;
  /** Lists valid schedules that were due by `until` and not paused, oldest first. */
  overdue(query: {
    readonly until: Instant;
    readonly limit: number;
  }): Promise<readonly Omit<ScheduleSummary, "state" | "problem">[]>;
  /** Lists overdue schedules and those that cannot be evaluated, up to `limit` of each. */
  stalled(query: {
    readonly until: Instant;
    readonly limit: number;
    /** Constant SQL on the server's tables that selects each `schedule_uid` to omit. */
    readonly exceptSql: string;
  }): Promise<readonly Pick<ScheduleSummary, "uid" | "wakeAt" | "problem">[]>;
  /**
   * Lists schedules whose concurrency policy holds, or may have dropped, the last occurrence.
   * Those that merge such occurrences into their next run are left out, and so are those that are
   * catching up.
   */
  blocked(limit: number): Promise<readonly BlockedSchedule[]>;
  /** Lists the schedules whose lag keeps growing, or whose runs are all replaced. */
  lagging(): Promise<readonly { readonly uid: string; readonly attention: Attention }[]>;
  /** Lists each schedule's oldest run that is on a worker or between attempts, oldest first. */
  oldestRuns(query: {
    readonly createdBy: Instant;
    readonly limit: number;
  }): Promise<
    readonly (Omit<ScheduleSummary, "wakeAt" | "problem"> &
      Pick<ScheduleRecord, "blockedBy"> & { readonly jobId: string })[]
  >;
  /** Lists a schedule's skipped, superseded and missed occurrences, oldest first. */
  missed(
    uid: string,
    query: { readonly after: Instant; readonly limit: number },
  ): Promise<readonly Pick<LedgerRecord, "firstAt" | "lastAt" | "count" | "outcome">[]>;
  /** Whether the policy has merged the occurrences that expired up to `lastAt` into a later run. */
  wasMerged(schedule: Pick<ScheduleRecord, "uid" | "state">, lastAt: Instant): Promise<boolean>;
  /** Lists the last failures that no success followed and that `dashboard.attention` omits. */
  unlistedFailures(query: {
    readonly since: Instant;
    readonly limit: number;
    /** Constant SQL on the server's tables that selects `schedule_uid` and `at`. */
    readonly lastSuccessesSql: string;
  }): Promise<readonly FailedRun[]>;
}

/** A schedule that may be blocked by one of its `runs`. */
export type BlockedSchedule = Pick<
  ScheduleRecord,
  "uid" | "namespace" | "name" | "state" | "runs" | "baseAt" | "waitsForRun" | "notes"
>;

/** A failed run as the ledger records it. */
export interface FailedRun {
  readonly scheduleUid: string;
  readonly namespace: string;
  readonly schedule: string;
  readonly jobId: string;
  readonly at: Instant;
  readonly exitCode: number | null;
}

/** The dashboard's attention list is built from this many of the newest failed Jobs. */
const LISTED_FAILURES = 1_000;

/** A schedule that may be overdue, with the end of the latest pause of all schedules. */
type Candidate = ScheduleSummary & { readonly pausedUntil: Instant | null };

/** The caller has already subtracted its grace period from `until`. */
const wasOverdue = ({ wakeAt, pausedUntil }: Candidate, until: Instant): boolean =>
  overdueSince({ dueAt: wakeAt, pausedUntil }, { now: until, graceMs: 0 }) !== undefined;

export function monitoringOperations(runtime: Runtime, sql: ControlPlaneSql): MonitoringOperations {
  const { store } = runtime;
  return {
    async earliestWakeAt() {
      const [row] = await sql.query<Pick<Candidate, "wakeAt" | "pausedUntil">>(
        sql.earliestWake,
        [],
      );
      const wakeAt = row?.wakeAt ?? undefined;
      return wakeAt === undefined ? undefined : Math.max(wakeAt, row?.pausedUntil ?? wakeAt);
    },
    async overdue({ until, limit }) {
      const rows = await sql.query<Candidate>(sql.overdueSchedules, [until, limit]);
      return rows
        .filter((row) => wasOverdue(row, until))
        .map(({ uid, namespace, name, wakeAt }) => ({ uid, namespace, name, wakeAt }));
    },
    async stalled({ until, limit, exceptSql }) {
      const rows = await sql.query<Candidate>(sql.stalledSchedules(exceptSql), [until, limit]);
      return rows
        .filter((row) => row.problem !== null || wasOverdue(row, until))
        .map(({ uid, wakeAt, problem }) => ({ uid, wakeAt, problem }));
    },
    async blocked(limit) {
      const rows = await sql.query<BlockedSchedule>(sql.blockedSchedules, [limit]);
      // SQLite returns booleans as numbers.
      return rows
        .filter(({ state }) => !mergesBehindRuns(state))
        .filter(({ notes }) => !isCatchingUp(scheduleNotesOf({ notes: notes ?? "{}" }).pace ?? {}))
        .map((row) => ({ ...row, waitsForRun: Boolean(row.waitsForRun) }));
    },
    lagging: async () =>
      (await findLaggingSchedules(runtime)).map((one) => ({
        uid: one.schedule.uid,
        attention: attentionOfLag(one),
      })),
    oldestRuns: ({ createdBy, limit }) => sql.query(sql.oldestRuns, [createdBy, limit]),
    missed: (uid, { after, limit }) => sql.query(sql.missedOccurrences, [uid, after, limit]),
    async wasMerged(schedule, lastAt) {
      const filter = { scheduleUid: schedule.uid, origin: "schedule", until: lastAt, limit: 1 };
      const [run] = await store.listRuns(filter);
      return run !== undefined && (await mergedTest(runtime, schedule))(run.row);
    },
    unlistedFailures: ({ since, limit, lastSuccessesSql }) =>
      sql.query(sql.unlistedFailures(lastSuccessesSql), [
        since,
        limit,
        LISTED_FAILURES - 1,
        store.now() - FAILURE_WINDOW_MS,
      ]),
  };
}
