import type { Debounce } from "@mesh/concurrency";
import { debouncedDueAt } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { factsOf, flowOf } from "../jobs/record.ts";
import { StoreError } from "../stores/errors.ts";
import type { FlowTransaction } from "../stores/flow.ts";
import type { JobRecord } from "../stores/records.ts";
import { keyText } from "../stores/records.ts";

/** A round repeats only if the Job that held a key started, ended or gave it up meanwhile. */
const MAX_ROUNDS = 20;

/** What became of a request: its own Job, or the one that had its id or key. */
export interface Enqueued {
  readonly record: JobRecord;
  readonly isNew: boolean;
}

/** Enqueues Jobs of which some have `unique` or `debounce`. Returns a result for each, in order. */
export async function enqueueKeyed(
  tx: FlowTransaction,
  requests: readonly JobRecord[],
): Promise<readonly Enqueued[]> {
  const results = new Map<JobRecord, Enqueued>();
  const unresolved = (): readonly JobRecord[] => requests.filter((job) => !results.has(job));
  /** The keys of the Jobs that this call has created. */
  const own = new Set<string>();
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    const added = new Set((await tx.insert(unresolved())).map(keyText));
    for (const key of added) own.add(key);
    for (const record of unresolved()) {
      if (added.delete(keyText(record))) results.set(record, { record, isNew: true });
    }
    for (const resolve of [byId, byUniqueKey, byDebounceKey]) {
      for (const [request, record] of await resolve(tx, unresolved(), own)) {
        results.set(request, { record, isNew: false });
      }
    }
    if (results.size === requests.length)
      return requests.map((job) => results.get(job) as Enqueued);
  }
  throw new StoreError(
    "failed",
    "the Job that holds a unique or debounce key keeps changing",
    "repeat the call, and check that no worker of an older release is running",
  );
}

/** Requests, each with the existing Job that stands for it. */
type Matches = readonly (readonly [request: JobRecord, existing: JobRecord])[];

async function byId(tx: FlowTransaction, requests: readonly JobRecord[]): Promise<Matches> {
  const named = requests.filter((job) => factsOf(job).uid !== undefined);
  return named.length === 0 ? [] : match(named, await tx.load(named), keyText);
}

async function byUniqueKey(tx: FlowTransaction, requests: readonly JobRecord[]): Promise<Matches> {
  const unique = requests.filter((job) => factsOf(job).unique !== undefined);
  return unique.length === 0 ? [] : match(unique, await tx.findByKey(keysOf(unique)), fullKey);
}

async function byDebounceKey(
  tx: FlowTransaction,
  requests: readonly JobRecord[],
  own: ReadonlySet<string>,
): Promise<Matches> {
  const debounced = requests.filter((job) => factsOf(job).debounce !== undefined);
  if (debounced.length === 0) return [];
  const matches = match(debounced, await tx.findByKey(keysOf(debounced), { locks: true }), fullKey);
  const newest = new Map(matches.map(([request, waiting]) => [waiting, request]));
  // Claims skip a locked Job, and overlapping merges can keep it locked forever. So an overdue Job
  // gives up its key, as it would when claimed, and the next round creates its successor.
  const overdue = [...newest].flatMap(([waiting, request]) =>
    !own.has(keyText(waiting)) && isOverdue(waiting, request) ? waiting : [],
  );
  const released = new Set(
    overdue.length > 0 ? (await tx.releaseKeys?.(overdue))?.map(keyText) : [],
  );
  const merged = [...newest]
    .filter(([waiting]) => !released.has(keyText(waiting)))
    .map(([waiting, request]) => merge(waiting, request));
  if (merged.length === 0) return [];
  const written = new Set((await tx.replace(merged)).map(keyText));
  return matches.filter(([, waiting]) => written.has(keyText(waiting)));
}

/** Whether the request came after the last moment to which it could postpone the waiting Job. */
function isOverdue(waiting: JobRecord, request: JobRecord): boolean {
  const times = { firstAt: waiting.createdAt, lastAt: request.createdAt };
  return debouncedDueAt(factsOf(request).debounce as Debounce, times) < request.createdAt;
}

/**
 * The waiting Job with the spec of a newer request, and a deadline that counts from its due time.
 */
function merge(waiting: JobRecord, request: JobRecord): JobRecord {
  const times = { firstAt: waiting.createdAt, lastAt: request.createdAt };
  const dueAt = debouncedDueAt(factsOf(request).debounce as Debounce, times);
  const next = { ...waiting, version: waiting.version + 1, flow: request.flow, dueAt };
  if (request.wakeAt === undefined) return { ...next, spec: request.spec, wakeAt: undefined };
  const deadline = Math.max(dueAt, times.lastAt) + request.wakeAt - (request.dueAt as Instant);
  const activeDeadlineSeconds = Math.max(1, Math.ceil((deadline - times.firstAt) / 1000));
  const spec = JSON.stringify({ ...JSON.parse(request.spec), activeDeadlineSeconds });
  return { ...next, spec, wakeAt: times.firstAt + activeDeadlineSeconds * 1000 };
}

function match(
  requests: readonly JobRecord[],
  found: readonly JobRecord[],
  keyOf: (job: JobRecord) => string,
): Matches {
  const byKey = new Map(found.map((job) => [keyOf(job), job]));
  return requests.flatMap((request) => {
    const existing = byKey.get(keyOf(request));
    return existing === undefined ? [] : [[request, existing] as const];
  });
}

const fullKey = (job: JobRecord): string => `${job.work}\n${flowOf(job).uniqueKey}`;

/** Without repeats, and sorted so that concurrent calls lock in the same order. */
function keysOf(jobs: readonly JobRecord[]): Parameters<FlowTransaction["findByKey"]>[0] {
  return [...new Set(jobs.map(fullKey))].sort().map((key) => {
    const [work = "", uniqueKey = ""] = key.split("\n");
    return { work, uniqueKey };
  });
}
