import type { JobStatus } from "@mesh/jobs";
import { typeError } from "../errors.ts";
import { type JobDetails, jobDetails } from "../queries/why.ts";
import type { ManageStore } from "../stores/manage.ts";
import type { JobRecord } from "../stores/records.ts";
import type { Store } from "../stores/store.ts";
import { formatCursor, type JobsFilter, parseCursor, selectionOf } from "./filter.ts";

/** The argument of `jobs`. */
export interface JobsQuery extends JobsFilter {
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
  /** From 1 to 1000; 100 by default. */
  readonly limit?: number | undefined;
}

/** A page of Jobs, the newest first. */
export interface JobsPage {
  readonly items: readonly JobDetails[];
  /** Absent on the last page. */
  readonly cursor?: string;
  /** The search reached its bound before the page was full. Continue with `cursor`. */
  readonly isPartial?: true;
}

/** The number of stored Jobs by handler name and status. Handlers without Jobs are absent. */
export type JobCounts = Readonly<Record<string, Readonly<Record<JobStatus, number>>>>;

/** How many more Jobs a page reads if the store's first candidates do not fill it. */
const EXTRA_CANDIDATES = 3_000;

export async function listJobs(store: Store, query: JobsQuery): Promise<JobsPage> {
  const { cursor, limit = 100 } = query;
  const { scan, matches } = selectionOf(query, store.now());
  const found: JobRecord[] = [];
  let after = cursor === undefined ? undefined : parseCursor(cursor);
  for (const size of [limit + 1, EXTRA_CANDIDATES]) {
    const page = await requireManage(store).scan({ ...scan, order: "desc", after, limit: size });
    found.push(...page.records.filter(matches));
    after = found.length > limit ? found[limit - 1] : page.next;
    if (found.length > limit || page.records.length < size) break;
  }
  const items = found.slice(0, limit).map(listedJob);
  if (after === undefined) return { items };
  return { items, cursor: formatCursor(after), ...(items.length < limit && { isPartial: true }) };
}

export async function countJobs(store: Store, namespace: string | undefined): Promise<JobCounts> {
  const none = { pending: 0, running: 0, succeeded: 0, failed: 0, cancelled: 0 };
  const counts = new Map<string, JobCounts[string]>();
  for (const { work, status, count } of await requireManage(store).count(namespace)) {
    counts.set(work, { ...(counts.get(work) ?? none), [status]: count });
  }
  return Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function requireManage({ manage }: Store): ManageStore {
  if (manage !== undefined) return manage;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store cannot list or count Jobs: ${fix}`);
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
