import type { Instant } from "@mesh/input";
import { isWaitOver } from "../jobs/notices.ts";
import { earliest } from "../model/collections.ts";
import { flowOf, storedState } from "../model/job-state.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { endsWait, waitsOf, wakeUp } from "../model/waits.ts";
import { loadableBatches } from "../stores/batches.ts";
import type { WorkGroup } from "../stores/flow.ts";
import type { InternalStore } from "../stores/store.ts";
import type { NoticedJob } from "../stores/waits.ts";

// Only a worker makes a Job due when its message has arrived or its children have ended. While no
// worker runs, the views find those Jobs through the store's notices, and show them as due.

/** The most Jobs with a notice that one view examines. */
const MAX_EXAMINED = 1_000;

export interface WokenJob extends WorkGroup {
  /** When the wait ended, if that is known. */
  readonly since: Instant | undefined;
}

/**
 * The Jobs whose wait is over, but which are still stored as waiting, by `keyText`. With `among`,
 * only the Jobs with those keys are examined.
 */
export async function findWoken(
  store: InternalStore,
  among?: ReadonlySet<string>,
): Promise<ReadonlyMap<string, WokenJob>> {
  const woken = new Map<string, WokenJob>();
  const all = await store.mailbox.noticed(MAX_EXAMINED);
  const noticed = byKeyText(all.filter((job) => among?.has(keyText(job)) ?? true));
  // A running worker follows the notices within moments.
  if (noticed.size === 0 || (await store.flow.workers()).length > 0) return woken;
  for (const keys of await loadableBatches(store, [...noticed.values()])) {
    for (const job of await store.loadJobs(keys)) {
      const end = await endOfWait(store, job, noticed.get(keyText(job))?.unread ?? []);
      if (end) woken.set(keyText(job), { work: job.work, groupKey: flowOf(job).groupKey, ...end });
    }
  }
  return woken;
}

/** The Jobs as a worker would store them now: those whose wait is over are due. */
export async function asWoken(
  store: InternalStore,
  jobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const now = store.now();
  const waiting = new Set(jobs.filter((job) => waitsOf(job, now).length > 0).map(keyText));
  if (waiting.size === 0) return jobs;
  const woken = await findWoken(store, waiting);
  return jobs.map((job) => (woken.has(keyText(job)) ? (wakeUp(job, now).next as JobRecord) : job));
}

/** Undefined while the Job still waits. A wait for messages costs no statement. */
async function endOfWait(
  store: InternalStore,
  job: JobRecord,
  unread: NoticedJob["unread"],
): Promise<Pick<WokenJob, "since"> | undefined> {
  const waits = waitsOf(job, store.now());
  const arrived = unread.filter((message) => waits.some((wait) => endsWait(message, wait)));
  if (arrived.length > 0) return { since: earliest(arrived.map(({ sentAt }) => sentAt)) };
  if (waits.every(({ kind }) => kind === "message")) return undefined;
  if (!(await isWaitOver(store, job, store.now()))) return undefined;
  // No index finds the child that ended last, so the newest child stands for it.
  const children = { namespace: job.namespace, parent: { id: job.id }, order: "desc" } as const;
  const [newest] = (await store.manage.scan({ ...children, limit: 1 })).records;
  return { since: newest && storedState(newest).job?.completedAt };
}
