import { rangeError } from "../errors.ts";
import { type JobDetails, jobDetails } from "../queries/why.ts";
import type { Runtime } from "../runtime/context.ts";
import { keyText } from "../stores/records.ts";
import type { InNamespace } from "../validation/call-options.ts";
import { checkCallOptions, jobKey } from "../validation/call-options.ts";
import { namespaceOf } from "../validation/input.ts";
import type { Handler, JobHandlers } from "../worker/handler.ts";
import type { Worker } from "../worker/worker.ts";
import { type EnqueuedJob, enqueuer, type JobView, recordOfJob, viewsOf } from "./enqueue.ts";
import { readJob } from "./record.ts";
import { checkNoOwner, possibleOwner } from "./reserved-ids.ts";
import { sendEvents } from "./transitions.ts";

// biome-ignore lint/suspicious/noExplicitAny: what a handler takes is its own to say
export type Handlers = Readonly<Record<string, Handler<any>>>;

/** What a handler takes as its input. */
type InputOf<H> = H extends (context: infer C) => unknown
  ? C extends { readonly input: infer I }
    ? I
    : unknown
  : never;

/** `input` must be there where the handler reads one. */
type InputMember<I> = undefined extends I ? { readonly input?: I } : { readonly input: I };

/** The scheduler's methods for Jobs. */
export interface JobCalls<W extends JobHandlers> {
  /**
   * Enqueues a Job. With a `transaction`, the Job exists only if that transaction commits. If a
   * Job with the same `id` is still retained, returns that Job and changes nothing.
   */
  enqueue<K extends keyof W & string>(
    job: Omit<EnqueuedJob, "input"> & { readonly work: K } & InputMember<InputOf<W[K]>>,
    options?: InNamespace & { readonly transaction?: unknown },
  ): Promise<JobView>;
  /** Returns a Job's status, or `undefined` if it does not exist or is no longer retained. */
  job(jobId: string, options?: InNamespace): Promise<JobDetails | undefined>;
  /** Cancels a Job. Returns false if it had already finished. */
  cancel(jobId: string, options?: InNamespace): Promise<boolean>;
}

/** `worker` runs Jobs in this process, once it has started. */
export function jobCalls<W extends JobHandlers>(
  ready: (transaction?: unknown) => Promise<Runtime>,
  worker: () => Worker | undefined,
): JobCalls<W> {
  let insert: ReturnType<typeof enqueuer> | undefined;
  return {
    async enqueue(job, given) {
      checkCallOptions("enqueue", given);
      const { transaction, ...options } = given ?? {};
      const runtime = await ready(transaction);
      // A caller's id can be reused once its Job is removed; a generated one cannot.
      const uid = job?.id === undefined ? undefined : runtime.newId();
      const record = recordOfJob(runtime, job, namespaceOf(options), uid);
      if (possibleOwner(record.id)) await checkNoOwner(runtime.store, record, transaction);
      if (transaction === undefined) {
        insert ??= enqueuer(runtime, (records) =>
          (worker()?.insert ?? runtime.store.insertJobs)(records),
        );
        return insert(record);
      }
      const added = await runtime.store.insertJobs([record], transaction);
      const isNew = new Set(added.map(keyText));
      const [view] = await viewsOf(runtime.store, [record], isNew, transaction);
      return view as JobView;
    },
    async job(id, options) {
      const key = jobKey("job", id, options);
      const [record] = await (await ready()).store.loadJobs([key]);
      return record && jobDetails(record);
    },
    async cancel(id, options) {
      const { namespace } = jobKey("cancel", id, options);
      const runtime = await ready();
      const [record] = await runtime.store.loadJobs([{ namespace, id }]);
      if (record === undefined)
        throw rangeError("notFound", `there is no Job ${id} in ${namespace}`);
      const event = { type: "cancelRequested", at: runtime.store.now() } as const;
      const [sent] = await sendEvents(runtime, [{ record, state: readJob(record), event }]);
      worker()?.check();
      return sent !== undefined && !sent.wasIgnored;
    },
  };
}
