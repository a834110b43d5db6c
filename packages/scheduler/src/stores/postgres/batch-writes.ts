import type { JobKey, JobRecord } from "../../model/records.ts";
import type { Row } from "../database.ts";
import type { JobDriver } from "../sql/dialect.ts";
import { isFirstSuccess, isFresh } from "../sql/job-rows.ts";
import { insertRows } from "../sql/jobs.ts";
import type { Calls } from "./calls.ts";
import type { CallOperation } from "./operations.ts";

// The two writes that every Job makes. Their parameters are one list per column, separated by
// newlines, which costs both sides a fraction of JSON. No valid name contains a newline, and JSON
// escapes it; batches with other values take the general statements.

/** PostgreSQL's writes for the usual batches. */
export function batchWrites(
  calls: Calls,
  call: CallOperation,
): Pick<JobDriver, "insertNew" | "insert" | "complete"> {
  return {
    insertNew(jobs) {
      if (!jobs.every((job) => isFresh(job) && hasPlainKey(job) && isPlain(job.work)))
        return undefined;
      return calls.withSession((session) => call(session, "enqueue_new", columnsOf(jobs, NEW)));
    },
    insert: (jobs, isOneCall) =>
      calls.withSession((session) => call(session, "enqueue", [insertRows(jobs)]), {
        onLock: isOneCall ? "waitOrPoll" : "split",
      }),
    complete(jobs, onAwaited) {
      if (!jobs.every((job) => isUsualSuccess(job, jobs[0]?.worker))) return undefined;
      return calls
        .withSession((session) => call(session, "exchange", successValues(jobs)))
        .then(writtenBy)
        .then(({ completed, hasAwaited }) => {
          if (hasAwaited) onAwaited();
          return completed.map((i) => jobs[i] as JobRecord);
        });
    },
  };
}

const NEW = ["namespace", "id", "work", "spec", "run", "createdAt", "dueAt", "wakeAt"] as const;

/** Whether `successValues` can describe this state of a Job. */
export const isUsualSuccess = (job: JobRecord, worker: string | undefined): boolean =>
  isFirstSuccess(job) && job.worker === worker && hasPlainKey(job);

const COMPLETED = [
  "namespace",
  "id",
  "createdAt",
  "version",
  "claimedAt",
  "endedAt",
  "wakeAt",
  "result",
] as const;

/** The first arguments of the function `exchange`: first-attempt successes of one worker. */
export const successValues = (jobs: readonly JobRecord[]): readonly unknown[] => [
  jobs[0]?.worker ?? null,
  ...columnsOf(jobs, COMPLETED),
];

/** The writes that had no conflict. */
export interface Written {
  /** Positions in the list of successes. */
  readonly completed: readonly number[];
  readonly updated: readonly JobKey[];
  readonly leased: readonly JobKey[];
  /** One of the Jobs has dependents. */
  readonly hasAwaited: boolean;
}

/** Reads the first row of the function `exchange`. */
export const writtenBy = ([row]: readonly Row[]): Written => JSON.parse(row?.report as string);

const isPlain = (name: string): boolean => name !== "-" && name !== "" && !name.includes("\n");
const hasPlainKey = ({ namespace, id }: JobKey): boolean => isPlain(namespace) && isPlain(id);

/** A hyphen stands for null. */
function columnsOf(
  jobs: readonly JobRecord[],
  fields: readonly (keyof JobRecord)[],
): readonly string[] {
  return fields.map((field) => {
    // Neighbours mostly share their instants, and formatting one is slow.
    let previous: unknown;
    let text = "-";
    const values = jobs.map((job) => {
      const value = job[field];
      if (value !== previous) text = String(value ?? "-");
      previous = value;
      return text;
    });
    return values.join("\n");
  });
}
