// A page of large Jobs could exhaust the heap. So a statement that lists Jobs omits the `spec`,
// `run`, `history` and `result` of each large Job, and `readListed` then reads them by key, up to a
// total size.

import { DEFAULT_INPUT_BYTES } from "../../model/input.ts";
import { yieldToIo } from "../../model/real-timers.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import { bytesOf } from "../../model/sizes.ts";
import type { Row } from "../database.ts";
import { LARGE_BYTES, MAX_LIST_BYTES } from "../listing.ts";
import type { InternalStore } from "../store.ts";
import { select } from "./base/builder.ts";
import type { SqlDatabase } from "./base/dialect.ts";
import { JOB_COLUMNS, JOB_KEY, jobOf, keyRows } from "./base/job-rows.ts";

/** The total size of large Jobs at which one read by key stops. */
const READ_BYTES = 8 * 2 ** 20;

/** The size of the Job `j` in SQL, like `bytesOf`. `octet_length` does not read the values. */
const BYTES = `(octet_length(j.spec) + coalesce(octet_length(j.run), 0)
  + coalesce(octet_length(j.history), 0) + coalesce(octet_length(j.result), 0))`;

const columnsWithout = (isOmitted: string): string =>
  `${JOB_COLUMNS.replace(
    /j\.(spec|run|history|result)\b/g,
    `case when ${isOmitted} then null else j.$1 end as $1`,
  )}, ${BYTES} as bytes`;

/** The select list for `readListed`, which omits the contents of a large Job `j`. */
export const LISTED_COLUMNS = /* @__PURE__ */ columnsWithout(`${BYTES} > ${LARGE_BYTES}`);

/**
 * Like `LISTED_COLUMNS`, but omits the contents only if the Job's spec exceeds the default input
 * limit. For lists that measure Jobs with `oversizeOf`.
 */
export const PAGE_COLUMNS = /* @__PURE__ */ columnsWithout(
  `octet_length(j.spec) > ${DEFAULT_INPUT_BYTES}`,
);

/** The select list for `JobFilter.omitsAttempts`. */
export const COLUMNS_WITHOUT_ATTEMPTS = `
  j.namespace, j.id, j.version, j.work, j.status, j.run, j.schedule_uid, j.created_at,
  case when octet_length(j.spec) > ${LARGE_BYTES} then '{}' else j.spec end as spec`;

const byKeys = ({ table, rows }: SqlDatabase): string => `${rows(JOB_KEY)} i
  join ${table("jobs")} j on j.namespace = i."namespace" and j.id = i."id"`;

export function largeSizesReader(database: SqlDatabase): InternalStore["largeSizes"] {
  const text = `select j.namespace, j.id, ${BYTES} as bytes from ${byKeys(database)}
    where ${BYTES} > ${LARGE_BYTES}`;
  return (keys) => select<JobKey & { bytes: number }>(database.exec, text, [keyRows(keys)]);
}

interface ListOptions {
  /**
   * Decides whether a large Job that changed between the list query and its read by key stays in
   * the list, in its new state.
   */
  readonly isListed?: (current: JobRecord) => boolean;
  readonly sizeOf?: (record: JobRecord) => number;
  readonly maxBytes?: number;
}

/**
 * Converts listed rows to Jobs, and reads the omitted contents of large Jobs by key. It stops after
 * the Job that reaches `maxBytes`. A large Job is dropped if it was deleted meanwhile, and by
 * default also if it has changed.
 */
export async function readListed(
  database: SqlDatabase,
  rows: readonly Row[],
  { isListed, sizeOf = bytesOf, maxBytes = MAX_LIST_BYTES }: ListOptions = {},
): Promise<readonly JobRecord[]> {
  const records: JobRecord[] = [];
  let large: ReadonlyMap<Row, JobRecord | undefined> = new Map();
  let bytes = 0;
  for (const [index, row] of rows.entries()) {
    if (row.spec === null && !large.has(row)) {
      if (large.size > 0 && database.listing.isBlocking) await yieldToIo();
      const next = firstLarge(rows.slice(index), Math.min(READ_BYTES, maxBytes - bytes));
      large = await readLarge(database, next, isListed);
    }
    const record = row.spec === null ? large.get(row) : jobOf(row);
    if (record === undefined) continue;
    records.push(record);
    bytes += sizeOf(record);
    if (bytes >= maxBytes) break;
  }
  return records;
}

/** The rows of large Jobs, up to the row at which the size of all rows reaches `maxBytes`. */
function firstLarge(rows: readonly Row[], maxBytes: number): readonly Row[] {
  const found: Row[] = [];
  let bytes = 0;
  for (const row of rows) {
    if (row.spec === null) found.push(row);
    bytes += row.bytes as number;
    if (bytes >= maxBytes) break;
  }
  return found;
}

async function readLarge(
  database: SqlDatabase,
  rows: readonly Row[],
  isListed: ListOptions["isListed"],
): Promise<ReadonlyMap<Row, JobRecord | undefined>> {
  const text = `select ${JOB_COLUMNS} from ${byKeys(database)}`;
  const found = byKeyText((await database.exec(text, [keyRows(rows.map(jobOf))])).map(jobOf));
  const complete = (listed: JobRecord): JobRecord | undefined => {
    const current = found.get(keyText(listed));
    if (current?.createdAt !== listed.createdAt) return undefined;
    if (current.version !== listed.version) return isListed?.(current) ? current : undefined;
    // Take only the contents from the new read. A lease can be renewed without a new version, and
    // the list selected the Job by the lease that it had then.
    const { spec, facts, history, result } = current;
    return { ...listed, spec, facts, history, result };
  };
  return new Map(rows.map((row) => [row, complete(jobOf(row))]));
}
