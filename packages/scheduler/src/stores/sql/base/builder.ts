import type { Instant } from "@mesh/input";
import type { KeptJobs } from "../../../model/records.ts";
import type { Columns, Dialect, Exec, Row, Rows, Statement } from "../../database.ts";

// The column lists and fragments of the shared SQL.

/** The table's name without its schema, by which a statement refers to its target table. */
export const nameWithin = (table: string): string => table.replace(/^.*\./, "");

export const SCHEDULE_KEY: Columns = [["uid", "uid", "text"]];
/** The columns of a schedule that a scheduling decision updates. */
export const SCHEDULE_DECIDED: Columns = [
  ["state", "state", "text"],
  ["baseAt", "base_at", "bigint"],
  ["wakeAt", "wake_at", "bigint"],
  ["waitsForRun", "waits_for_run", "boolean"],
  ["runs", "runs", "text"],
  ["blockedBy", "blocked_by", "text"],
  ["problem", "problem", "text"],
  ["notes", "notes", "text"],
  ["deletedAt", "deleted_at", "bigint"],
  ["owner", "owner", "text"],
];
/** The columns of a schedule that an edit updates. */
export const SCHEDULE_EDITED: Columns = [
  ...SCHEDULE_DECIDED,
  ["template", "template", "text"],
  ["declaredName", "declared_name", "text"],
  ["key", "key", "text"],
];
export const SCHEDULE: Columns = [
  ...SCHEDULE_KEY,
  ["namespace", "namespace", "text"],
  ["name", "name", "text"],
  ...SCHEDULE_EDITED,
];
export const RUN_KEY: Columns = [
  ["scheduleUid", "schedule_uid", "text"],
  ["lastAt", "last_at", "bigint"],
  ["origin", "origin", "text"],
];
export const RUN_RESULT: Columns = [
  ["finalStatus", "final_status", "text"],
  ["finalExitCode", "final_exit_code", "bigint"],
];
export const LEDGER: Columns = [
  ...RUN_KEY,
  ["firstAt", "first_at", "bigint"],
  ["count", "count", "int"],
  ["countIsExact", "count_is_exact", "boolean"],
  ["outcome", "outcome", "text"],
  ["reason", "reason", "text"],
  ["decidedAt", "decided_at", "bigint"],
  ["jobId", "job_id", "text"],
  ...RUN_RESULT,
];
export const PAUSE: Columns = [
  ["since", "since", "bigint"],
  ["until", "until_at", "bigint"],
  ["because", "because", "text"],
];
export const EVIDENCE: Columns = [
  ["scheduleUid", "schedule_uid", "text"],
  ["at", "at", "bigint"],
  ["text", "evidence", "text"],
];

export const isRows = (value: unknown): value is Rows =>
  typeof value === "object" && value !== null && "items" in value;

/**
 * Replaces each NUL and lone surrogate in a string with U+FFFD, so that both databases store the
 * same value. PostgreSQL would reject the whole statement, and SQLite would cut the string at a
 * NUL.
 */
export const storable = (value: unknown): unknown =>
  typeof value === "string" && ODD.test(value)
    ? value.replaceAll(/\0|\p{Surrogate}/gu, "\ufffd")
    : value;

/** Matches a NUL or any surrogate: a cheap first test, since most strings contain neither. */
const ODD = /[\0\ud800-\udfff]/;

/** A select list that aliases each column to its field name. `of` is the table's alias, if any. */
export function fields(columns: Columns, of?: string): string {
  const prefix = of === undefined ? "" : `${of}.`;
  return columns.map(([field, column]) => `${prefix}${column} as "${field}"`).join(", ");
}

const names = (columns: Columns) => columns.map(([, column]) => column).join(", ");
const values = (columns: Columns, of: string) =>
  columns.map(([field]) => `${of}."${field}"`).join(", ");
export const changes = (columns: Columns, of: string) =>
  columns.map(([field, column]) => `${column} = ${of}."${field}"`).join(", ");

/** Builds a statement that inserts the batch of rows in $1 into the table `into`. */
export const insert = ({ rows }: Dialect, into: string, columns: Columns, joined = "") =>
  `insert into ${into} (${names(columns)})
   select ${values(columns, "i")} from ${rows(columns)} i${joined} where true`;

/** Runs a statement whose columns are named after the fields of `T`. */
export const select = <T>(exec: Exec, ...statement: Statement): Promise<readonly T[]> =>
  exec(...statement) as Promise<readonly T[]>;

/** Converts a row to a record. Null columns are omitted. */
export function recordOf<T>(columns: Columns, row: Row, prefix = ""): T {
  const record: Record<string, unknown> = {};
  for (const [field, , type] of columns) {
    const value = row[prefix + field];
    if (value !== null && value !== undefined) {
      record[field] = type === "boolean" ? Boolean(value) : value;
    }
  }
  return record as T;
}

/** The column `at` of the first row, or undefined if there is no row or the value is null. */
export function firstInstant([row]: readonly Row[]): Instant | undefined {
  return (row?.at as Instant | null | undefined) ?? undefined;
}

/**
 * An SQL comment to append to a statement that must read rows in index order. PostgreSQL sessions
 * run such a statement with sorts and sequential scans disabled: a queue's statistics are always
 * stale, and a plan chosen for an empty table would sort the whole backlog at each claim.
 */
export const INDEX_ORDER = "/* index order */";

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** The retention of succeeded, failed and cancelled Jobs, as three parameters. */
export function keptValues(kept: KeptJobs): readonly number[] {
  const { keepMs, succeededMs = keepMs, failedMs = keepMs } = kept;
  return [succeededMs, failedMs, keepMs];
}
