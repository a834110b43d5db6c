import { type Instant, quote } from "@mesh/input";
import type { JobWaitFor, Snooze } from "@mesh/jobs";
import { placeInQueue } from "@mesh/jobs/internal";
import { factsOf, readJob, storedState } from "./job-state.ts";
import { delayOf, queuedFrom } from "./phase.ts";
import type { JobRecord, JobWrite } from "./records.ts";
import { promotion } from "./writes.ts";

// A Job that waits for children or a message is snoozed, and is woken when they are there.

/** The due time of a Job whose wait has no timeout. */
export const NO_TIMEOUT: Instant = /* @__PURE__ */ Date.UTC(9999, 0);

/** False for `NO_TIMEOUT`, also after a correction of the clock has moved it. */
export const isRealTime = (at: Instant): boolean => at < Date.UTC(9000, 0);

/** What the Job is waiting for. Empty once it is due. */
export function waitsOf(job: JobRecord, now: Instant): readonly JobWaitFor[] {
  if ((job.dueAt ?? now) <= now) return [];
  const state = storedState(job);
  return (delayOf(job, state) === "snoozed" && state.job?.snooze?.waits) || [];
}

/** Which calls of `receive` a message is for: the one with this `shortKey`, or any of its name. */
export interface Address {
  readonly name: string;
  readonly key?: string | undefined;
}

/** Whether a message ends the wait. Any key may end a wait that an earlier release has stored. */
export const endsWait = ({ name, key }: Address, wait: JobWaitFor): boolean =>
  wait.kind === "message" &&
  wait.name === name &&
  (key === undefined || wait.key === undefined || wait.key === key);

/** Whether the Job is waiting for one of these messages. */
export const awaitsMessage = (job: JobRecord, sent: readonly Address[], now: Instant): boolean =>
  waitsOf(job, now).some((wait) => sent.some((message) => endsWait(message, wait)));

/** What follows "the message". A key is quoted whole, because keys often differ only at the end. */
export const describeAddress = (name: string, key: string | null | undefined): string =>
  typeof key === "string" ? `${quote(name)} for the key ${JSON.stringify(key)}` : quote(name);

/**
 * Since when a Job that has started is suspended: for children, a message, a delayed step or its
 * own snooze. Undefined once it is due, because it then waits only for a worker.
 */
export function waitingSince(job: JobRecord, now: Instant): Instant | undefined {
  return (job.dueAt ?? now) <= now ? undefined : storedState(job).tasks?.at(-1)?.snoozedAt;
}

/** Since when a due Job has been due. `wakeUp` gives it an earlier `dueAt`, to keep its place. */
export function dueSince(job: JobRecord, dueAt: Instant): Instant {
  const task = dueAt <= job.createdAt ? storedState(job).tasks?.at(-1) : undefined;
  return task?.snoozedAt === undefined ? dueAt : (task.notBefore ?? dueAt);
}

/** Ends a wait. The Job gets its first place in the queue back, ahead of those enqueued later. */
export function wakeUp(job: JobRecord, now: Instant): JobWrite {
  const next = promotion(job, now)?.next as JobRecord;
  return { before: job, next: { ...next, ...queuedFrom(Math.min(job.createdAt, now)) } };
}

/** The due time with which a Job that was interrupted goes before those that came after it. */
export const placeOf = (job: JobRecord, now: Instant): Instant =>
  Math.min(placeInQueue(readJob(job), factsOf(job).startAt), now);

/** Gives the Job its earlier place in the queue, if the write leaves it due. */
export function keepingPlace(write: JobWrite | undefined, now: Instant): JobWrite | undefined {
  if (write?.next === undefined || (write.next.dueAt ?? Infinity) > now) return write;
  return {
    ...write,
    keepsPlace: true,
    next: { ...write.next, ...queuedFrom(placeOf(write.next, now)) },
  };
}

/** The calls of a parent begin with this, unlike those of an earlier Job with its id. */
export const callPrefixOf = ({ createdAt }: JobRecord): string => `${createdAt.toString(36)}:`;

/** A prefix that no call has. */
export const NO_CALL = ":";

/** What follows "waiting for". The counts by status are those of the call's children. */
function describeWaitFor(
  wait: JobWaitFor,
  counts?: Readonly<Partial<Record<string, number>>>,
): string {
  if (wait.kind === "message") {
    const end = isRealTime(wait.until) ? ` until ${new Date(wait.until).toISOString()}` : "";
    return `the message ${describeAddress(wait.name, wait.key)}${end}`;
  }
  const all = wait.count === 1 ? "1 child" : `${wait.count} children`;
  if (counts === undefined) return all;
  const { pending = 0, running = 0, failed, cancelled } = counts;
  const ended = [failed && `${failed} failed`, cancelled && `${cancelled} cancelled`];
  return [`${pending + running} of ${all}`, ...ended].filter(Boolean).join(", ");
}

export const MAX_DESCRIBED_WAITS = 5;

/** `counts` are in the order of the waits. */
export function describeWaits(
  waits: readonly JobWaitFor[],
  counts: readonly Parameters<typeof describeWaitFor>[1][] = [],
): string {
  const texts = waits
    .slice(0, MAX_DESCRIBED_WAITS)
    .map((one, i) => describeWaitFor(one, counts[i]));
  if (waits.length > texts.length) texts.push(`${waits.length - texts.length} more`);
  return `waiting for ${texts.join(", and for ")}`;
}

/** What follows "is" for a Job that has just snoozed. */
export function describeSnooze(snooze: Snooze | undefined, until: Instant | undefined): string {
  if (snooze?.waits?.length) return describeWaits(snooze.waits);
  const reason = snooze?.reason ? ` (${snooze.reason})` : "";
  const end = until === undefined ? "" : ` until ${new Date(until).toISOString()}`;
  return `snoozed${end}${reason}`;
}
