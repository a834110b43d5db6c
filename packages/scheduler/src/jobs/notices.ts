import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { type ChildrenFacts, decideChildren } from "@mesh/jobs/internal";
import { sumOf } from "../model/collections.ts";
import { jobEvent } from "../model/events.ts";
import { factsOf } from "../model/job-state.ts";
import { isBlocked, isReserved } from "../model/phase.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { bytesOf } from "../model/sizes.ts";
import { awaitsMessage, callPrefixOf, NO_CALL, waitsOf, wakeUp } from "../model/waits.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import { unlockedOf } from "../stores/batches.ts";
import { MAX_LIST_BYTES } from "../stores/listing.ts";
import type { WriteStore } from "../stores/store.ts";
import type { ParentCall } from "../stores/waits.ts";
import type { Dependent, JobCheck, Notice, PendingWork } from "../stores/wakes.ts";
import { decideBlocked } from "./blocked-jobs.ts";
import { readJobs } from "./maintenance.ts";
import { loadUnreserved, sendEvents } from "./transitions.ts";
import { followUnread } from "./unread-messages.ts";

// A notice is a stored request to check a Job, for example after a message or the end of a child. A
// pass reads the notices with the Jobs' current state, and deletes the notices last. So it is safe
// to repeat, and any change that it misses has added a new notice.

const PAGE = 500;

type StoredCheck = JobCheck & { readonly record: JobRecord };

/**
 * Follows a page of notices: wakes Jobs whose wait is over, cancels orphaned children, and reports
 * unread messages. `left` is undefined if it has found none.
 */
export async function followNotices(
  runtime: WorkerRuntime,
): Promise<{ readonly hasChanged: boolean; readonly left?: PendingWork }> {
  const { store } = runtime;
  const checks = await store.wakes.checks(PAGE);
  if (checks.length === 0) return { hasChanged: false };
  const stored = checks.filter((check): check is StoredCheck => check.record !== undefined);
  const now = store.now();
  const wakeUps = (await findReady(store, stored, now)).map((job) => wakeUp(job, now));
  const withMail = stored.map((job) => ({ ...job, mayHaveUnread: job.unread.length > 0 }));
  /** The keys of the Jobs that must be checked again, so their notices are not deleted. */
  const open = new Set(await followUnread(runtime, withMail));
  const notices = checks.flatMap((check) => check.notices);
  const withCause = (wanted: Notice["cause"]): readonly JobCheck[] =>
    checks.filter((check) => check.notices.some(({ cause }) => cause === wanted));
  let hasChanged = wakeUps.length > 0;
  const reserved: Orphans[] = [];
  for (const parent of withCause("ended")) {
    const orphans = await listOrphans(store, parent, sparedPrefix(parent.record));
    if (orphans.areReserved) reserved.push(orphans);
    const progress = orphans.areReserved ? "more" : await cancelOrphans(runtime, orphans);
    if (progress !== "done") open.add(keyText(parent));
    hasChanged ||= progress === "more";
  }
  const dependents = await withEdges(store, withCause("dependency"));
  const { writes, edges, conflicts } = await decideBlocked(runtime, dependents);
  for (const key of conflicts) open.add(key);
  const { dismissed, left } = await store.wakes.commit({
    writes: [...wakeUps, ...writes],
    notices: notices.filter((notice) => !open.has(keyText(notice))),
    edges,
  });
  // Emit `job.blocked` only for the notices that this call has deleted, so that two processes never
  // report the same failed dependency.
  const jobs = byKeyText(stored);
  for (const notice of dismissed) {
    const job = notice.afterId && jobs.get(keyText(notice))?.record;
    if (job) reportBlocked(runtime, job, notice.afterId as string);
  }
  if (reserved.length > 0) await cancelReserved(runtime, reserved);
  // A page also ends early if its Jobs are large.
  const isFull =
    notices.length === PAGE || sumOf(stored, ({ record }) => bytesOf(record)) >= MAX_LIST_BYTES;
  hasChanged ||= dependents.length > 0 || (isFull && dismissed.length > 0);
  return { hasChanged, left };
}

async function withEdges(
  { jobData }: WriteStore,
  jobs: readonly JobCheck[],
): Promise<readonly Dependent[]> {
  const edges = Map.groupBy(jobs.length > 0 ? await jobData.dependencies(jobs) : [], keyText);
  return jobs.map((job) => ({ ...job, edges: edges.get(keyText(job)) ?? [] }));
}

function reportBlocked({ store, emit }: WorkerRuntime, job: JobRecord, afterId: string): void {
  const { uid, after, onDependencyFailure = "Wait" } = factsOf(job);
  if (!after || !isBlocked(job) || onDependencyFailure !== "Wait") return;
  const reason = `its dependency ${afterId} failed`;
  const message = `${job.id} is blocked, because ${reason}: retry ${afterId}, or cancel ${job.id}`;
  const event = jobEvent("job.blocked", job, { at: store.now(), message });
  emit({ ...event, reason, ...(uid && { uid }) });
}

/**
 * The Jobs for which any message or group of children that they wait for is ready. One is enough,
 * because the handler may have work to do before its next wait.
 */
async function findReady(
  { waits }: WriteStore,
  jobs: readonly Pick<StoredCheck, "record" | "unread" | "mayHaveUnfinishedChildren">[],
  now: number,
): Promise<readonly JobRecord[]> {
  const ready = new Set<JobRecord>();
  const undecided = jobs.flatMap(({ record, unread, mayHaveUnfinishedChildren }) => {
    const calls = waitsOf(record, now).filter((wait) => wait.kind === "children");
    if (awaitsMessage(record, unread, now) || (calls.length > 0 && !mayHaveUnfinishedChildren))
      ready.add(record);
    const { namespace, id } = record;
    return ready.has(record) ? [] : calls.map((wait) => ({ ...wait, namespace, id, record }));
  });
  const nameOf = (one: ParentCall): string => `${keyText(one)}\n${one.call}`;
  const progress = undecided.length > 0 ? await waits.progress(undecided.map(callOf)) : [];
  const facts = new Map(progress.map((one) => [nameOf(one), one]));
  for (const wait of undecided) {
    const decision = decideChildren(facts.get(nameOf(wait)) as ChildrenFacts, wait.onFailure);
    if (decision !== "wait") ready.add(wait.record);
  }
  return [...ready];
}

const callOf = ({ namespace, id, call }: ParentCall): ParentCall => ({ namespace, id, call });

/** Whether a waiting Job could be woken now. */
export async function isWaitOver(
  store: WriteStore,
  record: JobRecord,
  now: number,
): Promise<boolean> {
  const hasReceive = waitsOf(record, now).some(({ kind }) => kind === "message");
  const unread = hasReceive ? await store.mailbox.unread(record) : [];
  const job = { record, unread, mayHaveUnfinishedChildren: true };
  return (await findReady(store, [job], now)).length > 0;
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
async function listOrphans(store: WriteStore, parent: JobKey, spared: string): Promise<Orphans> {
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
async function cancelReserved(runtime: WorkerRuntime, pages: readonly Orphans[]): Promise<void> {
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
  runtime: WorkerRuntime,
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
