// The Jobs of the memory store, with the indexes that let a claim and the background passes avoid
// a scan.

import type { QueuePosition } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import type { ChildrenFacts } from "@mesh/jobs/internal";
import { compare } from "../../model/collections.ts";
import { NO_GROUP } from "../../model/flow-keys.ts";
import { parentOf } from "../../model/job-state.ts";
import { isActive, isFinished, isLeased, isQueued } from "../../model/phase.ts";
import { type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import { type OldRunFilter, outcomeOfRun } from "../listing.ts";
import { countLeading, type Order, updateSorted } from "./sorted.ts";

/** The Jobs by `keyText`, in enqueue order. */
export interface JobTable {
  get(key: string): JobRecord | undefined;
  has(key: string): boolean;
  values(): Iterable<JobRecord>;
  /** The Jobs that are blocked, queued or on a worker, in the order in which they became so. */
  unfinished(): Iterable<JobRecord>;
  /** Up to `limit` Jobs whose deadline or expiry has come by `at`, the earliest first. */
  dueBy(time: WakeTime, at: Instant, limit: number): readonly JobRecord[];
  /** The earliest deadline or expiry. */
  firstAt(time: WakeTime): Instant | undefined;
  /** The finished Jobs with a status that were created after one time and by another, in order. */
  finishedIn(status: string, span: { after: Instant; through: Instant }): readonly JobRecord[];
  /** Up to `limit` finished runs beyond a history limit, the newest first. */
  oldRuns(filter: OldRunFilter, limit: number): readonly JobRecord[];
  /** With `goesLast`, claims take the Job after the others of the same priority and due time. */
  set(key: string, job: JobRecord, goesLast?: boolean): void;
  delete(key: string): void;
  /** The same, in the order of their last writes. */
  childrenByWrite(parent: JobKey): readonly JobRecord[];
  /** Whether any child of this `children` call is unfinished, and whether any has not succeeded. */
  progressOf(parent: JobKey, call: string): ChildrenFacts;
  /** The children of a Job, in enqueue order. */
  childrenOf(parent: JobKey): readonly JobRecord[];
  /** Whether a Job that descends from this run of a schedule is unfinished. */
  hasUnfinishedChildren(run: JobKey): boolean;
  /** The indexes of each handler's Jobs, by handler name. */
  readonly indexes: ReadonlyMap<string, WorkIndex>;
}

type WakeTime = "deadlineAt" | "deleteAt";

export interface Row extends QueuePosition {
  readonly job: JobRecord;
  /** The Job's position in enqueue order. */
  readonly serial: number;
  /** The tie-breaker of the start order. It equals `serial`, unless the Job goes last. */
  readonly seq: number;
  /** The position of the Job's last write among all writes. */
  readonly written: number;
}

/** The Jobs of one handler that are queued or on a worker. */
export interface WorkIndex {
  readonly leased: Set<Row>;
  readonly debounced: Set<Row>;
  /** The Jobs with each debounce or unique key, in enqueue order. */
  readonly byKey: Map<string, Row[]>;
  /** The queued Jobs, ordered by due time. */
  readonly byDueAt: Row[];
  /** Each group's queued Jobs, both in enqueue order and in start order. */
  readonly groups: Map<string, { readonly bySerial: Row[]; readonly byStart: Row[] }>;
  /** The groups that a write has woken since the last `promoteTurns`, with their order. */
  readonly wokenGroups: Map<string, number>;
  /** The round-robin of groups that `promoteTurns` last updated from this index, and when. */
  promoted?: { readonly turns: ReadonlySet<string>; readonly at: Instant };
}

export const bySerial: Order<Row> = (a, b) => a.serial - b.serial;
const byDueAt: Order<Row> = (a, b) => a.dueAt - b.dueAt || a.serial - b.serial;
/** `compareQueued` without its validation. */
export const byStart: Order<Row> = (a, b) =>
  b.priority - a.priority || a.dueAt - b.dueAt || a.seq - b.seq;

const byWakeTime: Order<Row> = (a, b) => wakeTimeOf(a) - wakeTimeOf(b) || a.serial - b.serial;
const byCreation: Order<Row> = (a, b) =>
  a.job.createdAt - b.job.createdAt || compare(a.job.id, b.job.id) || a.serial - b.serial;

const wakeTimeOf = ({ job }: Row): Instant => job.deadlineAt ?? job.deleteAt ?? Infinity;

export function jobTable(): JobTable {
  const jobs = new Map<string, JobRecord>();
  const rows = new Map<string, Row>();
  const indexes = new Map<string, WorkIndex>();
  /** The keys of each parent's children, by the parent's key. */
  const families = new Map<string, Set<string>>();
  /** The `keyText` of the run that each unfinished child descends from. */
  const runsOfChildren = new Map<string, string>();
  /** The number of unfinished and of failed children, by `callKey`. */
  const counts = { unfinished: new Map<string, number>(), failed: new Map<string, number>() };
  const unfinished = new Map<string, JobRecord>();
  const waking: Record<WakeTime, Row[]> = { deadlineAt: [], deleteAt: [] };
  /** The finished Jobs by creation time: those of each status, and those of each `historyKey`. */
  const finished = new Map<string, Row[]>();
  let nextSerial = 0;
  const updateIndexes = (row: Row, action: "add" | "delete"): void => {
    const { job } = row;
    updateIndex(indexOf(row), row, action);
    const list = waking[job.deadlineAt === undefined ? "deleteAt" : "deadlineAt"];
    if (wakeTimeOf(row) < Infinity) updateSorted(list, byWakeTime, row, action);
    if (!isFinished(job)) return;
    const ofSchedule = job.scheduleUid ? [historyKey(job.scheduleUid, outcomeOfRun(job))] : [];
    for (const key of [job.status, ...ofSchedule]) {
      const own = finished.get(key) ?? [];
      updateSorted(own, byCreation, row, action);
      if (own.length > 0) finished.set(key, own);
      else finished.delete(key);
    }
  };
  const countChild = (job: JobRecord | undefined, change: number): void => {
    const parent = job?.status === "succeeded" ? undefined : job && parentOf(job);
    if (job === undefined || parent === undefined) return;
    const byCall = counts[isTerminalJob(job.status as JobStatus) ? "failed" : "unfinished"];
    const key = callKey({ namespace: job.namespace, id: parent.id }, parent.call);
    const count = (byCall.get(key) ?? 0) + change;
    if (count > 0) byCall.set(key, count);
    else byCall.delete(key);
  };
  const indexOf = ({ job: { work } }: Row): WorkIndex => {
    const index = indexes.get(work) ?? emptyIndex();
    indexes.set(work, index);
    return index;
  };
  const wakeGroup = (row: Row | undefined): void => {
    if (row === undefined || !isActive(row.job) || groupOf(row.job) === NO_GROUP) return;
    const { wokenGroups } = indexOf(row);
    if (!wokenGroups.has(groupOf(row.job))) wokenGroups.set(groupOf(row.job), nextSerial++);
  };
  const replace = (key: string, row: Row | undefined): void => {
    const before = rows.get(key);
    countChild(before?.job, -1);
    countChild(row?.job, 1);
    // As in the SQL stores' triggers, neither a claim nor a new delayed Job wakes a group.
    const isSilent = row && (isLeased(row.job) || (!before && row.dueAt > row.job.createdAt));
    if (!isSilent) for (const one of [before, row]) wakeGroup(one);
    const run = row && !isFinished(row.job) ? parentOf(row.job)?.run : undefined;
    if (row && run) runsOfChildren.set(key, keyText({ ...run, namespace: row.job.namespace }));
    else runsOfChildren.delete(key);
    if (row && !isFinished(row.job)) unfinished.set(key, row.job);
    else unfinished.delete(key);
    if (before !== undefined) updateIndexes(before, "delete");
    if (row === undefined) rows.delete(key);
    else {
      rows.set(key, row);
      updateIndexes(row, "add");
    }
  };
  return {
    indexes,
    get: (key) => jobs.get(key),
    has: (key) => jobs.has(key),
    values: () => jobs.values(),
    unfinished: () => unfinished.values(),
    dueBy(time, at, limit) {
      const count = countLeading(waking[time], (row) => wakeTimeOf(row) <= at);
      return jobsOf(waking[time].slice(0, Math.min(count, limit)));
    },
    firstAt: (time) => waking[time][0]?.job[time],
    finishedIn(status, { after, through }) {
      const own = finished.get(status) ?? [];
      const countBy = (at: Instant): number => countLeading(own, ({ job }) => job.createdAt <= at);
      return jobsOf(own.slice(countBy(after), countBy(through)));
    },
    oldRuns({ scheduleUid, outcome, keep }, limit) {
      const own = finished.get(historyKey(scheduleUid, outcome)) ?? [];
      const end = Math.max(0, own.length - keep);
      return jobsOf(own.slice(Math.max(0, end - limit), end)).reverse();
    },
    hasUnfinishedChildren: (run) => [...runsOfChildren.values()].includes(keyText(run)),
    childrenOf: (parent) =>
      Array.from(families.get(keyText(parent)) ?? [], (key) => jobs.get(key) as JobRecord),
    childrenByWrite: (parent) =>
      Array.from(families.get(keyText(parent)) ?? [], (key) => rows.get(key) as Row)
        .sort((a, b) => a.written - b.written)
        .map(({ job }) => job),
    progressOf: (parent, call) => ({
      hasUnfinished: counts.unfinished.has(callKey(parent, call)),
      hasFailed: counts.failed.has(callKey(parent, call)),
    }),
    set(key, job, goesLast = false) {
      const parent = jobs.has(key) ? undefined : parentKeyOf(job);
      if (parent) families.set(parent, (families.get(parent) ?? new Set<string>()).add(key));
      const serial = rows.get(key)?.serial ?? nextSerial++;
      const priority = job.flow?.priority ?? 0;
      const written = nextSerial++;
      const seq = goesLast ? written : serial;
      replace(key, { job, serial, seq, written, priority, dueAt: job.dueAt ?? Infinity });
      jobs.set(key, job);
    },
    delete(key) {
      const parent = parentKeyOf(jobs.get(key)) ?? "";
      const family = families.get(parent);
      if (family?.delete(key) && family.size === 0) families.delete(parent);
      replace(key, undefined);
      jobs.delete(key);
    },
  };
}

export const groupOf = ({ flow }: JobRecord): string => flow?.groupKey ?? NO_GROUP;

/** The Job that `job` must wait for: one with the same handler and key that is running or older. */
export function sameKeyAhead({ indexes }: JobTable, job: JobRecord): JobRecord | undefined {
  const rows = indexes.get(job.work)?.byKey.get(keyOf(job));
  return rows?.find((other, i) => other.job !== job && (i === 0 || isLeased(other.job)))?.job;
}

/** The earliest future due time among the Jobs in these indexes, or `Infinity`. */
export const nextDelayedAt = (indexes: readonly WorkIndex[], now: Instant): Instant =>
  Math.min(
    ...indexes.map(
      ({ byDueAt: rows }) => rows[countLeading(rows, (row) => row.dueAt <= now)]?.dueAt ?? Infinity,
    ),
  );

/** The due Jobs of a group, in start order. */
export function* dueRows(index: WorkIndex, groupKey: string, now: Instant): Generator<Row> {
  const rows = index.groups.get(groupKey)?.byStart ?? [];
  for (let i = 0; i < rows.length;) {
    const row = rows[i] as Row;
    if (row.dueAt <= now) yield row;
    i = row.dueAt <= now ? i + 1 : countLeading(rows, (other) => other.priority >= row.priority);
  }
}

function parentKeyOf(job: JobRecord | undefined): string | undefined {
  const parent = job && parentOf(job);
  return job && parent && keyText({ namespace: job.namespace, id: parent.id });
}

const jobsOf = (rows: readonly Row[]): JobRecord[] => rows.map(({ job }) => job);

const historyKey = (scheduleUid: string, outcome: string): string => `${scheduleUid} ${outcome}`;

const callKey = (parent: JobKey, call: string): string => `${keyText(parent)}\n${call}`;

const keyOf = ({ flow }: JobRecord): string => flow?.debounceKey ?? flow?.uniqueKey ?? "";

const emptyIndex = (): WorkIndex => ({
  leased: new Set(),
  debounced: new Set(),
  byKey: new Map(),
  byDueAt: [],
  groups: new Map(),
  wokenGroups: new Map(),
});

function updateIndex(index: WorkIndex, row: Row, action: "add" | "delete"): void {
  const { job } = row;
  if (!isActive(job)) return;
  const updateList = (rows: Row[], order: Order<Row>): void =>
    updateSorted(rows, order, row, action);
  if (isLeased(job)) index.leased[action](row);
  if (job.flow?.debounceKey !== undefined) index.debounced[action](row);
  const key = keyOf(job);
  if (key !== "") {
    const rows = index.byKey.get(key) ?? [];
    updateList(rows, bySerial);
    if (rows.length > 0) index.byKey.set(key, rows);
    else index.byKey.delete(key);
  }
  if (!isQueued(job)) return;
  const groupKey = groupOf(job);
  const group = index.groups.get(groupKey) ?? { bySerial: [], byStart: [] };
  updateList(index.byDueAt, byDueAt);
  updateList(group.bySerial, bySerial);
  updateList(group.byStart, byStart);
  if (group.bySerial.length > 0) index.groups.set(groupKey, group);
  else index.groups.delete(groupKey);
}
