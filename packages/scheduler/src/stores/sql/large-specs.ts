// With `maxInputBytes`, a page of Jobs could fill the heap. So a statement that lists Jobs leaves
// out each spec above the default limit, and those are then read one by one, up to a bound.

import { DEFAULT_INPUT_BYTES } from "../../model/input.ts";
import type { JobKey, JobRecord } from "../../model/records.ts";
import type { Row } from "../database.ts";
import type { InternalStore } from "../internal.ts";
import { largeBytesOf, MAX_LARGE_BYTES } from "../listing.ts";
import { select } from "./builder.ts";
import type { SqlDatabase } from "./dialect.ts";
import { JOB_COLUMNS, JOB_KEY, jobOf, keyRows } from "./job-rows.ts";

/** A condition on a Job's spec. `octet_length` measures it without reading it. */
export const isLarge = (spec = "j.spec"): string =>
  `octet_length(${spec}) > ${DEFAULT_INPUT_BYTES}`;

/** The select list that `readListed` reads, for the table alias `j`. */
export const LISTED_COLUMNS = /* @__PURE__ */ JOB_COLUMNS.replace(
  "j.spec",
  `case when ${/* @__PURE__ */ isLarge()} then null else j.spec end as spec`,
);

/** The select list for `JobFilter.omitsAttempts`. */
export const COLUMNS_WITHOUT_ATTEMPTS = `
  j.namespace, j.id, j.version, j.work, j.status, j.run, j.schedule_uid, j.created_at,
  case when ${/* @__PURE__ */ isLarge()} then '{}' else j.spec end as spec`;

export function largeSizesReader({ run, table, rows }: SqlDatabase): InternalStore["largeSizes"] {
  const text = `select j.namespace, j.id, octet_length(j.spec) as bytes from ${rows(JOB_KEY)} i
    join ${table("jobs")} j on j.namespace = i."namespace" and j.id = i."id"
    where ${isLarge()}`;
  return (keys) => select<JobKey & { bytes: number }>(run, text, [keyRows(keys)]);
}

/** The Jobs of the rows, up to the one that reaches `MAX_LARGE_BYTES`, without deleted ones. */
export async function readListed(
  { run, table }: SqlDatabase,
  rows: readonly Row[],
): Promise<readonly JobRecord[]> {
  // The spec may be newer than its row. A write then fails on the row's old version.
  const readSpec = `select spec from ${table("jobs")}
    where namespace = $1 and id = $2 and created_at + 0 = $3`;
  const records: JobRecord[] = [];
  let bytes = 0;
  for (const row of rows) {
    if (row.spec !== null) {
      records.push(jobOf(row));
      continue;
    }
    const [found] = await run(readSpec, [row.namespace, row.id, row.created_at]);
    if (found === undefined) continue;
    const record = jobOf({ ...row, ...found });
    records.push(record);
    bytes += largeBytesOf(record);
    if (bytes >= MAX_LARGE_BYTES) break;
  }
  return records;
}
