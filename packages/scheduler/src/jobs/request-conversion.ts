// Turns the calls of `enqueue` and `send` in SQL into Jobs and messages, by the same code as the
// calls in TypeScript. The database has only checked their names, types and sizes.

import { type Instant, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isCallError, unknownJob } from "../errors/errors.ts";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import type { SchedulerEvent } from "../model/events.ts";
import { parseExactJson } from "../model/exact-json.ts";
import { readJob } from "../model/job-state.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { encodeOutcome, errorOf } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import type { StoredRequest } from "../stores/requests.ts";
import { MAX_MESSAGE_BYTES } from "../stores/waits.ts";
import { checkNoOwner, possibleOwner, recordOfJob } from "./enqueue.ts";
import { type Enqueued, insertJobs } from "./insert.ts";
import { rejectedJob } from "./rejected-job.ts";

/** Why the database rejected the data of a request from SQL in an earlier try to convert it. */
export interface Refusal {
  readonly seq: number;
  readonly reason: string;
  /** True if storing the request as a failure was rejected too, so that it is only reported. */
  readonly isFinal: boolean;
}

interface Conversion {
  readonly runtime: Runtime;
  readonly transaction: unknown;
  readonly refusal: Refusal | undefined;
  report(request: StoredRequest, reason: string): void;
}

/** Stores the Jobs and then the messages, each in their order, and reports the invalid ones. */
export async function convertRequests(
  runtime: Runtime,
  requests: readonly StoredRequest[],
  transaction: unknown,
  refusal?: Refusal,
): Promise<void> {
  const events: SchedulerEvent[] = [];
  const report: Conversion["report"] = (request, reason) =>
    void events.push(rejectionOf(request, reason, runtime.store.now()));
  const conversion = { runtime, transaction, refusal, report };
  const dropped = requests.find(({ seq }) => refusal?.isFinal && seq === refusal.seq);
  if (dropped && refusal) report(dropped, refusal.reason);
  const ofKind = (kind: StoredRequest["kind"]): readonly StoredRequest[] =>
    requests.filter((request) => request.kind === kind && request !== dropped);
  await storeJobs(conversion, ofKind("job"));
  await storeMessages(conversion, ofKind("message"));
  // Emit before the commit, so that a crash can repeat an event but not lose it.
  for (const event of events) runtime.emit(event);
}

async function storeJobs(
  conversion: Conversion,
  requests: readonly StoredRequest[],
): Promise<void> {
  const { runtime, transaction, refusal, report } = conversion;
  const { store, definitions } = runtime;
  await definitions?.refresh([...new Set(requests.map(({ name }) => name))], transaction);
  let calledAt = 0;
  // Build each Job as of the time of its SQL call, from which delays and deadlines count. Telemetry
  // is off, because this process's trace is not the caller's.
  const asOfCall = {
    ...runtime,
    store: { ...store, now: () => calledAt },
    telemetry: undefined,
    definitions: definitions?.withoutContracts(),
  };
  const records: JobRecord[] = [];
  const hooks = new Map<JobRecord, JobRecord>();
  for (const request of requests) {
    calledAt = timeOf(runtime, request);
    const job = jobOf(request);
    // A uid makes the insert look for an existing Job with this id: the caller's own id may be in
    // use, or an interrupted conversion may have stored the Job. Without an id or unique key, no
    // lookup is needed, because a repeated insert does nothing.
    const { id, unique } = JSON.parse(request.options);
    const uid = (id ?? unique) === undefined ? undefined : runtime.newId();
    const owned = possibleOwner(request.id)
      ? await problemOf(() => checkNoOwner(store, request, transaction))
      : undefined;
    const problem =
      owned ??
      (request.seq === refusal?.seq ? refusal.reason : undefined) ??
      (await problemOf(() => records.push(recordOfJob(asOfCall, job, request.namespace, uid))));
    if (problem === undefined) continue;
    report(request, problem);
    // If the id belongs to a schedule's run, the failed Job gets a new id so as not to displace it.
    const key = { namespace: request.namespace, id: owned ? runtime.newId() : request.id };
    const { record, hook } = rejectedJob(asOfCall, job, { ...key, uid, reason: problem });
    records.push(record);
    if (hook) hooks.set(record, hook);
  }
  const results = await Promise.all(await insertJobs(runtime, records, { transaction }));
  const newHooks = results.flatMap(({ record, isNew }) => (isNew && hooks.get(record)) || []);
  if (newHooks.length > 0) await store.insertJobs(newHooks, transaction);
  for (const [i, request] of requests.entries()) {
    const { id, work } = (results[i] as Enqueued).record;
    if (work === request.name) continue;
    report(request, `${id} is a Job of ${work}, and all handlers share one set of ids`);
  }
}

/** The message of the error with which `check` refuses a Job, if it does. */
async function problemOf(check: () => unknown): Promise<string | undefined> {
  try {
    await check();
    return undefined;
  } catch (error) {
    if (!isCallError(error)) throw error;
    return error.message;
  }
}

function jobOf({ id, name: work, value, options: text }: StoredRequest): EnqueuedJob {
  const { digest: _, ...options }: Omit<EnqueuedJob, "work"> & { digest?: string } =
    JSON.parse(text);
  return {
    ...options,
    ...(options.startAt !== undefined && { startAt: new Date(options.startAt) }),
    ...(value !== null && { input: parseExactJson(value) }),
    work,
    id,
  };
}

/**
 * Stores the messages that were sent from SQL. A refused one is reported, and logged in its Job.
 */
async function storeMessages(
  conversion: Conversion,
  requests: readonly StoredRequest[],
): Promise<void> {
  if (requests.length === 0) return;
  const { runtime, transaction, refusal, report } = conversion;
  const { store } = runtime;
  const jobs = byKeyText(await store.loadJobs([...byKeyText(requests).values()], transaction));
  for (const request of requests) {
    const job = jobs.get(keyText(request));
    const value = parseExactJson(request.value ?? "null");
    const problem =
      (request.seq === refusal?.seq ? refusal.reason : undefined) ??
      (await storeMessage(conversion, request, value));
    if (problem === undefined) continue;
    report(request, problem);
    if (job === undefined) continue;
    const line = {
      at: timeOf(runtime, request),
      attempt: currentTask(readJob(job)).restartCount + 1,
      text: `warning: the message ${quote(request.name)} from SQL was refused: ${problem}`,
    };
    await store.requests.logRefusal(job, line, transaction);
  }
}

/** Stores a message from SQL. Returns the reason if its value is invalid or its Job is unknown. */
async function storeMessage(
  { runtime, transaction }: Conversion,
  request: StoredRequest,
  value: unknown,
): Promise<string | undefined> {
  // SQL has checked the size already. Allow more here, since encoding quotes large integers.
  const json = encodeOutcome(value, { maxBytes: 2 * MAX_MESSAGE_BYTES });
  if (errorOf(json) !== undefined) return errorOf(json);
  // The default key is deterministic, so that repeating an interrupted conversion adds no
  // duplicate.
  const { idempotencyKey: key = `\n${request.calledAt}.${request.seq}` } = JSON.parse(
    request.options,
  );
  const message = { name: request.name, key, value: json };
  const sentAt = timeOf(runtime, request);
  const { status } = await runtime.store.mailbox.send(request, message, transaction, sentAt);
  if (status !== "unknown") return undefined;
  return `${unknownJob(request).message}: it was deleted, or a duplicate of a unique key`;
}

/**
 * The time of the SQL call, capped at now: this process's estimate of the database's clock can lag.
 */
const timeOf = ({ store }: Runtime, { calledAt }: StoredRequest): Instant =>
  Math.min(calledAt, store.now());

function rejectionOf(request: StoredRequest, reason: string, at: Instant): SchedulerEvent {
  const { kind, namespace, id: jobId, name } = request;
  const what =
    kind === "job"
      ? `the Job ${jobId} for ${name} from SQL cannot run`
      : `the message ${quote(name)} was not sent to ${jobId} from SQL`;
  const event = { type: "job.problem", code: "requestRejected", at, namespace, jobId } as const;
  return { ...event, ...(kind === "job" && { work: name }), reason, message: `${what}: ${reason}` };
}
