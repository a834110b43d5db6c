// The Jobs of the memory store, with the indexes that let a claim of one Job avoid a scan.

import type { QueuePosition } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import type { ChildrenFacts } from "@mesh/jobs/internal";
import { NO_GROUP } from "../../model/flow-keys.ts";
import { parentOf } from "../../model/job-state.ts";
import { isActive, isFinished, isLeased, isQueued } from "../../model/phase.ts";
import { type JobKey, type JobRecord, keyText } from "../../model/records.ts";

/** The Jobs by `keyText`, in enqueue order. */
export interface JobTable {
  get(key: string): JobRecord | undefined;
  has(key: string): boolean;
  values(): Iterable<JobRecord>;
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

type Order = (a: Row, b: Row) => number;

export const bySerial: Order = (a, b) => a.serial - b.serial;
const byDueAt: Order = (a, b) => a.dueAt - b.dueAt || a.serial - b.serial;
/** `compareQueued` without its validation. */
export const byStart: Order = (a, b) =>
  b.priority - a.priority || a.dueAt - b.dueAt || a.seq - b.seq;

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
  let nextSerial = 0;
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
    if (before !== undefined) updateIndex(indexOf(before), before, "delete");
    if (row === undefined) rows.delete(key);
    else {
      rows.set(key, row);
      updateIndex(indexOf(row), row, "add");
    }
  };
  return {
    indexes,
    get: (key) => jobs.get(key),
    has: (key) => jobs.has(key),
    values: () => jobs.values(),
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
  const updateList = (rows: Row[], order: Order): void => {
    const position = countLeading(rows, (other) => order(other, row) < 0);
    if (action === "add") rows.splice(position, 0, row);
    // Most claims take the first row, and unlike `splice`, `shift` does not move the others.
    else if (position === 0) rows.shift();
    else rows.splice(position, 1);
  };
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

/**
 * Counts by binary search the leading rows that satisfy `isLeading`. No later row may satisfy it.
 */
function countLeading(rows: readonly Row[], isLeading: (row: Row) => boolean): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isLeading(rows[middle] as Row)) low = middle + 1;
    else high = middle;
  }
  return low;
}
