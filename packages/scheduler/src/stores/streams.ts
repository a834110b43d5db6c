import type { JobRecord } from "../model/records.ts";
import type { JobDataEntry } from "./job-data.ts";

/** The part of a store for the values that Jobs emit, in the format of `model/stream.ts`. */
export interface StreamStore {
  /**
   * Stores a batch and journal entries, all or none. It is safe to repeat. Returns false if the Job
   * has changed since it was read.
   */
  append(job: JobRecord, entries: readonly JobDataEntry[]): Promise<boolean>;
  /** The next batches that have an item after this number: at least one, and a bounded size. */
  after(job: JobRecord, number: number): Promise<readonly JobDataEntry[]>;
  /** Up to `count` of the newest batches, newest first. */
  newest(job: JobRecord, count: number): Promise<readonly JobDataEntry[]>;
}
