import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord } from "../model/records.ts";

// The part of a store that holds requests: calls of the SQL functions `enqueue` and `send`. A
// worker, or the first lookup that needs a request, converts it into a Job or a message.

/**
 * One call of `enqueue` or `send` from SQL. Its key is that of the new Job, or of the recipient.
 */
export interface StoredRequest extends JobKey {
  readonly kind: "job" | "message";
  /** Ascends in the order of the calls. */
  readonly seq: number;
  /** The name of the Job's handler, or of the message. */
  readonly name: string;
  /** The Job's input or the message's value, as plain JSON. */
  readonly value: string | null;
  /** The call's options as JSON, without the namespace. `startAt` is in epoch milliseconds. */
  readonly options: string;
  readonly calledAt: Instant;
}

/**
 * Which SQL requests remain after a page was converted: `more` means another page, `waiting` only
 * postponed requests, and `busy` that another process is converting them.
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

/** Converts requests from SQL into Jobs and messages. A store calls it when a lookup finds one. */
export interface Converter {
  /** Stores the Jobs and messages of these requests. It may be repeated for the same requests. */
  convert(requests: readonly StoredRequest[], transaction: unknown): Promise<void>;
  /** Converts or postpones all requests that exist now. */
  convertAll(): Promise<void>;
}

/** Holds the requests from SQL. */
export interface RequestStore {
  /** Registers the converter with which the store's lookups convert the requests that they find. */
  convertWith(converter: Converter): void;
  /** Whether the last `JobDataStore.settle` found a request from SQL. This runs no statement. */
  wereSeen(): boolean;
  /**
   * Deletes the next requests, if there are any, and passes them to `convert` in the same
   * transaction. `convert` is called again if the transaction is retried.
   */
  take(limit: number, convert: Converter["convert"]): Promise<RequestPage>;
  /** Makes `take` skip this Job's requests for `delayMs`. False if that is not possible now. */
  postpone(job: JobKey, delayMs: number): Promise<boolean>;
  /** The lowest and highest `seq` of the requests that were never postponed, if there are any. */
  range(): Promise<{ readonly first: number; readonly last: number } | undefined>;
  /** Adds a line about a refused message to the Job's log. */
  logRefusal(
    job: JobRecord,
    line: { readonly at: Instant; readonly attempt: number; readonly text: string },
    transaction: unknown,
  ): Promise<void>;
  /** The `jobs` that exist as a Job or as a request from SQL, read from one snapshot. */
  find(jobs: readonly JobKey[]): Promise<readonly (JobKey & { readonly hasRequest: boolean })[]>;
  /** Marks a new Job so that the store skips it while a request has its id or unique key. */
  yieldTo(job: JobRecord): JobRecord;
}

/** The requests of a database in which SQL cannot enqueue. */
export const NO_REQUESTS: RequestStore = {
  convertWith() {},
  wereSeen: () => false,
  take: async () => ({ outcome: "none" }),
  postpone: async () => false,
  range: async () => undefined,
  logRefusal: async () => {},
  find: async () => [],
  yieldTo: (job) => job,
};

/**
 * The symbol is global, because each entry point of the CommonJS build has a copy of this module.
 */
const YIELDS = /* @__PURE__ */ Symbol.for("@mesh/scheduler/yieldsToRequests");

export const yieldToRequests = (job: JobRecord): JobRecord =>
  Object.assign(job, { [YIELDS]: true });

export const yieldsToRequests = (job: JobRecord): boolean => YIELDS in job;
