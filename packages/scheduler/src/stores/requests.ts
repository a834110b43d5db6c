import type { Instant } from "@mesh/input";
import type { JobKey } from "../model/records.ts";

// The part of a store that holds the calls of `enqueue` and `send` in SQL until a worker converts
// them into Jobs and messages.

/** One call. Its key is that of the new Job, or of the Job that is to get the message. */
export interface StoredRequest extends JobKey {
  readonly kind: "job" | "message";
  /** Ascends in the order of the calls. */
  readonly seq: number;
  /** Of the handler or the message. */
  readonly name: string;
  /** The input or the value, as plain JSON. */
  readonly value: string | null;
  /** JSON, without the namespace. `startAt` is in epoch milliseconds. */
  readonly options: string;
  readonly calledAt: Instant;
}

/**
 * What is left: `more` for another page, `waiting` if only postponed requests are, and `busy` if
 * another process is converting.
 */
export type RequestsLeft = "none" | "more" | "waiting" | "busy";

export type RequestPage =
  | { readonly outcome: RequestsLeft }
  // Nothing was changed, because a write waited for a lock or the database refused its data.
  | {
      readonly outcome: "locked" | "refused";
      readonly requests: readonly StoredRequest[];
      readonly reason: string;
    };

export interface RequestStore {
  /** Whether the last `JobDataStore.settle` saw a request. It costs no statement. */
  wereSeen(): boolean;
  /**
   * Deletes the next requests, if there are any, and calls `convert` in the same transaction.
   * `convert` may be called again.
   */
  take(
    limit: number,
    convert: (requests: readonly StoredRequest[], transaction: unknown) => Promise<void>,
  ): Promise<RequestPage>;
  /** Skips the requests for this Job for a while. False if that is not possible now. */
  postpone(job: JobKey, delayMs: number): Promise<boolean>;
  /** Those of the Jobs that are stored or have a request, as of one instant. */
  find(jobs: readonly JobKey[]): Promise<readonly (JobKey & { readonly hasRequest: boolean })[]>;
}
