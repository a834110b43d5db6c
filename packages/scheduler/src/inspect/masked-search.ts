// A store searches the stored text, which has the hidden values too. If the Jobs that match only by
// such a value counted towards a page, its cursor would confirm a guess. So they are skipped.

import type { JobRecord } from "../model/records.ts";
import type { Redactor } from "../runtime/context.ts";
import {
  isCutBySize,
  isUnsearched,
  type JobScan,
  type ManageStore,
  type ScannedJobs,
} from "../stores/listing.ts";

/** The minimum size of each further scan, so that a small page does not need many scans. */
const MIN_PART = 500;

/** What `manage.scan` would return if the hidden values were not stored. Each Job is prepared. */
export async function scanMasked(
  manage: ManageStore,
  redactor: Redactor,
  query: JobScan,
): Promise<ScannedJobs> {
  const { hint, uniqueKey: _, ...unsearched } = query;
  const { limit } = query;
  const hasHint = ({ id, spec, history = "" }: JobRecord): boolean =>
    (id + spec + history).toLowerCase().includes(hint ?? "");
  const isHiddenMatch = (job: JobRecord): boolean =>
    hint !== undefined && !isUnsearched(job, query) && hasHint(job) && !hasHint(redactor.job(job));
  const records: JobRecord[] = [];
  for (let part = query; ;) {
    const found = await manage.scan(part);
    await redactor.prepare(found.records, "errors");
    const shown = found.records.filter((job) => !isHiddenMatch(job));
    records.push(...shown.slice(0, limit - records.length));
    if (records.length === limit || isCutBySize(records)) return { records, next: records.at(-1) };
    const hasMore = found.records.length === part.limit || isCutBySize(found.records);
    if (!hasMore) return { records, next: found.next };
    // The search must end where the first scan would have.
    const end = part === query ? (await manage.tally(unsearched)).next : part.end;
    part = { ...query, after: found.next, end, limit: Math.max(limit, MIN_PART) };
  }
}
