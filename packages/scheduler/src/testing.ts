import type { Instant } from "@mesh/input";
import { isTerminalJob } from "@mesh/jobs";
import { jobKey } from "./api/arguments.ts";
import { acceptingDefinitions } from "./api/by-definition.ts";
import type { SchedulerCalls } from "./api/calls.ts";
import { flowCalls, type QueuePauses } from "./api/flow.ts";
import { jobCalls, manageCalls } from "./api/jobs.ts";
import { queueCalls } from "./api/queues.ts";
import { scheduleCalls } from "./api/schedules.ts";
import { type SendOptions, sender } from "./api/send.ts";
import { syncCalls } from "./api/sync.ts";
import type { FinishedJob, WaitOptions } from "./api/wait-for.ts";
import { DEFAULT_WAIT_SECONDS, handlerWarning, waitTimeout } from "./api/wait-for.ts";
import { rangeError, unknownJob } from "./errors/errors.ts";
import { definitionsOf } from "./handlers/definitions.ts";
import { type JobDetails, jobDetails } from "./inspect/views.ts";
import { unreadView } from "./inspect/wait-views.ts";
import { catchUpWithDefinitions } from "./jobs/late-defaults.ts";
import { followNotices } from "./jobs/notices.ts";
import { followUnread } from "./jobs/unread-messages.ts";
import type { When } from "./model/enqueued-job.ts";
import type { SchedulerEvent } from "./model/events.ts";
import type { WorkByName } from "./model/handler-context.ts";
import type { Runtime } from "./runtime/context.ts";
import { decideDue } from "./schedules/tick.ts";
import { nextStartAt, nextWorkAt } from "./service/next-due.ts";
import { checkOptions, checkRunDue, type SchedulerOptions } from "./service/options.ts";
import { type RunDueOptions, type RunDueResult, withNextDueAt } from "./service/run-due.ts";
import { passOnce, virtualWorker } from "./service/run-once.ts";
import { boundToTransaction, runtimeOf, withTransactions } from "./service/runtime.ts";
import { virtualWatch } from "./service/virtual-watch.ts";
import { storeInMemory, withStoppedClock } from "./stores/sqlite/test-stores.ts";
import type { Store } from "./stores/store.ts";
import type { JobWithMail } from "./stores/waits.ts";
import { durationMs } from "./validation/durations.ts";
import { checkNames } from "./validation/input.ts";
import { clockStartOf, instantOf } from "./validation/instants.ts";
import { presenceOf } from "./worker/presence.ts";
import type { Worker } from "./worker/worker.ts";

/** A SQLite store in memory, for tests. It ignores a caller's transaction. */
export const memoryStore: (now: () => Instant) => Store = storeInMemory;

/** Accepted with a warning, so that a test can spread the options of its service. */
const SERVICE_OPTIONS = ["store", "authorize", "title", "redact", "leaseSeconds", "graceSeconds"];

/** A scheduler with a virtual clock. */
export interface TestScheduler<W extends WorkByName> extends SchedulerCalls<W> {
  readonly now: Date;
  /** All events, oldest first. An error in `onError` or `onSucceeded` is a `job.problem`. */
  readonly events: readonly SchedulerEvent[];
  /**
   * Advances the clock up to and including an instant, evaluating schedules and running Jobs in
   * order. The clock stands still while a handler runs.
   */
  runUntil(at: When): Promise<void>;
  /** Does what is due without advancing the clock, so a positive `maxSeconds` never ends it. */
  runDue(options?: Pick<RunDueOptions, "maxSeconds">): Promise<RunDueResult>;
}

type TestOptions<W extends WorkByName> = Pick<
  SchedulerOptions<W>,
  "work" | "zones" | "keepDays" | "onEvent" | "middleware" | "queues" | "maxInputBytes"
> & { readonly now: When };

/**
 * A scheduler in memory, with a clock of its own that begins at `now`. It runs Jobs on a worker
 * with one slot, and aborts a handler's signal only if its Job or an ancestor is cancelled. It has
 * no leases, `start`, `stop` or dashboard, and warns about options such as `store`.
 *
 * @example
 * const test = createTestScheduler({ now: "2026-10-24T12:00Z", work });
 * await test.apply(nightly);
 * await test.runUntil("2026-10-26T00:00Z");
 */
export function createTestScheduler<W extends WorkByName, Q extends string = string>(
  options: TestOptions<W> & { readonly queues?: { readonly [K in Q]: unknown } | undefined },
): TestScheduler<W> & QueuePauses<Q>;
export function createTestScheduler<W extends WorkByName>(
  options: TestOptions<W>,
): TestScheduler<W> {
  checkNames("createTestScheduler", options ?? null, [
    "now",
    "work",
    "queues",
    "zones",
    "keepDays",
    "onEvent",
    "middleware",
    "maxInputBytes",
    ...SERVICE_OPTIONS,
  ]);
  const unused = SERVICE_OPTIONS.filter((name) => name in options);
  if (unused.length > 0) {
    process.emitWarning(
      `createTestScheduler does not use ${unused.join(", ")}`,
      "SchedulerWarning",
    );
  }
  let now = clockStartOf(options.now);
  const events: SchedulerEvent[] = [];
  const store = withStoppedClock(storeInMemory(() => now));
  const { now: _, ...rest } = options;
  checkOptions({ ...rest, store });
  const definitions = definitionsOf(store, options.work, options.middleware, options.queues);
  const base = runtimeOf(
    {
      ...options,
      store,
      onEvent(event) {
        events.push(event);
        return options.onEvent?.(event);
      },
    },
    definitions,
  );
  const runtime: Runtime = { ...base, calls: () => scheduler };
  const { handlers } = definitions;
  const presence = {
    id: "test",
    startedAt: now,
    concurrency: 1,
    leaseMs: Infinity,
  };
  const works = (): readonly string[] => [...handlers.keys()];
  const declare = (): Promise<unknown> =>
    Promise.all([
      definitions.declare(runtime.emit),
      presenceOf(runtime, { ...presence, works: works() }).beat(),
    ]);
  definitions.follow();
  let declared = store.open().then(declare);
  const ready = (): Promise<Runtime> => declared.then(() => runtime);
  const idleWorkers: Worker[] = [];
  /** A call during another one, as from a handler, gets a worker of its own instead of waiting. */
  const withWorker = async <T>(use: (worker: Worker) => Promise<T>): Promise<T> => {
    await ready();
    const worker = idleWorkers.pop() ?? virtualWorker(runtime, handlers);
    return use(worker).finally(() => idleWorkers.push(worker));
  };
  const runUntil = async (
    worker: Worker,
    end: Instant,
    isDone?: () => Promise<boolean>,
  ): Promise<void> => {
    for (let next: Instant | undefined = now; next !== undefined && next <= end;) {
      now = Math.max(now, next);
      // The pass deletes a Job with a TTL of 0, whose unread messages must be reported first.
      await followNotices(await ready());
      next = await passOnce(await ready(), worker, isDone);
      if (await isDone?.()) return;
    }
    now = Math.max(now, end);
  };
  const checkCaller = handlerWarning();
  const scheduler: TestScheduler<W> = {
    ...acceptingDefinitions(
      definitions,
      withTransactions(store, {
        ...scheduleCalls(ready, works),
        ...manageCalls(ready),
        ...syncCalls(ready),
        ...flowCalls<W>(ready),
        ...queueCalls(ready),
        ...jobCalls<W>(ready, () => undefined),
      }),
    ),
    send: (id: string, name: string, value: unknown, settings?: SendOptions) =>
      boundToTransaction(store, sender(ready))([id, name, value], settings),
    events,
    register(work, settings) {
      definitions.register(work, settings);
      const added = Object.keys(work);
      declared = declared.then(() => catchUpWithDefinitions(runtime, added)).then(declare);
      return scheduler as never;
    },
    get now() {
      return new Date(now);
    },
    async runUntil(at) {
      const end = instantOf(at, "at", now);
      if (end < now) throw rangeError("invalidArgument", "the clock of a test only goes forward");
      await withWorker((worker) => runUntil(worker, end));
    },
    /** Advances the clock until the Job has finished. */
    async waitFor<Result>(id: string, settings?: WaitOptions): Promise<FinishedJob<Result>> {
      const key = jobKey("waitFor", id, settings);
      checkCaller(id)?.(runtime);
      const { timeoutSeconds = DEFAULT_WAIT_SECONDS, signal } = settings ?? {};
      const load = async (): Promise<JobDetails> => {
        signal?.throwIfAborted();
        await ready();
        const [record] = await store.loadJobs([key]);
        if (record === undefined) throw unknownJob(key);
        return jobDetails(record);
      };
      const isDone = async (): Promise<boolean> => isTerminalJob((await load()).status);
      const end = now + durationMs(timeoutSeconds);
      if (!(await isDone())) await withWorker((worker) => runUntil(worker, end, isDone));
      if (!(await isDone())) throw waitTimeout(id, timeoutSeconds);
      const [job] = (await store.mailbox.loadJobs([key])) as [JobWithMail];
      // Otherwise only the next pass would report its unread messages.
      await followUnread(runtime, [job]);
      return {
        ...jobDetails(job.record),
        ...(await unreadView(store, job)),
      } as FinishedJob<Result>;
    },
    watch: virtualWatch(ready, (isDone) =>
      withWorker((worker) => runUntil(worker, now + DEFAULT_WAIT_SECONDS * 1000, isDone)),
    ) as TestScheduler<W>["watch"],
    async runDue(settings = {}) {
      checkRunDue(settings);
      const { maxSeconds = Infinity } = settings;
      if (maxSeconds <= 0) return withNextDueAt({ count: 0, timedOut: true }, now);
      return withWorker(async (worker) => {
        const before = worker.countStarted();
        await runUntil(worker, now);
        const schedulesAt = await decideDue(runtime);
        const jobsAt = await nextStartAt(store, worker.reports(), now);
        const at = await nextWorkAt(runtime, { jobsAt, schedulesAt });
        return withNextDueAt({ count: worker.countStarted() - before, timedOut: false }, at);
      });
    },
  };
  return scheduler;
}
