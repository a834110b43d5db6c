import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import type { JobRow } from "@mesh/views";
import { typeError } from "../errors/errors.ts";
import { sumOf } from "../model/collections.ts";
import { flowColumns } from "../model/flow-keys.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { parseStoredValue } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import { mapPaced } from "../runtime/pacing.ts";
import {
  isCutBySize,
  isInScan,
  type JobFilter,
  type JobPosition,
  type JobScan,
  MAX_LIST_BYTES,
  type ManageStore,
  oversizeOf,
  type ScannedJobs,
} from "../stores/listing.ts";
import type { InternalStore } from "../stores/store.ts";
import { namespaceOf } from "../validation/input.ts";
import type { JobsFilter, PageStart, ResolvedFilter, Selection } from "./filter.ts";
import { formatPageStart, parseCursor, parsePageStart, selectionOf } from "./filter.ts";
import { jobRow, type Naming, readNodeHoldups } from "./job-page.ts";
import { scanMasked } from "./masked-search.ts";
import { resolveFilter } from "./queue-names.ts";
import { type JobDetails, type JobReports, jobDetails } from "./views.ts";

/** The argument of `jobs`. */
export interface JobsQuery extends JobsFilter {
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
  /** From 1 to 1000; 100 by default. */
  readonly limit?: number | undefined;
  /**
   * Which Jobs come first, by creation time; `newest` by default. With `unique`, `newest` begins
   * with the unfinished Jobs. Pass the same order with each `cursor`.
   */
  readonly order?: "newest" | "oldest" | undefined;
  /** How many matching Jobs to skip, from 0 to 10 000. It is refused together with `cursor`. */
  readonly offset?: number | undefined;
  /** Adds the latest `progress` of each Job that has reported any, with one more statement. */
  readonly includeProgress?: boolean | undefined;
}

/** A page of Jobs. */
export interface JobsPage {
  readonly items: readonly (JobDetails & Pick<JobReports, "progress">)[];
  /** Absent on the last page. */
  readonly cursor?: string;
  /** Large inputs or the bound of an HTTP request ended the page early. Continue with `cursor`. */
  readonly isPartial?: true;
}

/** The number of stored Jobs by handler name and status. Handlers without Jobs are absent. */
export type JobCounts = Readonly<Record<string, Readonly<Record<JobStatus, number>>>>;

/** How much more is read if the store's first candidates do not fill the page. */
const EXTRA_CANDIDATES = 3_000;
const MAX_BYTES = 8_000_000;
const SCAN_SIZE = 750;
/** The most Jobs that one read skips for an offset. */
const SKIP_SIZE = 1_000;

export const NO_JOBS: JobCounts[string] = {
  pending: 0,
  running: 0,
  succeeded: 0,
  failed: 0,
  cancelled: 0,
};

export async function listJobs(runtime: Runtime, query: JobsQuery): Promise<JobsPage> {
  const { limit = 100, includeProgress } = query;
  const { records, next, skip = 0 } = await findPage(runtime, { ...query, limit });
  const progress = includeProgress ? await runtime.store.jobData.progress(records) : undefined;
  await runtime.redactor?.prepare(records, "results");
  const items: JobsPage["items"][number][] = [];
  // Each record is released once it is parsed, so that the page is not in memory twice.
  for (let record = records.shift(); record !== undefined; record = records.shift()) {
    const job = listedJob(runtime.redactor ? await runtime.redactor.whole(record) : record);
    const stored = progress?.get(keyText(record));
    items.push(stored === undefined ? job : { ...job, progress: parseStoredValue(stored) });
  }
  if (next === undefined && skip === 0) return { items };
  const cursor = formatPageStart({ after: next, skip });
  return { items, cursor, ...(items.length < limit && { isPartial: true }) };
}

/** The next page begins `skip` Jobs after `next`. */
type FoundPage = FoundJobs & { readonly skip?: number };

async function findPage(
  runtime: Runtime,
  { cursor, order, offset, ...given }: JobsQuery & { readonly limit: number },
): Promise<FoundPage> {
  if (cursor !== undefined && offset !== undefined) {
    const fix = "remove offset, because the cursor already continues after it";
    throw typeError("invalidArgument", `offset and cursor cannot be combined: ${fix}`);
  }
  const filter = await resolveFilter(runtime, given);
  const start =
    cursor === undefined ? { after: undefined, skip: offset ?? 0 } : parsePageStart(cursor);
  return findFrom(runtime, filter, { ...start, order: order === "oldest" ? "asc" : "desc" });
}

/**
 * Up to `limit` matching Jobs from a start. It repeats bounded reads until the page is full, so
 * that a rare match is not reported as none.
 */
async function findFrom(
  runtime: Runtime,
  filter: FindQuery,
  { order, ...start }: PageStart & Pick<JobScan, "order">,
): Promise<FoundPage> {
  const { limit, unique, status } = filter;
  const all = selectionOf(runtime, filter);
  const isUnfinished = status === "pending" || status === "running";
  const hasHolders = unique !== undefined && (order === "desc" || isUnfinished);
  const holders = hasHolders && !start.after ? await findHolders(runtime, filter, all) : [];
  const end = start.skip + limit;
  const records = (order === "asc" ? holders.toReversed() : holders).slice(start.skip, end);
  if (holders.length > end) return { records, skip: end };
  if (hasHolders && isUnfinished) return { records };

  const keyed = unique === undefined ? all : withKey(all, filter);
  const selection = hasHolders ? finishedOf(keyed) : keyed;
  let { after } = start;
  let skip = Math.max(0, start.skip - holders.length);
  const { maxPageReads = Infinity } = runtime;
  for (let reads = 0; reads < maxPageReads; reads += 1) {
    // Skipped Jobs are read as a bulk call reads them, so that large ones never fill the heap.
    const isBulk = skip > 0;
    const size = isBulk ? Math.min(skip, SKIP_SIZE) : limit - records.length;
    const options = { order, after, isBulk };
    const found = await scanJobs(runtime, { ...filter, limit: size }, selection, options);
    if (isBulk) skip -= found.records.length;
    else records.push(...found.records);
    after = found.next;
    if (after === undefined) return { records };
    if (records.length === limit || sumOf(records, oversizeOf) >= MAX_LIST_BYTES) break;
  }
  return { records, next: after, skip };
}

type FindQuery = ResolvedFilter & { readonly cursor?: string | undefined; readonly limit: number };

interface FindOptions
  extends Partial<Pick<JobScan, "order" | "after" | "createdUntil" | "isBulk">> {
  /** How many Jobs may be read, whether they match or not. */
  readonly maxJobs?: number;
}

interface FoundJobs extends ScannedJobs {
  readonly records: JobRecord[];
}

/**
 * Matching Jobs, unredacted, from a bounded read. A `limit` of `Infinity` returns all it finds.
 * With that or `isBulk`, the result is bounded by all its bytes, and otherwise by `oversizeOf`.
 */
export async function findJobs(
  runtime: Runtime,
  query: FindQuery,
  options: FindOptions = {},
): Promise<FoundJobs> {
  const { cursor, limit, unique, status } = query;
  const selection = selectionOf(runtime, query);
  if (unique === undefined) return scanJobs(runtime, query, selection, options);
  // An index finds the unfinished Jobs of a key, however old they are, so they come first.
  const isFirstPage = (cursor ?? options.after) === undefined;
  const holders = isFirstPage ? await findHolders(runtime, query, selection) : [];
  if (status === "pending" || status === "running") return { records: [...holders] };
  const rest = { ...query, limit: Math.max(0, limit - holders.length) };
  const { records, next } = await scanJobs(
    runtime,
    rest,
    finishedOf(withKey(selection, query)),
    options,
  );
  return { records: [...holders, ...records], next };
}

/** The same selection, for which the store skips the Jobs that lack the filter's unique key. */
const withKey = ({ scan, select }: Selection, filter: JobsFilter): Selection => ({
  scan: { ...scan, uniqueKey: uniqueKeyOf(filter) },
  select,
});

const finishedOf = ({ scan, select }: Selection): Selection => ({
  scan,
  select: (jobs) => select(jobs.filter((job) => isTerminalJob(job.status as JobStatus))),
});

const uniqueKeyOf = (filter: JobsFilter): string =>
  flowColumns(namespaceOf(filter), {}, filter)?.uniqueKey ?? "";

/** The selected Jobs that hold the filter's unique key: at most one for each handler. */
async function findHolders(
  { store, redactor }: Runtime,
  filter: JobsFilter,
  { scan, select }: Selection,
): Promise<readonly JobRecord[]> {
  const namespace = namespaceOf(filter);
  const uniqueKey = uniqueKeyOf(filter);
  const works = filter.work ? [filter.work] : Object.keys(await countJobs(store, namespace));
  const keys = works.map((work) => ({ work, uniqueKey }));
  if (keys.length === 0) return [];
  const found = await store.flow.findByKey(keys);
  await redactor?.prepare(found, "errors");
  const holders = await select(found.filter((job) => isInScan(job, scan)));
  return holders.toSorted((a, b) => b.createdAt - a.createdAt);
}

/** A position from which a scan in descending order reads every Job. */
const BEFORE_NEWEST: JobPosition = { createdAt: Date.UTC(9999, 0), namespace: "z", id: "z" };

async function scanJobs(
  runtime: Runtime,
  { cursor, limit, search, error }: FindQuery,
  { scan, select }: Selection,
  { maxJobs, ...bounds }: FindOptions,
): Promise<FoundJobs> {
  const found: JobRecord[] = [];
  let after = cursor === undefined ? bounds.after : parseCursor(cursor);
  let size = Math.min(Number.isFinite(limit) ? limit + 1 : 100, maxJobs ?? Infinity);
  let jobsLeft = maxJobs ?? size + EXTRA_CANDIDATES;
  let bytesLeft = MAX_BYTES;
  const isPage = Number.isFinite(limit) && !bounds.isBulk;
  const { store, redactor } = runtime;
  const read = async (part: JobScan): Promise<ScannedJobs> => {
    if (redactor && search !== undefined) return scanMasked(store.manage, redactor, part);
    const scanned = await store.manage.scan(part);
    // A bulk change shows nothing of its Jobs.
    if (!bounds.isBulk || error !== undefined) await redactor?.prepare(scanned.records, "errors");
    return scanned;
  };
  while (size > 0) {
    const query = { ...scan, order: "desc", ...bounds, after, limit: size } as const;
    let [count, bytes] = [0, 0];
    for await (const { records, next } of scanInParts(read, query)) {
      found.push(...(await select(records)));
      count += records.length;
      bytes += sumOf(records, lengthOf);
      after = found.length > limit ? (found[limit - 1] ?? BEFORE_NEWEST) : next;
      if (found.length > limit || !isPage) break;
    }
    if (found.length > limit || count < size) break;
    jobsLeft -= size;
    bytesLeft -= bytes;
    // Each scan with a hint may read many more Jobs than it returns.
    const maxSize = scan.hint === undefined ? SCAN_SIZE : Infinity;
    size = Math.min(maxSize, jobsLeft, Math.floor((bytesLeft * size) / bytes));
  }
  return { records: found.slice(0, limit), next: after };
}

/** Continues a scan that the store has cut by size, until its `oversizeOf` reaches that bound. */
async function* scanInParts(
  scan: ManageStore["scan"],
  query: JobScan,
): AsyncGenerator<ScannedJobs> {
  let { after, limit } = query;
  let left = limit;
  let oversize = 0;
  for (;;) {
    const { records, next } = await scan({ ...query, after, limit });
    const end = records.findIndex((record) => {
      oversize += oversizeOf(record);
      return oversize >= MAX_LIST_BYTES;
    });
    // The store has already bounded the first part, so only later parts are cut.
    const isTooLong = end >= 0 && left < query.limit;
    yield isTooLong
      ? { records: records.slice(0, end + 1), next: records[end] }
      : { records, next };
    left -= records.length;
    const mayHaveMore = next !== undefined && (records.length === limit || isCutBySize(records));
    if (end >= 0 || left <= 0 || !mayHaveMore) return;
    after = next;
    // A search also reads the Jobs that the store then leaves out for their size.
    limit = Math.min(left, records.length);
  }
}

const lengthOf = ({ spec, history = "", result = "" }: JobRecord): number =>
  spec.length + history.length + result.length;

export function sumCounts(all: readonly JobCounts[string][]): JobCounts[string] {
  const sum = { ...NO_JOBS };
  for (const status of Object.keys(sum) as JobStatus[])
    sum[status] = sumOf(all, (one) => one[status]);
  return sum;
}

export async function countJobs(
  store: InternalStore,
  namespace: string | undefined,
): Promise<JobCounts> {
  const counts = new Map<string, JobCounts[string]>();
  for (const { work, status, count } of await store.manage.count(namespace)) {
    counts.set(work, { ...(counts.get(work) ?? NO_JOBS), [status]: count });
  }
  return Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** What runs now, and after it the newest Jobs; or only Jobs that failed, the newest first. */
export async function jobRows(
  { store }: Runtime,
  naming: Naming,
  filter: JobFilter,
): Promise<readonly JobRow[]> {
  const [active, newest] = await Promise.all([
    filter.only === undefined ? store.listJobs({ ...filter, only: "active" }) : [],
    store.listJobs(filter),
  ]);
  const all = [...byKeyText([...active, ...newest]).values()];
  const nodeHoldupOf = await readNodeHoldups(naming, all, store.now());
  return mapPaced(all, (job) => ({ ...jobRow(job, naming, store.now()), ...nodeHoldupOf(job) }));
}

/** A Job that a newer release wrote must not hide the rest of its page. */
function listedJob(record: JobRecord): JobDetails {
  try {
    return jobDetails(record);
  } catch (error) {
    const { namespace, id, work } = record;
    const status = record.status as JobStatus;
    const { message } = error as Error;
    return {
      namespace,
      id,
      work,
      status,
      attempts: 0,
      createdAt: new Date(record.createdAt),
      message,
    };
  }
}
