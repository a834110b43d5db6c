import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { type ChildrenFacts, decideChildren } from "@mesh/jobs/internal";
import { jobEvent } from "../model/events.ts";
import { factsOf } from "../model/job-state.ts";
import { isBlocked, isReserved } from "../model/phase.ts";
import {
  byKeyText,
  type JobKey,
  type JobRecord,
  type JobWrite,
  keyText,
} from "../model/records.ts";
import { callPrefixOf, NO_CALL, waitsOf, wakeUp } from "../model/waits.ts";
import type { Runtime } from "../runtime/context.ts";
import { loadableBatches, unlockedOf } from "../stores/batches.ts";
import type { InternalStore } from "../stores/store.ts";
import type { Notice } from "../stores/waits.ts";
import { decideBlocked } from "./blocked-jobs.ts";
import { readJobs } from "./maintenance.ts";
import { loadUnreserved, sendEvents } from "./transitions.ts";
import { followUnread } from "./unread-messages.ts";

// A notice is a stored request to check a Job, for example after a message or the end of a child. A
// pass reads the notices, then the Jobs' current state, and deletes the notices last. So it is safe
// to repeat, and any change that it misses has added a new notice.

const PAGE = 500;

/**
 * Wakes Jobs whose wait is over, cancels orphaned children, and reports unread messages.
 * True if it should run again.
 */
export async function followNotices(runtime: Runtime): Promise<boolean> {
  const notices = await runtime.store.waits.notices(PAGE);
  if (notices.length === 0) return false;
  let hasMore = notices.length === PAGE;
  for (const batch of await loadableBatches(runtime.store, notices)) {
    if (await followBatch(runtime, batch)) hasMore = true;
  }
  return hasMore;
}

async function followBatch(runtime: Runtime, notices: readonly Notice[]): Promise<boolean> {
  const { store } = runtime;
  const loaded = await store.mailbox.loadJobs([...byKeyText(notices).values()]);
  const jobs = byKeyText(loaded.map(({ record }) => record));
  const now = store.now();
  const wakeUps: JobWrite[] = [];
  for (const job of jobs.values()) {
    if (await isWaitOver(store, job, now)) wakeUps.push(wakeUp(job, now));
  }
  /** The keys of the Jobs that must be checked again, so their notices are not deleted. */
  const open = new Set(wakeUps.map(({ before }) => keyText(before)));
  if (open.size > 0) for (const key of await store.saveJobs(wakeUps)) open.delete(keyText(key));
  for (const key of await followUnread(runtime, loaded)) open.add(key);
  let hasMore = wakeUps.length > 0;
  const reserved: Orphans[] = [];
  for (const [key, parent] of byKeyText(notices.filter(({ cause }) => cause === "ended"))) {
    const orphans = await listOrphans(store, parent, sparedPrefix(jobs.get(key)));
    if (orphans.areReserved) reserved.push(orphans);
    const progress = orphans.areReserved ? "more" : await cancelOrphans(runtime, orphans);
    if (progress !== "done") open.add(key);
    hasMore ||= progress === "more";
  }
  const failures = byKeyText(notices.filter(({ cause }) => cause === "dependency"));
  const dependents = [...failures.keys()].flatMap((key) => jobs.get(key) ?? []);
  for (const key of await decideBlocked(runtime, dependents)) open.add(key);
  // Emit `job.blocked` only for the notices (requests to check a Job) that this call has deleted,
  // so that two processes never report the same failed dependency.
  for (const notice of await store.waits.dismiss(
    notices.filter((one) => !open.has(keyText(one))),
  )) {
    const job = jobs.get(keyText(notice));
    if (job && notice.afterId) reportBlocked(runtime, job, notice.afterId);
  }
  if (reserved.length > 0) await cancelReserved(runtime, reserved);
  return hasMore || dependents.length > 0;
}

function reportBlocked({ store, emit }: Runtime, job: JobRecord, afterId: string): void {
  const { uid, after, onDependencyFailure = "Wait" } = factsOf(job);
  if (!after || !isBlocked(job) || onDependencyFailure !== "Wait") return;
  const reason = `its dependency ${afterId} failed`;
  const message = `${job.id} is blocked, because ${reason}: retry ${afterId}, or cancel ${job.id}`;
  const event = jobEvent("job.blocked", job, { at: store.now(), message });
  emit({ ...event, reason, ...(uid && { uid }) });
}

/**
 * Whether any message or group of children that the Job waits for is ready. One is enough, because
 * the handler may have work to do before its next wait.
 */
export async function isWaitOver(
  store: InternalStore,
  job: JobRecord,
  now: number,
): Promise<boolean> {
  const { waits } = store;
  const all = waitsOf(job, now);
  for (const name of new Set(all.flatMap((wait) => (wait.kind === "message" ? wait.name : [])))) {
    if (await waits.oldestUnread(job, name)) return true;
  }
  const calls = all.filter((wait) => wait.kind === "children");
  if (calls.length === 0) return false;
  const facts = await waits.progress(
    job,
    calls.map(({ call }) => call),
  );
  return calls.some(
    ({ call, onFailure }) => decideChildren(facts.get(call) as ChildrenFacts, onFailure) !== "wait",
  );
}

/** A page of the unfinished children of a Job that has ended. */
interface Orphans {
  readonly parent: JobKey;
  /** The result of `sparedPrefix` when the page was read. */
  readonly spared: string;
  readonly unfinished: readonly JobRecord[];
  /** Only reserved children are left. A worker may run them while they are stored as pending. */
  readonly areReserved: boolean;
}

/** Lists reserved children last, so that a worker cannot reserve more while they are awaited. */
async function listOrphans(store: InternalStore, parent: JobKey, spared: string): Promise<Orphans> {
  const page = await store.waits.unfinished(parent, spared, PAGE);
  const now = store.now();
  const hasReserved = page.some((child) => isReserved(child, now));
  const free = hasReserved ? await store.waits.unfinished(parent, spared, PAGE, now) : page;
  const areReserved = hasReserved && free.length === 0;
  return { parent, spared, unfinished: areReserved ? page : free, areReserved };
}

/**
 * Waits for the reservations of these children to end. Then cancels those that have started, or
 * whose worker has not responded in time. Any that were released are left to the next pass.
 */
async function cancelReserved(runtime: Runtime, pages: readonly Orphans[]): Promise<void> {
  const keys = pages.flatMap(({ unfinished }) => unfinished);
  const current = byKeyText(await loadUnreserved(runtime.store, keys));
  for (const page of pages) {
    const unfinished = page.unfinished.flatMap((child) => {
      const record = current.get(keyText(child));
      return record?.version === child.version ? record : [];
    });
    await cancelOrphans(runtime, { ...page, unfinished });
  }
}

async function cancelOrphans(
  runtime: Runtime,
  { parent, spared, unfinished }: Orphans,
): Promise<"more" | "locked" | "done"> {
  const { store } = runtime;
  if (unfinished.length === 0) return "done";
  const children = await unlockedOf(store, unfinished);
  if (children.length === 0) return "locked";
  // Read the parent again: a manual retry may have reopened it and these children meanwhile.
  if (sparedPrefix((await store.loadJobs([parent]))[0]) !== spared) return "more";
  const message = `its parent ${parent.id} has ended`;
  const event = { type: "cancelRequested", at: store.now(), message } as const;
  const read = await readJobs(runtime, children, (job) => ({ ...job, version: job.version + 1 }));
  const events = read.map((child) => ({ ...child, event }));
  await sendEvents(runtime, events, { skipsConflicts: true });
  return events.length > 0 ? "more" : "done";
}

/**
 * The id prefix of the `children` calls whose Jobs must not be cancelled. It matches no call unless
 * the parent is active again, after a manual retry or as a new Job with the same id.
 */
const sparedPrefix = (job: JobRecord | undefined): string =>
  job === undefined || isTerminalJob(job.status as JobStatus) ? NO_CALL : callPrefixOf(job);
