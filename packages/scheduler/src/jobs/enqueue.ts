import type { Instant } from "@mesh/input";
import { createJob, type JobPolicy } from "@mesh/jobs";
import { gather } from "../runtime/batcher.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobKey, JobRecord } from "../stores/records.ts";
import { keyText } from "../stores/records.ts";
import type { Store } from "../stores/store.ts";
import { checkJob, checkSize } from "../validation/input.ts";
import { instantOf, type When } from "../validation/instants.ts";
import { newRecord, type WorkSpec, type WorkState } from "./record.ts";
import { checkIdIsFree } from "./reserved-ids.ts";

type JobPolicyInput = Pick<JobPolicy, "activeDeadlineSeconds">;

/** The argument of `enqueue`. */
export interface EnqueuedJob extends Omit<JobPolicy, "name"> {
  /** The name of a handler. */
  readonly work: string;
  /** Plain data for the handler, at most 256 KiB as JSON. */
  readonly input?: unknown;
  /** Deduplicates the Job for as long as it is retained. Generated if omitted. */
  readonly id?: string | undefined;
  /** The earliest start time. */
  readonly startAt?: When | undefined;
  /** Whether an attempt lost with its worker counts against `backoffLimit`. */
  readonly countsLost?: boolean | undefined;
}

/** The result of `enqueue`. */
export interface JobView {
  readonly id: string;
  readonly namespace: string;
  readonly work: string;
  readonly status: WorkState["job"]["status"];
  /** False if a Job with this id already existed. */
  readonly isNew: boolean;
}

/** The record of a Job that is to be enqueued; throws for one that cannot be. */
export function recordOfJob(
  runtime: Runtime,
  job: EnqueuedJob,
  namespace: string,
  uid?: string,
): JobRecord {
  checkJob(job);
  const { id = runtime.newId(), startAt, ...rest } = job;
  const now = runtime.store.now();
  const at = startAt === undefined ? undefined : instantOf(startAt, "startAt", now);
  checkIdIsFree(id);
  const spec = { ...rest, ...deadlineFrom(rest, now, at), name: nameOf(rest.work) } as WorkSpec;
  const created = createJob(spec, { jobId: id, namespace, now });
  const record = newRecord(created, { startAt: at, uid, trace: runtime.telemetry?.trace() });
  checkSize(record.spec, id);
  return record;
}

/** The deadline of a Job is counted from its creation, and one that starts later needs it later. */
function deadlineFrom({ activeDeadlineSeconds }: JobPolicyInput, now: Instant, at = now) {
  if (typeof activeDeadlineSeconds !== "number" || at <= now) return {};
  // Adding the delay would hide an invalid deadline from `createJob`.
  if (activeDeadlineSeconds <= 0) return {};
  return { activeDeadlineSeconds: activeDeadlineSeconds + Math.ceil((at - now) / 1000) };
}

/** A label for the Job's policy, which the name of a handler need not be. */
function nameOf(work: string): string {
  const label = work.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  return label.replace(/^-+/, "").slice(0, 63).replace(/-+$/, "") || "work";
}

/** Stores new Jobs with `insert`; concurrent calls share a statement. */
export function enqueuer(
  { store }: Runtime,
  insert: (records: readonly JobRecord[]) => Promise<readonly JobKey[]>,
): (record: JobRecord) => Promise<JobView> {
  return gather(async (records) => {
    const first = new Map<string, JobRecord>();
    for (const record of records) {
      if (!first.has(keyText(record))) first.set(keyText(record), record);
    }
    const added = new Set((await insert([...first.values()])).map(keyText));
    return viewsOf(store, records, added);
  });
}

/** What became of records that were to be inserted, when `added` were new. */
export async function viewsOf(
  store: Store,
  records: readonly JobRecord[],
  added: Set<string>,
  transaction?: unknown,
): Promise<readonly JobView[]> {
  const known = records.filter((record) => !added.has(keyText(record)));
  const found = known.length === 0 ? [] : await store.loadJobs(known, transaction);
  const byKey = new Map(found.map((record) => [keyText(record), record]));
  return records.map((record) => {
    // The same id may be in the list twice: only the first is new.
    const isNew = added.delete(keyText(record));
    return viewOf(isNew ? record : (byKey.get(keyText(record)) ?? record), isNew);
  });
}

function viewOf({ id, namespace, work, status }: JobRecord, isNew: boolean): JobView {
  return { id, namespace, work, status: status as JobView["status"], isNew };
}
