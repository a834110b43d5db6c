// Turns the calls of `enqueue` and `send` in SQL into Jobs and messages, by the same code as the
// calls in TypeScript. The database has only checked their names, types and sizes.

import { type Instant, quote } from "@mesh/input";
import { isJobSpecError } from "@mesh/jobs";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { isCallError, unknownJob } from "../model/errors.ts";
import type { SchedulerEvent } from "../model/events.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { encodeOutcome, errorOf } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import { mailboxOf } from "../stores/custom/mailbox.ts";
import type { StoredRequest } from "../stores/requests.ts";
import { MAX_MESSAGE_BYTES, MAX_UNREAD } from "../stores/waits.ts";
import { checkMessage } from "../validation/schema.ts";
import { checkNoOwner, possibleOwner, recordOfJob } from "./enqueue.ts";
import { type Enqueued, insertJobs } from "./insert.ts";

interface Conversion {
  readonly runtime: Runtime;
  readonly transaction: unknown;
  reject(request: StoredRequest, reason: string): void;
}

/**
 * Stores the Jobs and then the messages, each in their order, and reports the requests that are
 * invalid. `refusal` says why the database has refused one of them in an earlier try.
 */
export async function convertRequests(
  runtime: Runtime,
  requests: readonly StoredRequest[],
  transaction: unknown,
  refusal?: { readonly seq: number; readonly reason: string },
): Promise<void> {
  const events: SchedulerEvent[] = [];
  const reject: Conversion["reject"] = (request, reason) =>
    void events.push(rejectionOf(request, reason, runtime.store.now()));
  const conversion = { runtime, transaction, reject };
  const refused = requests.find(({ seq }) => seq === refusal?.seq);
  if (refused && refusal) reject(refused, refusal.reason);
  const ofKind = (kind: StoredRequest["kind"]): readonly StoredRequest[] =>
    requests.filter((request) => request.kind === kind && request !== refused);
  await storeJobs(conversion, ofKind("job"));
  const messages = ofKind("message");
  const isChecked = messages.length > 0 && runtime.definitions?.listsMessages();
  const keys = [...byKeyText(messages).values()];
  const jobs = byKeyText(isChecked ? await runtime.store.loadJobs(keys, transaction) : []);
  for (const request of messages) {
    const problem =
      (await refusalOf(runtime, request, jobs.get(keyText(request)))) ??
      (await storeMessage(conversion, request));
    if (problem !== undefined) reject(request, problem);
  }
  // Before the commit, so that a crash can repeat an event but not lose it.
  for (const event of events) runtime.emit(event);
}

async function storeJobs(
  { runtime, transaction, reject }: Conversion,
  requests: readonly StoredRequest[],
): Promise<void> {
  const { store, definitions } = runtime;
  await definitions?.refresh([...new Set(requests.map(({ name }) => name))], transaction);
  let calledAt = 0;
  // A delay and a deadline count from the call, and this process's span is not the caller's.
  const asOfCall = {
    ...runtime,
    store: { ...store, now: () => calledAt },
    telemetry: undefined,
    definitions: definitions?.withoutContracts(),
  };
  const valid: (readonly [StoredRequest, JobRecord])[] = [];
  for (const request of requests) {
    calledAt = timeOf(runtime, request);
    try {
      const record = recordOfRequest(asOfCall, request);
      if (possibleOwner(record.id)) await checkNoOwner(store, record, transaction);
      valid.push([request, record]);
    } catch (error) {
      if (!isCallError(error) && !isJobSpecError(error)) throw error;
      reject(request, error.message);
    }
  }
  const records = valid.map(([, record]) => record);
  const results = await Promise.all(await insertJobs(runtime, records, { transaction }));
  for (const [i, [request]] of valid.entries()) {
    const { id, work } = (results[i] as Enqueued).record;
    if (work === request.name) continue;
    reject(request, `${id} is a Job of ${work}, and all handlers share one set of ids`);
  }
}

function recordOfRequest(runtime: Runtime, request: StoredRequest): JobRecord {
  const { namespace, id, name: work, value } = request;
  const options: Omit<EnqueuedJob, "work"> = JSON.parse(request.options);
  const job = {
    ...options,
    ...(options.startAt !== undefined && { startAt: new Date(options.startAt) }),
    ...(value !== null && { input: JSON.parse(value) }),
    work,
    id,
  };
  // Only an id of the caller's can be reused, and so needs a uid.
  const uid = options.id === undefined ? undefined : runtime.newId();
  return recordOfJob(runtime, job, namespace, uid);
}

/** Why the Job's definition does not allow the message, if this process has it. */
async function refusalOf(
  { definitions }: Runtime,
  { name, value }: StoredRequest,
  job: JobRecord | undefined,
): Promise<string | undefined> {
  if (job === undefined) return undefined;
  const { work } = job;
  let refusal: string | undefined;
  const refuse = (reason: string): Error => {
    refusal = reason;
    return new Error(reason);
  };
  const message = { work, name, value: JSON.parse(value ?? "null") };
  // If the schema itself fails, `receive` asks it again.
  await checkMessage(definitions?.contractOf(work), message, refuse).catch(() => {});
  return refusal;
}

/** Returns why the message was not stored, unless its `idempotencyKey` repeats. */
async function storeMessage(
  { runtime, transaction }: Conversion,
  request: StoredRequest,
): Promise<string | undefined> {
  const value = encodeOutcome(JSON.parse(request.value ?? "null"), MAX_MESSAGE_BYTES);
  if (errorOf(value) !== undefined) return errorOf(value);
  const { idempotencyKey: key = `\n${runtime.newId()}` } = JSON.parse(request.options);
  const message = { name: request.name, key, value };
  const sentAt = timeOf(runtime, request);
  const { status } = await mailboxOf(runtime.store).send(request, message, transaction, sentAt);
  if (status === "finished") return "the Job has finished";
  if (status === "full") return `a Job can have at most ${MAX_UNREAD} unread messages`;
  if (status !== "unknown") return undefined;
  return `${unknownJob(request).message}: it was deleted, rejected or a duplicate of a unique key`;
}

/** This process's estimate of the database's clock can be slightly behind. */
const timeOf = ({ store }: Runtime, { calledAt }: StoredRequest): Instant =>
  Math.min(calledAt, store.now());

function rejectionOf(request: StoredRequest, reason: string, at: Instant): SchedulerEvent {
  const { kind, namespace, id: jobId, name } = request;
  const what =
    kind === "job"
      ? `the Job ${jobId} for ${name} was not enqueued from SQL`
      : `the message ${quote(name)} was not sent to ${jobId} from SQL`;
  const event = { type: "job.problem", code: "requestRejected", at, namespace, jobId } as const;
  return { ...event, ...(kind === "job" && { work: name }), reason, message: `${what}: ${reason}` };
}
