import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord } from "../model/records.ts";

// The part of a store that holds the calls of `enqueue` and `send` in SQL until they are
// converted into Jobs and messages: by a worker, or by the first lookup that needs them.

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

/** The Jobs that a lookup asks for, by id or by unique key. */
export interface RequestScope {
  readonly jobs?: readonly JobKey[];
  readonly keys?: readonly { readonly work: string; readonly uniqueKey: string }[];
}

/** What a store calls when a lookup meets a request. */
export interface Converter {
  /** Stores the Jobs and messages of these requests. It may be called again. */
  convert(requests: readonly StoredRequest[], transaction: unknown): Promise<void>;
  /** Converts or postpones all requests that exist now. */
  convertAll(): Promise<void>;
}

/** A store of release 531be66c lacks the optional members. */
export interface RequestStore {
  /** From now on, the store's lookups convert the requests that they meet. */
  convertWith?(converter: Converter): void;
  /** Whether the last `JobDataStore.settle` saw a request. It costs no statement. */
  wereSeen(): boolean;
  /**
   * Deletes the next requests, if there are any, and calls `convert` in the same transaction.
   * `convert` may be called again.
   */
  take(limit: number, convert: Converter["convert"]): Promise<RequestPage>;
  /** Skips the requests for this Job for a while. False if that is not possible now. */
  postpone(job: JobKey, delayMs: number): Promise<boolean>;
  /** The lowest and highest `seq` of the requests that were never postponed, if there are any. */
  range?(): Promise<{ readonly first: number; readonly last: number } | undefined>;
  /** Adds a line about a refused message to the Job's log. */
  logRefusal?(
    job: JobRecord,
    line: { readonly at: Instant; readonly attempt: number; readonly text: string },
    transaction: unknown,
  ): Promise<void>;
  /** Those of the Jobs that are stored or have a request, as of one instant. */
  find(jobs: readonly JobKey[]): Promise<readonly (JobKey & { readonly hasRequest: boolean })[]>;
}

/** Each entry point of the CommonJS build has its own copy of this module, so it is global. */
const YIELDS = /* @__PURE__ */ Symbol.for("@mesh/scheduler/yieldsToRequests");

/** Marks a new Job that the store must not insert while a request has its id or unique key. */
export const yieldToRequests = (job: JobRecord): JobRecord =>
  Object.assign(job, { [YIELDS]: true });

export const yieldsToRequests = (job: JobRecord): boolean => YIELDS in job;
