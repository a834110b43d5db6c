// With `maxInputBytes`, a page of Jobs could fill the heap. So a statement that lists Jobs leaves
// out each spec above the default limit, and those are then read one by one, up to a bound.

import { DEFAULT_INPUT_BYTES } from "../../model/input.ts";
import type { JobRecord } from "../../model/records.ts";
import type { Row } from "../database.ts";
import { largeBytesOf, MAX_LARGE_BYTES } from "../listing.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { JOB_COLUMNS, jobOf } from "./job-rows.ts";

/** A condition on a Job's spec. */
export const isLarge = ({ bytesOf }: Pick<SqlDialect, "bytesOf">, spec = "j.spec"): string =>
  `${bytesOf(spec)} > ${DEFAULT_INPUT_BYTES}`;

/** The select list that `readListed` reads, for the table alias `j`. */
export const listedColumns = (dialect: Pick<SqlDialect, "bytesOf">): string =>
  JOB_COLUMNS.replace("j.spec", `case when ${isLarge(dialect)} then null else j.spec end as spec`);

/** The select list for `JobFilter.omitsAttempts`. */
export const columnsWithoutAttempts = (dialect: SqlDialect): string => `
  j.namespace, j.id, j.version, j.work, j.status, j.run, j.schedule_uid, j.created_at,
  case when ${isLarge(dialect)} then '{}' else j.spec end as spec`;

/** The Jobs of the rows, up to the one that reaches `MAX_LARGE_BYTES`, without deleted ones. */
export async function readListed(
  { run, table }: SqlDatabase,
  rows: readonly Row[],
): Promise<readonly JobRecord[]> {
  // If a spec has been replaced since, the old version makes any write to that Job fail.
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
