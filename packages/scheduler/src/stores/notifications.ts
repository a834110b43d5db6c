import { isChild } from "../model/job-state.ts";
import { isLeased, isQueued, phaseOf } from "../model/phase.ts";
import type { JobRecord, JobWrite } from "../model/records.ts";
import type { Scope } from "./flow.ts";

/** The released name of `Topic`. `changes` concerns claimed Jobs and the definitions of workers. */
export type News = "jobs" | "schedules" | "changes" | "events" | "output";

/**
 * `works` are the handlers whose Jobs are concerned, if the sender knows them. All listeners get
 * the same `ticket`, from which workers compute whose turn it is.
 */
export type NewsListener = (news: News, works?: readonly string[], ticket?: number) => void;

/** Among the handlers of a notification, this says that one of the Jobs has dependencies. */
export const HAS_DEPENDENCIES = "";
/**
 * Among the handlers of a notification, this says that there may be a new `Notice`, or that a Job
 * with dependents has ended. Only PostgreSQL tells the latter, and only a rotation relies on it.
 */
export const HAS_NOTICES = "\t";
/** Among the handlers of a notification, this says that there is a new request from SQL. */
export const HAS_REQUESTS = "\r";
/** Among the handlers of a notification, this says that it is the turn of every worker. */
export const EVERY_WORKER = "\n";

/** Among the handlers of a notification, this says that a queue or group was paused. */
export const pauseNotice = ({ work, groupKey }: Scope): string => `\r${work}\r${groupKey}`;

/** The scopes of the `pauseNotice` entries. */
export const pausesIn = (works: readonly string[] = []): readonly Scope[] =>
  works.flatMap((name) => {
    const [, work, groupKey] = /^\r([^\r]+)\r(.*)$/s.exec(name) ?? [];
    return work === undefined || groupKey === undefined ? [] : { work, groupKey };
  });

/** Messages between workers. They arrive in one order everywhere, also at their sender. */
export interface PeerChannel {
  /** Whether messages arrive at the moment. That needs a listener of `onNews`. */
  isConnected(): boolean;
  /** Never rejects: a message can be lost. */
  send(message: readonly string[]): Promise<void>;
  listen(listener: (message: readonly string[]) => void): () => void;
}

/** The handlers of these Jobs, each once. */
export const worksOf = (jobs: readonly JobRecord[]): readonly string[] => [
  ...new Set(jobs.map(({ work }) => work)),
];

/** The notifications for writes: a Job became claimable, or a running one may have to stop. */
export function notificationsOf(writes: readonly JobWrite[]): readonly Topic[] {
  const topics: Topic[] = [];
  // A waiting Job that ends may have been the first of an ordered group.
  if (
    writes.some(
      ({ before, next, followUp }) =>
        followUp || (next && isQueued(next)) || (isQueued(before) && !next?.worker),
    )
  )
    topics.push("jobs");
  if (writes.some(({ before, next }) => before.worker && next && needsNotice(next)))
    topics.push("changes");
  return topics;
}

/** Whether the write is of a child, or of a Job that has waited. A poll finds any other notice. */
export const mayAddNotice = ({ before, next = before }: JobWrite): boolean =>
  isChild(before) || next.history?.includes(',"waits":[') === true;

/** Whether a worker has the Job and must learn of a change. */
const needsNotice = (job: JobRecord): boolean => isLeased(job) || phaseOf(job) === "stopping";

/** A condition that slows or delays the store without making a call fail. */
export interface StoreWarning {
  /** Stable, unlike the message. */
  readonly code: string;
  readonly message: string;
}

/** A channel for notifications between the processes of one database. */
export type Topic = News;

/** A set of listeners. `listen` returns the function that removes one. */
export function emitter<T extends unknown[]>() {
  const listeners = new Set<(...values: T) => void>();
  return {
    listen(listener: (...values: T) => void): () => void {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    emit(...values: T): void {
      for (const listener of listeners) listener(...values);
    },
    hasListeners: () => listeners.size > 0,
  };
}
