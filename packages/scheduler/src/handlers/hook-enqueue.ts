// The `enqueue` and `enqueueMany` of `onFailed`, which repeat no Job when the hook runs again. Two
// protections are needed. A derived id covers a crash right after the insert, and a transaction. A
// step covers a Job that has been deleted since, or that a `unique` or debounce key absorbed.

import { createHash } from "node:crypto";
import { isPlainMap } from "@mesh/input";
import { checkBatchLength } from "../jobs/enqueue.ts";
import type { EnqueuedJob, JobView } from "../model/enqueued-job.ts";
import type { EnqueueOptions, HandlerContext } from "../model/handler-context.ts";
import { executionOf } from "./context.ts";

type EnqueueCalls = Pick<HandlerContext, "enqueue" | "enqueueMany">;

/** A Job to enqueue, and what identifies it in every execution of the hook. */
interface Identified {
  readonly job: EnqueuedJob;
  readonly key: string;
}

/**
 * The calls for one execution of a hook, from the context of the hook's Job. A Job without an `id`
 * is identified by its handler, its namespace and its position among such Jobs. Its input is no
 * part of that, since it may contain the time. Invalid arguments are left for the context to
 * refuse.
 */
export function hookEnqueueCalls(context: HandlerContext): EnqueueCalls {
  const counts = new Map<string, number>();
  const identify = (job: EnqueuedJob, options: EnqueueOptions | undefined): Identified => {
    if (!isPlainMap(job)) return { job, key: "" };
    const work = executionOf(context).runtime.definitions?.nameOf(job.work);
    const target = JSON.stringify([options?.namespace ?? context.namespace, work]);
    if (job.id !== undefined) return { job, key: `${target}:${job.id}` };
    const position = (counts.get(target) ?? 0) + 1;
    counts.set(target, position);
    const id = `${digestOf(context.idempotencyKey + target)}:${position}`;
    // A debounced Job takes no id.
    return { job: job.debounce === undefined ? { ...job, id } : job, key: id };
  };
  return {
    async enqueue(given, options) {
      const { job, key } = identify(given as EnqueuedJob, options);
      const send = async () => [await context.enqueue(job as never, options)];
      const [view] = await sendOnce(context, [key], options, send);
      return view as never;
    },
    async enqueueMany(given, options) {
      if (!Array.isArray(given)) return context.enqueueMany(given, options);
      checkBatchLength(given);
      const all = Array.from(given, (job: EnqueuedJob) => identify(job, options));
      const [jobs, keys] = [all.map(({ job }) => job), all.map(({ key }) => key)];
      return sendOnce(context, keys, options, () => context.enqueueMany(jobs as never, options));
    },
  };
}

/** Runs `send` as a step, unless an earlier call has enqueued the Jobs with these keys. */
async function sendOnce(
  { step }: HandlerContext,
  keys: readonly string[],
  options: EnqueueOptions | undefined,
  send: () => Promise<readonly JobView[]>,
): Promise<readonly JobView[]> {
  // A step would outlive the rollback of the transaction, and the Jobs would be lost.
  if (options?.transaction !== undefined) return send();
  let isSent = false;
  const run = (): Promise<readonly JobView[]> => {
    isSent = true;
    return send();
  };
  const views = await step("enqueue", run, { key: digestOf(JSON.stringify(keys)) });
  return isSent ? views : views.map((view) => ({ ...view, isNew: false }));
}

/** The derivation must never change: a hook may run both before and after an upgrade. */
function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 24);
}
