import type { Instant } from "@mesh/input";
import type { Runtime } from "../runtime/context.ts";
import type { JobRecord, JobWrite } from "../stores/records.ts";
import { replayJob } from "./record.ts";
import { sweepRetention } from "./retention.ts";
import { type Sending, sendEvents } from "./transitions.ts";
import { advanceJob, expiryOf, isOver, removal } from "./writes.ts";

const PROBLEM_MS = 60_000;

/** The states of Jobs. An unreadable one, as from a newer release, is postponed by `later`. */
export async function readJobs(
  { store, emit }: Runtime,
  records: readonly JobRecord[],
  later: (record: JobRecord, until: number) => JobRecord,
): Promise<readonly Pick<Sending, "record" | "state">[]> {
  const at = store.now();
  const unread: JobWrite[] = [];
  const read = records.flatMap((record) => {
    try {
      return [{ record, state: replayJob(record) }];
    } catch (error) {
      const { id: jobId, namespace, work } = record;
      const message = `${jobId} cannot be read: ${(error as Error).message}`;
      emit({ type: "job.problem", at, namespace, jobId, work, message });
      unread.push({ before: record, next: later(record, at + PROBLEM_MS) });
      return [];
    }
  });
  if (unread.length > 0) await store.saveJobs(unread);
  return read;
}

/** The record with another wake time. */
function laterRecord(record: JobRecord, wakeAt: number | undefined): JobRecord {
  return { ...record, version: record.version + 1, wakeAt };
}

/** Retention may have been raised since the Job finished. */
function expire(record: JobRecord, expiresAt: Instant, now: Instant): JobWrite {
  if (expiresAt <= now) return removal(record);
  return { before: record, next: laterRecord(record, expiresAt) };
}

/** Jobs per pass, so that other passes get a turn. */
const PAGE = 200;

/** Applies deadlines and deletes expired Jobs. Returns when to run again. */
export async function passTime(runtime: Runtime): Promise<number | undefined> {
  const { store } = runtime;
  const due = await store.wakingJobs(PAGE);
  const now = store.now();
  const sendings: Sending[] = [];
  const others: JobWrite[] = [];
  for (const { record, state } of await readJobs(runtime, due, laterRecord)) {
    const event = { type: "timeReached", at: now } as const;
    const { step } = advanceJob(record, state, event, runtime.retention);
    if (step.outcome === "advanced") sendings.push({ record, state, event });
    else if (isOver(state)) others.push(expire(record, expiryOf(state, runtime.retention), now));
    else others.push({ before: record, next: laterRecord(record, step.wake?.at) });
  }
  await sendEvents(runtime, sendings);
  if (others.length > 0) await store.saveJobs(others);
  // Last, so that its failure delays no deadline.
  const isSweeping = await sweepRetention(runtime);
  return isSweeping || due.length === PAGE ? now : store.nextWakeAt();
}

/** How long a Job may wait before it is asked whether any process knows its work. */
const UNCLAIMED_MS = 60_000;

/** A pass that reports once for each handler that its Jobs wait while no worker has it. */
export function unknownWork(
  { store, emit }: Runtime,
  handlers: ReadonlyMap<string, unknown>,
): () => Promise<Instant> {
  const said = new Set<string>();
  return async () => {
    const at = store.now();
    const served = new Set((await store.flow?.workers())?.flatMap(({ works }) => works));
    for (const { work, since } of await store.waitingWorks()) {
      const isLate = !handlers.has(work) && !served.has(work) && since <= at - UNCLAIMED_MS;
      if (!isLate) said.delete(work);
      if (!isLate || said.has(work)) continue;
      said.add(work);
      const waiting = new Date(since).toISOString();
      const head = `Jobs have been waiting for the work ${work} since ${waiting}`;
      const message = `${head}: no worker claims them`;
      emit({ type: "work.unknown", at, work, message });
    }
    return at + UNCLAIMED_MS;
  };
}
