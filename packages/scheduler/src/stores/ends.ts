import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { type JobKey, type JobWrite, keyText } from "../model/records.ts";
import { emitter } from "./notifications.ts";

/** Receives the `keyText` of Jobs that may have ended. Without `keys`, any Job may have. */
export type EndListener = (keys?: readonly string[]) => void;

/** Tells `waitFor` that a Job has finished or was deleted. Any of these messages can be lost. */
export interface JobEnds extends RemoteEnds {
  /** Subscribes to the ends that this store writes, whether or not their Jobs are flagged. */
  onOwnEnd(listener: EndListener): () => void;
}

/** How a store learns of the ends that other processes write. */
export interface RemoteEnds {
  /** Subscribes to them. Unlike `onNews`, it never throws or warns. */
  onRemoteEnd(listener: EndListener): () => void;
  /** Whether a subscriber would now be notified of the end of each flagged Job. */
  isListening(): boolean;
  /**
   * Flags Jobs, so that the write that ends one sends a notification, and returns those that are
   * unfinished. It changes no version, and skips locked rows. Undefined if the store has no such
   * flag, or may not write it.
   */
  flag(keys: readonly JobKey[]): Promise<readonly UnfinishedJob[] | undefined>;
}

export interface UnfinishedJob extends JobKey {
  readonly isFlagged?: boolean;
}

export const NO_REMOTE_ENDS: RemoteEnds = {
  onRemoteEnd: () => () => undefined,
  isListening: () => false,
  flag: async () => undefined,
};

/** Builds a store's `JobEnds`. The store calls `announceEnds` after it has committed writes. */
export function jobEnds(remote: RemoteEnds): {
  readonly ends: JobEnds;
  announceEnds(writes: readonly JobWrite[]): void;
} {
  const own = emitter<Parameters<EndListener>>();
  return {
    ends: { ...remote, onOwnEnd: own.listen },
    announceEnds(writes) {
      if (!own.hasListeners()) return;
      const ended = writes.filter(({ next }) => !next || isTerminalJob(next.status as JobStatus));
      if (ended.length > 0) own.emit(ended.map(({ before }) => keyText(before)));
    },
  };
}
