import type { Instant } from "@mesh/input";
import { isWaitOver } from "../jobs/notices.ts";
import { flowOf } from "../model/job-state.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { waitsOf, wakeUp } from "../model/waits.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import { unreadMessages } from "../stores/custom/wait-reads.ts";
import type { Scope } from "../stores/flow.ts";
import { loadableBatches } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";

// Only a worker makes a Job due when its message has arrived or its children have ended. While no
// worker runs, the views find those Jobs through the store's notices, and show them as due.

/** The most notices that one view examines. */
const MAX_NOTICES = 1_000;

export interface WokenJob extends Scope {
  /** When the awaited message was sent. Undefined if the Job waited for children. */
  readonly since: Instant | undefined;
}

/** The Jobs whose wait is over, but which are still stored as waiting, by `keyText`. */
export async function findWoken(store: Store): Promise<ReadonlyMap<string, WokenJob>> {
  const { waits, flow } = partsOf(store);
  const woken = new Map<string, WokenJob>();
  const notices = await waits.notices(MAX_NOTICES);
  // A running worker follows the notices within moments.
  if (notices.length === 0 || (await flow.workers()).length > 0) return woken;
  for (const keys of await loadableBatches(store, [...byKeyText(notices).values()])) {
    for (const job of await store.loadJobs(keys)) {
      const since = await messageTimeOf(store, job);
      if (since === undefined && !(await isWaitOver(store, job, store.now()))) continue;
      woken.set(keyText(job), { work: job.work, groupKey: flowOf(job).groupKey, since });
    }
  }
  return woken;
}

/** The Jobs as a worker would store them now: those whose wait is over are due. */
export async function asWoken(
  store: Store,
  jobs: readonly JobRecord[],
): Promise<readonly JobRecord[]> {
  const now = store.now();
  const isWaiting = (job: JobRecord): boolean => waitsOf(job, now).length > 0;
  if (!jobs.some(isWaiting)) return jobs;
  const woken = await findWoken(store);
  return jobs.map((job) =>
    woken.has(keyText(job)) && isWaiting(job) ? (wakeUp(job, now).next as JobRecord) : job,
  );
}

async function messageTimeOf(store: Store, job: JobRecord): Promise<Instant | undefined> {
  const names = waitsOf(job, store.now()).flatMap((wait) =>
    wait.kind === "message" ? wait.name : [],
  );
  if (names.length === 0) return undefined;
  const unread = await unreadMessages(store, job);
  // A caller's own store does not say when a message was sent.
  return unread.find(({ name, sentAt }) => names.includes(name) && Number.isFinite(sentAt))?.sentAt;
}
