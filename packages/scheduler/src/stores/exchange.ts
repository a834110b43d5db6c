import type { Instant } from "@mesh/input";
import { type JobKey, type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import type { Scope } from "./flow.ts";
import type { PeerChannel } from "./notifications.ts";

// The part of a store that a worker's cycle runs on: "these attempts ended, and there is room for
// so many more" goes in, and Jobs come back. Limits belong to a queue: one handler, or
// several that share it.

export interface QueueStore {
  readonly exchange: Exchange;
  /** The methods whose work `exchange` does. A store that overrides one is called through them. */
  readonly replaces: Readonly<Partial<Record<"claimJobs" | "reserveJobs" | "saveJobs", unknown>>>;
  /** Without it, each notification wakes every worker. */
  readonly peers?: PeerChannel | undefined;
  /** Returns the next groups with due Jobs, and gives a turn to any that has lost its own. */
  wakeGroups?(after: Scope, limit: number): Promise<readonly Scope[]>;
}

/** Stores results and claims Jobs in one transaction and one round trip. */
export type Exchange = (request: ExchangeRequest) => Promise<ExchangeResult>;

export interface ExchangeRequest {
  readonly worker: string;
  readonly leaseMs: number;
  /** Updates for which `isSimpleUpdate` holds. They are stored first, which frees their slots. */
  readonly writes: readonly JobWrite[];
  /** Those of the writes that end an attempt whose slot a successor has taken. */
  readonly handovers?: readonly JobWrite[] | undefined;
  /** Successors that have started. They get their leases if and only if the writes are stored. */
  readonly started?: readonly JobRecord[] | undefined;
  /** In the order of their turns. */
  readonly queues: readonly QueueRequest[];
  /** The most Jobs to lease. */
  readonly slots: number;
  /** The most Jobs to reserve. They stay pending, and other workers skip them. */
  readonly ahead: number;
  /** The Job whose input crosses this bound is the last to be reserved, successors included. */
  readonly aheadBytes?: number | undefined;
  /** Skips expired reservations too, because an outage may have kept their holders from writing. */
  readonly keepsReservations?: boolean | undefined;
  /** No time passes between the claim and the start, as on a virtual clock. */
  readonly startsAtOnce?: boolean | undefined;
}

/** A queue that a worker serves. */
export interface ServedQueue {
  readonly name: string;
  /** For a shared queue: those of its handlers that the worker has. */
  readonly works?: readonly string[] | undefined;
}

/** A function from a handler to the name of its queue. */
export function queueNames(queues: readonly ServedQueue[]): (work: string) => string {
  const names = new Map<string, string>();
  for (const { name, works = [] } of queues) for (const work of works) names.set(work, name);
  return (work) => names.get(work) ?? work;
}

export interface QueueRequest extends ServedQueue {
  /** Its attempts in this process, for its limit per process. */
  readonly running: number;
  /** Its Jobs are reserved instead of leased, if its limits allow that. */
  readonly mayReserve: boolean;
  /** False only finds out whether its limits leave room. Only for a queue that has successors. */
  readonly mayLease?: boolean | undefined;
  /** Jobs to reserve after the leases, if its report allows successors. */
  readonly successors?: number | undefined;
  /** From the last report of this queue: see `fairness.ts`. */
  readonly cursor?: unknown;
}

export interface ExchangeResult {
  /** For each write: false after a version conflict, or if a lock was in the way. */
  readonly stored: readonly boolean[];
  /** For each started successor, whether it has its lease. */
  readonly leased?: readonly boolean[] | undefined;
  /** In start order. A leased Job has a `worker`, and a reserved one has none. */
  readonly jobs: readonly ReservedJob[];
  readonly queues: readonly QueueReport[];
  /** A store without transactions across its calls can fail after it has done a part. */
  readonly failure?: { readonly error: unknown } | undefined;
}

/** A Job that a worker has prefetched. */
export interface ReservedJob {
  readonly record: JobRecord;
  /** An earlier reservation expired, so the Job may have crashed that worker. */
  readonly wasAbandoned: boolean;
}

/**
 * Why a claim took no more Jobs of a queue:
 *
 * - `skipped`: there was no room left when its turn came.
 * - `backlog`: it filled its share.
 * - `locked`: another process was claiming from it.
 * - `drained`: no other Job is due.
 * - `waiting`: any other Jobs wait for their group, key or worker. A new Job may start.
 * - `full`: a concurrency limit holds back its due Jobs, until an attempt ends.
 * - `paused`: it is paused, or its rate limit holds back its due Jobs, until `nextAt`.
 */
export type QueueState =
  | "skipped"
  | "backlog"
  | "locked"
  | "drained"
  | "waiting"
  | "full"
  | "paused";

export interface QueueReport {
  readonly name: string;
  readonly state: QueueState;
  /** When time alone can make a Job claimable; `Infinity` if never. Past if a due Job is locked. */
  readonly nextAt: Instant;
  /** It has limits or debounce keys, so the end of one attempt can free another. */
  readonly isLimited: boolean;
  /** Whether its reserved Jobs may start in any slot, only in one of its own, or not at all. */
  readonly prefetch: "any" | "successors" | "none";
  /** Two requests that are under way at once could together exceed this limit. */
  readonly hasProcessLimit: boolean;
  /** The handlers whose workers are notified, because the claim has left room for them. */
  readonly wakes?: readonly string[] | undefined;
  readonly cursor?: unknown;
}

/** The report with a cursor that makes the next claim read its queue from the start. */
export function withoutBookmark(report: QueueReport): QueueReport {
  const { bookmark, ...cursor } = (report.cursor ?? {}) as { readonly bookmark?: unknown };
  return bookmark === undefined ? report : { ...report, cursor };
}

/** A queue's report, and when its claim began. */
export interface LastClaim {
  readonly report: QueueReport;
  readonly at: Instant;
}

/** When to claim again for a handler whose first waiting Job is due at `since`. */
export function claimableAt(
  since: Instant,
  last: LastClaim | undefined,
  pollMs = Infinity,
): Instant {
  const isBlocked = last !== undefined && since <= last.at && isSettled(last.report);
  return isBlocked ? Math.min(last.report.nextAt, last.at + pollMs) : since;
}

const isSettled = ({ state }: QueueReport): boolean =>
  state !== "skipped" && state !== "backlog" && state !== "locked";

/** Whether the write changes nothing but the Job's own row, so that an exchange can carry it. */
export const isSimpleUpdate = ({ before, next, final, endsRun }: JobWrite): boolean =>
  next !== undefined && final === undefined && !(endsRun && before.scheduleUid);

/** For each write, whether its key is among those that were written. */
export function storedFlags(
  writes: readonly Pick<JobWrite, "before">[],
  written: readonly object[],
): readonly boolean[] {
  if (written.length === writes.length) return writes.map(() => true);
  const keys = new Set((written as readonly JobKey[]).map(keyText));
  return writes.map(({ before }) => keys.delete(keyText(before)));
}
