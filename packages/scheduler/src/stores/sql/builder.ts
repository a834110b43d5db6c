import type { Instant } from "@mesh/input";
import type { KeptJobs } from "../../model/records.ts";
import type { Columns, Dialect, Row, Rows, Run, Statement } from "../database.ts";

// The column lists and fragments of the shared SQL.

/** By which name a statement knows its own table: without the schema. */
export const nameWithin = (table: string): string => table.replace(/^.*\./, "");

export const SCHEDULE_KEY: Columns = [["uid", "uid", "text"]];
/** What a decision changes of a schedule. */
export const SCHEDULE_DECIDED: Columns = [
  ["state", "state", "text"],
  ["baseAt", "base_at", "bigint"],
  ["wakeAt", "wake_at", "bigint"],
  ["waitsForRun", "waits_for_run", "boolean"],
  ["runs", "runs", "text"],
  ["problem", "problem", "text"],
];
/** What an edit changes. */
export const SCHEDULE_EDITED: Columns = [
  ...SCHEDULE_DECIDED,
  ["template", "template", "text"],
  ["deletedAt", "deleted_at", "bigint"],
  ["declaredName", "declared_name", "text"],
  ["key", "key", "text"],
  ["owner", "owner", "text"],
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
 * The value as both databases keep it. For a NUL or a lone surrogate, PostgreSQL refuses
 * the whole statement, and SQLite leaves out what follows a NUL.
 */
export const storable = (value: unknown): unknown =>
  typeof value === "string" && ODD.test(value)
    ? value.replaceAll(/\0|\p{Surrogate}/gu, "\ufffd")
    : value;

/** A fast test, since most strings contain neither. */
const ODD = /[\0\ud800-\udfff]/;

/** The columns under the names of their fields; `of` is the table's alias, where it has one. */
export function fields(columns: Columns, of?: string): string {
  const prefix = of === undefined ? "" : `${of}.`;
  return columns.map(([field, column]) => `${prefix}${column} as "${field}"`).join(", ");
}

const names = (columns: Columns) => columns.map(([, column]) => column).join(", ");
const values = (columns: Columns, of: string) =>
  columns.map(([field]) => `${of}."${field}"`).join(", ");
export const changes = (columns: Columns, of: string) =>
  columns.map(([field, column]) => `${column} = ${of}."${field}"`).join(", ");

/** Inserts the rows of the first parameter. */
export const insert = ({ rows }: Dialect, into: string, columns: Columns, joined = "") =>
  `insert into ${into} (${names(columns)})
   select ${values(columns, "i")} from ${rows(columns)} i${joined} where true`;

/** Runs a statement whose columns are named after the fields of `T`. */
export const select = <T>(run: Run, ...statement: Statement): Promise<readonly T[]> =>
  run(...statement) as Promise<readonly T[]>;

/** A row as a record: what the database has no value for is absent. */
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

/** The only value of a query for an instant. */
export function firstInstant([row]: readonly Row[]): Instant | undefined {
  return (row?.at as Instant | null | undefined) ?? undefined;
}

/**
 * Ends a statement that must read rows in index order. A queue's statistics are always stale, and
 * a plan that was chosen for an empty table would sort the whole backlog at each claim.
 */
export const INDEX_ORDER = "/* index order */";

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** The retention of succeeded, failed and cancelled Jobs, as three parameters. */
export function keptValues(kept: KeptJobs): readonly number[] {
  const { keepMs, succeededMs = keepMs, failedMs = keepMs } = kept;
  return [succeededMs, failedMs, keepMs];
}
