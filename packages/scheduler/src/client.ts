import type { Interval } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { rangeError, typeError } from "./errors.ts";
import { type EnqueuedJob, enqueuer, type JobView, recordOfJob, viewsOf } from "./jobs/enqueue.ts";
import type { Runtime } from "./jobs/maintenance.ts";
import { readJob } from "./jobs/record.ts";
import { checkNoOwner, possibleOwner } from "./jobs/reserved-ids.ts";
import { sendEvents } from "./jobs/transitions.ts";
import {
  explainWhy,
  type JobDetails,
  jobDetails,
  type RunView,
  type ScheduleView,
} from "./queries/why.ts";
import { randomId } from "./runtime/ids.ts";
import { listCalls } from "./schedules/lists.ts";
import {
  type Applied,
  applySchedule,
  type CronJob,
  type Edited,
  removeSchedule,
  resume,
  resumeAll,
  type SuspendAll,
  suspend,
  suspendAll,
} from "./schedules/manage.ts";
import { backfill, doAgain, trigger, withoutRun } from "./schedules/manual-runs.ts";
import type { Trouble } from "./stores/filters.ts";
import { type JobKey, keyText, type ScheduleKey } from "./stores/store.ts";
import {
  type Call,
  checkCallOptions,
  checkResumeAll,
  checkTarget,
  checkTargetOptions,
} from "./validation/call-options.ts";
import { checkOnly, namespaceOf } from "./validation/input.ts";
import { checkOrder, instantOf, optionalInstantOf, type When } from "./validation/instants.ts";
import type { Handler, JobHandlers } from "./worker/execute.ts";
import type { Worker } from "./worker/worker.ts";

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

/**
 * The namespace of a call, `default` if omitted. Lists cover all namespaces unless a namespace
 * or a schedule is given.
 */
export interface InNamespace {
  readonly namespace?: string | undefined;
}

/** Filters for `runs`. */
export interface RunsQuery extends InNamespace {
  readonly schedule?: string | undefined;
  readonly outcome?: RunView["outcome"] | undefined;
  /** Only failed runs, missed occurrences, or both. */
  readonly only?: readonly Trouble[] | undefined;
  /** Only occurrences from `since` on, and up to `until`, both included. */
  readonly since?: When | undefined;
  readonly until?: When | undefined;
  /** The maximum number of rows; 100 by default. */
  readonly limit?: number | undefined;
}

/** The range of occurrences to backfill. */
export interface BackfillQuery extends InNamespace {
  readonly from: When;
  readonly to: When;
  /** Only missed occurrences, not those skipped by a policy, a suspension or an edit. */
  readonly only?: "missed" | undefined;
}

/** The scheduler's methods for schedules. */
export interface ScheduleCalls {
  /**
   * Creates or updates a schedule, idempotently. With a `transaction`, the change takes effect
   * when that transaction commits.
   */
  apply(
    cronJob: CronJob,
    options?: InNamespace & { readonly transaction?: unknown },
  ): Promise<Applied>;
  /** Explains the outcome of an occurrence; without `at`, what the schedule would do now. */
  why(
    schedule: string,
    options?: InNamespace & { readonly at?: When | undefined },
  ): Promise<string>;
  /**
   * Lists schedules by namespace and name, at most `limit` (100). `after` gives the next page: the
   * last name of a namespace, or the last `namespace/name` of all.
   */
  schedules(
    options?: InNamespace & {
      readonly after?: string | undefined;
      readonly limit?: number | undefined;
    },
  ): Promise<readonly ScheduleView[]>;
  /** Lists the outcomes of occurrences, newest first. */
  runs(query?: RunsQuery): Promise<readonly RunView[]>;
  /** Starts a run now. Returns the id of its Job. */
  trigger(schedule: string, options?: InNamespace): Promise<string>;
  /** Repeats a run or any other Job as a new Job, and returns its id. */
  rerun(runId: string, options?: InNamespace): Promise<string>;
  /** The occurrences for which `backfill` would start a run, oldest first. */
  withoutRun(schedule: string, options: BackfillQuery): Promise<readonly Date[]>;
  /**
   * Starts a run for each occurrence between two instants, both included, that has none. Returns
   * the ids of their Jobs.
   */
  backfill(schedule: string, options: BackfillQuery): Promise<readonly string[]>;
  /** Suspends a schedule until `resume`. Existing runs continue. */
  suspend(schedule: string, options?: InNamespace): Promise<void>;
  /** Resumes a schedule. Returns the skipped occurrences, unless `catchUp` keeps them due. */
  resume(
    schedule: string,
    options?: InNamespace & { readonly catchUp?: boolean | undefined },
  ): Promise<Interval | undefined>;
  /**
   * Suspends all schedules, including those created meanwhile, for example during a database
   * upgrade. Occurrences that come due are handled afterwards as after an outage.
   */
  suspendAll(options?: SuspendAll): Promise<void>;
  resumeAll(): Promise<void>;
  /** Removes a schedule. Existing runs continue. */
  remove(schedule: string, options?: InNamespace): Promise<void>;
}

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

/** The schedule that a call is about, once its arguments are checked. */
function scheduleKey(call: Call, name: string, options?: InNamespace): ScheduleKey {
  checkTarget(call, name, "the name of a schedule");
  checkTargetOptions(call, name, options);
  return { namespace: namespaceOf(options), name };
}

/** The Job that a call is about, once its arguments are checked. */
function jobKey(call: Call, id: string, options?: InNamespace): JobKey {
  checkTarget(call, id, "the id of a Job");
  checkTargetOptions(call, id, options);
  return { namespace: namespaceOf(options), id };
}

const appliedOf = ({ before: _, after: __, ...applied }: Edited): Applied => applied;

/** `ready` opens the store at the first call; `works` are those that this process does itself. */
export function scheduleCalls(
  ready: (transaction?: unknown) => Promise<Runtime>,
  works?: readonly string[],
): ScheduleCalls {
  return {
    ...listCalls(ready),
    async apply(cronJob, options) {
      checkTargetOptions("apply", cronJob?.name, options);
      const transaction = options?.transaction;
      const runtime = await ready(transaction);
      const mode = { mustBeNew: false, dryRun: false, transaction };
      const edited = await applySchedule(runtime, cronJob, namespaceOf(options), mode);
      return appliedOf(edited as Edited);
    },
    async why(schedule, options) {
      const key = scheduleKey("why", schedule, options);
      const runtime = await ready();
      const at = optionalInstantOf(options?.at, "at", runtime.store.now());
      return explainWhy(runtime, key, { at, works });
    },
    async trigger(schedule, options) {
      const key = scheduleKey("trigger", schedule, options);
      return trigger(await ready(), key, randomId(8));
    },
    async rerun(runId, options) {
      const key = jobKey("rerun", runId, options);
      return doAgain(await ready(), key);
    },
    async withoutRun(schedule, options) {
      const key = scheduleKey("withoutRun", schedule, options);
      const runtime = await ready();
      const found = await withoutRun(runtime, key, spanOf(options, runtime.store.now()));
      return found.map((at) => new Date(at));
    },
    async backfill(schedule, options) {
      const key = scheduleKey("backfill", schedule, options);
      const runtime = await ready();
      return backfill(runtime, key, spanOf(options, runtime.store.now()), randomId(8));
    },
    async suspend(schedule, options) {
      const key = scheduleKey("suspend", schedule, options);
      return suspend(await ready(), key);
    },
    async resume(schedule, options) {
      const key = scheduleKey("resume", schedule, options);
      return resume(await ready(), key, options?.catchUp ?? false);
    },
    async suspendAll(options = {}) {
      checkCallOptions("suspendAll", options);
      return suspendAll(await ready(), options);
    },
    async resumeAll(unexpected?: unknown) {
      checkResumeAll(unexpected);
      return resumeAll(await ready());
    },
    async remove(schedule, options) {
      const key = scheduleKey("remove", schedule, options);
      return removeSchedule(await ready(), key);
    },
  };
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

function spanOf(query: BackfillQuery | undefined, now: Instant) {
  if (query === undefined) throw typeError("invalidArgument", "pass the span as { from, to }");
  const { from, to, only } = query;
  checkOnly(only === undefined ? undefined : [only], ["missed"]);
  const span = { from: instantOf(from, "from", now), to: instantOf(to, "to", now) };
  checkOrder(span, "from", "to");
  return { ...span, only };
}
