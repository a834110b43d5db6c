import type { Instant } from "@mesh/input";
import type { ChildrenFacts } from "@mesh/jobs";
import type { JobKey, JobRecord } from "../model/records.ts";
import type { JobDataEntry } from "./job-data.ts";

// The part of a store for Jobs that wait for children or messages: see docs/internals/waits.md.

/**
 * Requests a check of a Job. A store adds one atomically when the Job gets a message, a child of it
 * ends, or a dependency of it fails, and from `watch` on when it is queued again or ends.
 */
export interface Notice extends JobKey {
  readonly token: string;
  readonly cause: "changed" | "ended" | "dependency";
  /** The dependency that has failed. */
  readonly afterId?: string | null | undefined;
}

/** What a parent reads of a child. `history` is left out for one that has succeeded. */
export type ChildRow = Pick<JobRecord, "id" | "status" | "run" | "result" | "history">;

export interface Message {
  readonly name: string;
  /** Unique among the messages of its Job and name, also after they were read. */
  readonly key: string;
  /** The JSON of an `Outcome`. */
  readonly value: string;
}

export interface UnreadMessage extends Omit<Message, "value"> {
  readonly sentAt: Instant;
}

export const MAX_UNREAD = 1_000;

/** A message becomes the result of a step, which has this limit too. */
export const MAX_MESSAGE_BYTES = 64 * 1024;

/** The entry of the kind `log` with the lines about the messages from SQL that were refused. */
export const REFUSALS_LOG = "messages";

/** An expired Job that is held is checked again after its age, within these bounds. */
export const HOLD_MS = { min: 60_000, max: 3_600_000 };

export const heldUntil = (endedAt: number, now: number): number =>
  now + Math.min(Math.max(now - endedAt, HOLD_MS.min), HOLD_MS.max);

export interface WaitStore {
  /**
   * Those of the Jobs that retention must keep, because their parent or a dependent is unfinished,
   * or can run again after a retry.
   */
  held(jobs: readonly JobKey[]): Promise<readonly JobKey[]>;
  /** Turns on the notices of a running Job. */
  watch(job: JobRecord): Promise<void>;
  /**
   * Stores the step and the children, and watches the parent, all or nothing. It is safe to repeat.
   * Returns false if the parent has changed, or else the first child whose id or key is taken.
   */
  addChildren(
    parent: JobRecord,
    step: JobDataEntry,
    children: readonly JobRecord[],
  ): Promise<boolean | JobRecord>;
  /** For each call. The cost does not depend on the number of children. */
  progress(parent: JobKey, calls: readonly string[]): Promise<ReadonlyMap<string, ChildrenFacts>>;
  /** The children of a call in any order, without results if those have over `maxBytes` in all. */
  children(
    parent: JobKey,
    call: string,
    maxBytes: number,
  ): Promise<{ readonly rows: readonly ChildRow[]; readonly bytes: number }>;
  /** Unfinished children, other than those of calls that begin with `exceptPrefix`. */
  unfinished(parent: JobKey, exceptPrefix: string, limit: number): Promise<readonly JobRecord[]>;
  /** The entry of the kind `outcome` for a call. `JobDataStore.writeStep` stores it. */
  outcome(parent: JobRecord, call: string): Promise<string | undefined>;

  send(
    job: JobKey,
    message: Message,
    transaction: unknown,
  ): Promise<"sent" | "repeated" | "unknown" | "finished" | "full">;
  oldestUnread(job: JobRecord, name: string): Promise<Message | undefined>;
  /** The names of the unread messages, oldest first. */
  unreadNames(job: JobRecord): Promise<readonly string[]>;
  /** Stores the step and marks the message as read, both or neither. False if the Job changed. */
  markRead(job: JobRecord, step: JobDataEntry, message: Message): Promise<boolean>;

  notices(limit: number): Promise<readonly Notice[]>;
  /** Returns those that this call has deleted. */
  dismiss(notices: readonly Notice[]): Promise<readonly Notice[]>;
}

/** A message is an entry of its Job under this name, with an empty value once it was read. */
export const entryNameOf = ({ name, key }: Omit<Message, "value">): string => `${name}\n${key}`;

export const messageNameOf = ({ name }: Pick<JobDataEntry, "name">): string =>
  name.slice(0, name.indexOf("\n"));

/** What the entry of a message says apart from its value. */
export function unreadMessageOf(entry: Pick<JobDataEntry, "name" | "at">): UnreadMessage {
  const name = messageNameOf(entry);
  return { name, key: entry.name.slice(name.length + 1), sentAt: entry.at };
}

/**
 * The name of an entry of the kind `outcome`, whose `at` is the instant from which its Job no
 * longer waits for messages with this name.
 */
export const deadlineNameOf = (name: string): string => `deadline\n${name}`;
