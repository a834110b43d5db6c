import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { type JobKey, type JobWrite, keyText } from "../model/records.ts";

/**
 * `ended`: a Job has finished, or its cancelled attempt has stopped. Only such a Job can be
 * deleted. `emitted`: it has stored values or progress.
 */
export type JobChange = "ended" | "emitted";

export const isJobChange = (topic: unknown): topic is JobChange =>
  topic === "ended" || topic === "emitted";

/** Receives the `keyText` of Jobs that may have changed. Without `keys`, any Job, in any way. */
export type ChangeListener = (change?: JobChange, keys?: readonly string[]) => void;

/** Tells `waitFor` and `watch` that a Job has changed. */
export interface JobChanges {
  /** Tells this process of a committed write, whether or not its Jobs are flagged. */
  announce(change: JobChange, keys: readonly string[]): void;
  /** Subscribes to the writes of this process. */
  onOwn(listener: ChangeListener): () => void;
  /** Subscribes to those of other connections. Unlike `onNews`, it never throws or warns. */
  onRemote(listener: ChangeListener): () => void;
  /** Whether a subscriber of `onRemote` would now be told. */
  isListening(): boolean;
  /** Absent if each commit is noticed. Otherwise a flagged Job notifies, and that can be lost. */
  readonly flags?: JobFlags;
}

export interface JobFlags {
  /**
   * Flags the Jobs that are unfinished or still on a worker, and returns them. It changes no
   * version, and skips locked rows. Undefined if the store may not write the flag.
   */
  set(keys: readonly JobKey[]): Promise<readonly OpenJob[] | undefined>;
  /** An SQL expression that sends `emitted` for a Job at commit. It needs `sender` as $2. */
  notifyEmitted(keyText: string): string;
  readonly sender: string;
}

export interface OpenJob extends JobKey {
  readonly isFlagged: boolean;
  readonly isUnfinished: boolean;
}

/** The `keyText` of the Jobs that these writes end. */
export const endedBy = (writes: readonly JobWrite[]): readonly string[] =>
  writes
    .filter(({ next }) => next && isTerminalJob(next.status as JobStatus))
    .map(({ before }) => keyText(before));
