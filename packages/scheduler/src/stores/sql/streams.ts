import type { JobRecord } from "../../model/records.ts";
import { batchNameOf } from "../../model/stream.ts";
import type { JobDataEntry } from "../job-data.ts";
import type { StreamStore } from "../streams.ts";
import { INDEX_ORDER, select } from "./base/builder.ts";
import type { SqlDatabase } from "./base/dialect.ts";
import { waitWriteMethods } from "./journal-writes.ts";

const PAGE_BATCHES = 50;

/** The streams of Jobs on a SQL database. */
export function sqlStreams(database: SqlDatabase): StreamStore {
  const batches = `select kind, name, value, at from ${database.table("job_data")}
    where namespace = $1 and id = $2 and created_at = $3 and kind = 'stream'`;
  const read = (rest: string, { namespace, id, createdAt }: JobRecord, value: unknown) =>
    select<JobDataEntry>(database.exec, `${batches} ${rest} ${INDEX_ORDER}`, [
      namespace,
      id,
      createdAt,
      value,
    ]);
  return {
    append: waitWriteMethods(database).writeEntries,
    after: (job, number) =>
      read(`and name > $4 order by name limit ${PAGE_BATCHES}`, job, batchNameOf(number)),
    newest: (job, count) => read("order by name desc limit $4", job, count),
  };
}
