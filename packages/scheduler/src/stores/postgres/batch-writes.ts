import type { JobKey, JobRecord } from "../../model/records.ts";
import type { Database, Row, Statement } from "../database.ts";
import { INDEX_ORDER } from "../sql/builder.ts";
import type { JobDriver } from "../sql/dialect.ts";
import { isFirstSuccess, isFresh } from "../sql/job-rows.ts";

// The two writes that every Job makes. Their parameters are one list per column, separated by
// newlines, which costs both sides a fraction of JSON. No valid name contains a newline, and JSON
// escapes it; batches with other values take the general statements.

const strings = (parameter: string): string => `string_to_array(${parameter}, e'\\n', '-')`;
const numbers = (parameter: string): string => `${strings(parameter)}::bigint[]`;

/** PostgreSQL's statements for the usual batches. */
export function batchWrites(database: Database): Pick<JobDriver, "insertNew" | "complete"> {
  const { run, table } = database;
  const insert = `insert into ${table("jobs")} (
      namespace, id, work, spec, run, created_at, due_at, wake_at, version, status)
    select *, 1, 'pending'
    from unnest(${strings("$1")}, ${strings("$2")}, ${strings("$3")}, ${strings("$4")},
      ${strings("$5")}, ${numbers("$6")}, ${numbers("$7")}, ${numbers("$8")})`;

  return {
    insertNew(jobs) {
      if (!jobs.every((job) => isFresh(job) && hasPlainKey(job) && isPlain(job.work)))
        return undefined;
      const fields = [
        "namespace",
        "id",
        "work",
        "spec",
        "run",
        "createdAt",
        "dueAt",
        "wakeAt",
      ] as const;
      return run(insert, columnsOf(jobs, fields));
    },
    complete(jobs) {
      if (!jobs.every((job) => isUsualSuccess(job, jobs[0]?.worker))) return undefined;
      return run(...completeStatement(database, jobs)).then((rows) => completedOf(jobs, rows));
    },
  };
}

/** Whether `completeStatement` can store this state of a Job. */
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

const completeTexts = new WeakMap<Database, string>();

/** Stores the first-attempt successes of one worker. */
export function completeStatement(database: Database, jobs: readonly JobRecord[]): Statement {
  const text = completeTexts.get(database) ?? completeText(database);
  completeTexts.set(database, text);
  return [text, [jobs[0]?.worker, ...columnsOf(jobs, COMPLETED)]];
}

/** The Jobs that had no conflict, given the rows of their `completeStatement`. */
export function completedOf(
  jobs: readonly JobRecord[],
  [row]: readonly Row[],
): readonly JobRecord[] {
  const positions = JSON.parse((row?.positions ?? "[]") as string) as readonly number[];
  return positions.map((i) => jobs[i] as JobRecord);
}

/** Returns the positions of the updated Jobs. */
const completeText = ({ table }: Database): string => `with completed as (
      update ${table("jobs")} j
      set version = i.version,
        status = 'succeeded',
        worker = $1,
        claimed_at = i.claimed_at,
        ended_at = i.ended_at,
        wake_at = i.wake_at,
        result = i.result,
        due_at = null,
        lease_expires_at = null,
        remote_state = null,
        reserved_until = null
      from unnest(${strings("$2")}, ${strings("$3")}, ${numbers("$4")}, ${numbers("$5")},
          ${numbers("$6")}, ${numbers("$7")}, ${numbers("$8")}, ${strings("$9")})
        with ordinality as i(
          namespace, id, created_at, version, claimed_at, ended_at, wake_at, result, n)
      where j.namespace = i.namespace and j.id = i.id
        and j.created_at + 0 = i.created_at and j.version = i.version - 1
        and coalesce(j.worker, $1) = $1
      returning i.n - 1 as position)
    select coalesce(json_agg(position), '[]') as positions from completed
    ${INDEX_ORDER}`;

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
