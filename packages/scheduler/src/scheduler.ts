import type { ZoneSource } from "@mesh/cron";
import type { SchedulerEvent } from "./events.ts";
import type { FlowCalls } from "./flow/client.ts";
import { flowCalls } from "./flow/client.ts";
import { definitionsOf } from "./flow/definitions.ts";
import { pageHandler } from "./http/handler.ts";
import { queueRoutes } from "./http/queue-routes.ts";
import type { Authorize } from "./http/routes.ts";
import type { BatchCalls } from "./jobs/client.ts";
import { type Handlers, type JobCalls, jobCalls } from "./jobs/client.ts";
import { startResolver } from "./jobs/dependencies.ts";
import { passTime, unknownWork } from "./jobs/maintenance.ts";
import type { WaitCalls } from "./jobs/wait-for.ts";
import { jobWaiter } from "./jobs/wait-for.ts";
import { type ManageCalls, manageCalls } from "./manage/client.ts";
import { PLAIN } from "./queries/jobs.ts";
import type { Runtime } from "./runtime/context.ts";
import { timedId } from "./runtime/ids.ts";
import { startLoop } from "./runtime/loop.ts";
import { inNeutralContext } from "./runtime/neutral-context.ts";
import { withTelemetry } from "./runtime/telemetry.ts";
import { waitAtMost } from "./runtime/timers.ts";
import type { ScheduleCalls } from "./schedules/client.ts";
import { scheduleCalls } from "./schedules/client.ts";
import { type SyncCalls, syncCalls } from "./schedules/sync.ts";
import { scheduleDecider } from "./schedules/tick.ts";
import type { Store } from "./stores/store.ts";
import { checkOptions, checkRunDue, checkStart } from "./validation/input.ts";
import { drainMsOf, type StopOptions } from "./validation/stop-options.ts";
import type { Handler, JobHandlers, Middleware } from "./worker/handler.ts";
import type { RunDueOptions, RunDueResult } from "./worker/run-due.ts";
import { runUntilIdle } from "./worker/run-due.ts";
import type { WorkerOptions } from "./worker/state.ts";
import { startWorker, type Worker } from "./worker/worker.ts";

export interface SchedulerOptions<W extends JobHandlers = Handlers> {
  readonly store: Store;
  /** Handlers by name. A process that only enqueues needs none. */
  readonly work?: W | undefined;
  /** Wraps each attempt of every handler, the first outermost. */
  readonly middleware?: readonly Middleware[] | undefined;
  /** Authorizes requests to `handler`. Without it, every request is refused. */
  readonly authorize?: Authorize | undefined;
  /** The dashboard's title; `Mesh` by default. */
  readonly title?: string | undefined;
  /** Receives this scheduler's events. Without it, problems become process warnings. */
  readonly onEvent?: ((event: SchedulerEvent) => void) | undefined;
  /** Retention in days of finished Jobs (7), occurrence outcomes (90) and evidence (30). */
  readonly keepDays?:
    | {
        readonly jobs?: number | undefined;
        readonly ledger?: number | undefined;
        readonly evidence?: number | undefined;
      }
    | undefined;
  /** How long a Job's lease lasts without a heartbeat; 30 by default. */
  readonly leaseSeconds?: number | undefined;
  /** How long a handler may run after its signal is aborted; 20 by default. */
  readonly graceSeconds?: number | undefined;
  /** The source of time zone data; the JavaScript runtime's by default. */
  readonly zones?: ZoneSource | undefined;
}

/** Schedules and Jobs over one database. */
export interface Scheduler<W extends JobHandlers = Handlers>
  extends ScheduleCalls,
    SyncCalls,
    JobCalls<W>,
    ManageCalls,
    BatchCalls<W>,
    FlowCalls<W>,
    WaitCalls {
  /** Runs schedules and Jobs in this process, at most `concurrency` (10) Jobs at a time. */
  start(options?: { readonly concurrency?: number | undefined }): Promise<void>;
  /** Decides due schedules and runs Jobs until none may start. For scripts, instead of `start`. */
  runDue(options?: RunDueOptions): Promise<RunDueResult>;
  /** Claims no more Jobs, lets running handlers finish within `drainSeconds`, and then stops. */
  stop(options: StopOptions | undefined): Promise<void>;
  /** Aborts the signals at once, waits for handlers up to `graceSeconds`, and closes the store. */
  stop(): Promise<void>;
  /** Serves the dashboard and its API, under any path, for web-standard requests. */
  readonly handler: (request: Request) => Promise<Response>;
}

const DAY = 86_400;
/** How long stopping may take beyond the grace period. */
const LATE_MS = 5_000;
const GRACE_SECONDS = 20;

/**
 * Creates a scheduler that runs cron schedules and Jobs in this process and stores them in your
 * database. Any number of processes can share one PostgreSQL database.
 */
export function createScheduler<W extends JobHandlers = JobHandlers>(
  options: SchedulerOptions<W>,
): Scheduler<W> {
  checkOptions(options);
  const definitions = definitionsOf(options.store, options.work, options.middleware);
  const { handlers } = definitions;
  let running: Running | undefined;
  let stops = 0;
  /** The workers of `runDue` calls in progress. */
  const temporary = new Set<Worker>();

  const inTurn = turns();

  const { open, close } = storeOpener({ ...runtimeOf(options), definitions });
  const waiter = jobWaiter(open);
  const calls = {
    waitFor: waiter.waitFor,
    ...scheduleCalls(open, [...handlers.keys()]),
    ...manageCalls(open, () => running?.worker.renewSoon()),
    ...syncCalls(open),
    ...flowCalls<W>(open),
    ...jobCalls<W>(open, () => running?.worker),
  };
  const about = { title: options.title ?? "Mesh", parts: [] };
  const page = { calls, ready: open, naming: PLAIN, about, more: queueRoutes(calls) };
  const handler = pageHandler(page, options.authorize);
  return {
    ...calls,
    handler,
    async start(settings = {}) {
      checkStart(settings);
      const { concurrency = 10 } = settings;
      await inTurn(async () => {
        if (settings.concurrency !== undefined) running?.worker.resize(concurrency);
        const before = stops;
        const ready = await open();
        if (running === undefined) await definitions.declare(ready.emit);
        // Whoever stops does not wait for ever for a store that does not open.
        if (stops === before) {
          running ??= inNeutralContext(() => run(ready, handlers, { concurrency, ...options }));
        }
      });
      await running?.worker.listed;
    },
    async runDue(settings = {}) {
      checkRunDue(settings);
      const { concurrency = 10, maxSeconds } = settings;
      const ready = await open();
      await definitions.declare(ready.emit);
      const worker = inNeutralContext(() =>
        startWorker(ready, workerOptions(handlers, { concurrency, ...options })),
      );
      temporary.add(worker);
      try {
        return await runUntilIdle(ready, worker, maxSeconds);
      } finally {
        await soon(worker.stop(0), options.graceSeconds);
        temporary.delete(worker);
      }
    },
    async stop(settings: StopOptions = {}) {
      const drainMs = drainMsOf(settings);
      // Not in turn, so that a later call can cut the drain of an earlier one short.
      const stopping = Promise.all([
        running?.stop(drainMs),
        ...Array.from(temporary, (worker) =>
          soon(worker.stop(drainMs), (options.graceSeconds ?? GRACE_SECONDS) + drainMs / 1000),
        ),
      ]);
      await inTurn(
        async () => {
          stops += 1;
          handler.close();
          await Promise.all([stopping, running?.stop(drainMs)]);
          running = undefined;
          // A dashboard may have reconnected during the drain.
          handler.close();
          waiter.close();
          await soon(close(), options.graceSeconds);
        },
        (before) => soon(before, options.graceSeconds),
      );
    },
  };
}

/** Opens the store on first use, and again after `close`. */
function storeOpener(runtime: Runtime): {
  open(transaction?: unknown): Promise<Runtime>;
  close(): Promise<void>;
} {
  const { store } = runtime;
  let observed: Promise<Runtime> | undefined;
  let opened: Promise<void> | undefined;
  let endWarnings: (() => void) | undefined;
  /**
   * The tables are made at the first use. A failure is tried again at the next. A caller's
   * transaction waits for no other connection: it may hold the last one.
   */
  const open = async (transaction?: unknown): Promise<Runtime> => {
    observed ??= withTelemetry(runtime);
    if (opened === undefined) {
      endWarnings ??= store.onWarning?.((warning) => {
        const event = { type: "store.warning", at: store.now(), ...warning } as const;
        void observed?.then(({ emit }) => emit(event));
      });
      const opening = inNeutralContext(() => store.open()).catch((error: unknown) => {
        if (opened === opening) opened = undefined;
        throw error;
      });
      opened = opening;
    }
    if (transaction === undefined) await opened;
    else {
      opened.catch(() => undefined);
      await store.openWithin(transaction);
    }
    return observed;
  };
  const close = async (): Promise<void> => {
    endWarnings?.();
    endWarnings = undefined;
    const opening = opened;
    opened = undefined;
    await opening?.then(store.close, () => undefined);
  };
  return { open, close };
}

/** Whoever starts while another call stops, or stops while one starts, waits for that. */
function turns() {
  let last: Promise<unknown> = Promise.resolve();
  return (
    work: () => Promise<void>,
    wait: (before: Promise<unknown>) => Promise<unknown> = (before) => before,
  ): Promise<void> => {
    const done = wait(last).then(work);
    last = done.catch(() => undefined);
    return done;
  };
}

/** What all parts share, with the defaults of the options. */
export function runtimeOf({
  store,
  onEvent,
  keepDays = {},
  zones,
  work = {},
}: Pick<
  SchedulerOptions<JobHandlers>,
  "store" | "onEvent" | "keepDays" | "zones" | "work"
>): Runtime {
  const { jobs = 7, ledger = 90, evidence = 30 } = keepDays;
  const hasHandlers = Object.keys(work).length > 0;
  const watchers = new Set<() => void>();
  return {
    store,
    zones,
    retention: {
      jobSeconds: Math.round(jobs * DAY),
      // One service must not delete what another one on the same store is set to keep.
      mayShorten: (name) =>
        Object.hasOwn(work, name) || (!hasHandlers && keepDays.jobs !== undefined),
    },
    keep: {
      ledgerMs: Math.round(ledger * DAY) * 1000,
      evidenceMs: Math.round(evidence * DAY) * 1000,
    },
    watchers,
    emit(event) {
      for (const watcher of watchers) watcher();
      if (onEvent === undefined) return warn(event);
      try {
        const result: unknown = inNeutralContext(() => onEvent(event));
        if (typeof result === "object") Promise.resolve(result).catch(() => undefined);
      } catch {
        // An error of the listener stops no Job.
      }
    },
    newId: () => timedId(store.now()),
    failing: new Set(),
  };
}

const PROBLEMS =
  /^(job\.(failed|problem|notStopping)|schedule\.problem|work\.unknown|worker\.|store\.)/;

/** Where nobody listens, what went wrong is at least printed. */
function warn({ type, message }: SchedulerEvent): void {
  if (PROBLEMS.test(type)) inNeutralContext(() => process.emitWarning(message, "SchedulerWarning"));
}

/** A database that does not answer keeps nobody: what is not given back is lost by its lease. */
function soon(done: Promise<unknown>, graceSeconds = GRACE_SECONDS): Promise<void> {
  return waitAtMost(done, graceSeconds * 1000 + LATE_MS);
}

interface Running {
  readonly worker: Worker;
  stop(drainMs: number): Promise<void>;
}

type RunOptions = Pick<SchedulerOptions, "leaseSeconds" | "graceSeconds"> & {
  readonly concurrency: number;
};

function workerOptions(
  handlers: ReadonlyMap<string, Handler>,
  { concurrency, leaseSeconds = 30, graceSeconds = GRACE_SECONDS }: RunOptions,
): WorkerOptions {
  return {
    handlers,
    concurrency,
    leaseMs: Math.round(leaseSeconds * 1000),
    graceMs: graceSeconds * 1000,
  };
}

function run(
  runtime: Runtime,
  handlers: ReadonlyMap<string, Handler>,
  options: RunOptions,
): Running {
  const { graceSeconds = GRACE_SECONDS } = options;
  const { store } = runtime;
  // First, for a pool may be too small for it.
  let endNews: (() => void) | undefined = store.onNews((news) => {
    if (news === "jobs") for (const listener of [worker, resolver]) listener.wake();
    if (news === "changes") worker.renewSoon();
    if (news === "schedules") for (const decider of deciders) decider.wake();
  });
  const worker = startWorker(runtime, workerOptions(handlers, options));
  const deciders = Array.from({ length: store.writers }, () =>
    startLoop(runtime, scheduleDecider(runtime)),
  );
  const resolver = startResolver(runtime);
  const times = startLoop(runtime, () => passTime(runtime));
  const unknown = startLoop(runtime, unknownWork(runtime, handlers));
  return {
    worker,
    async stop(drainMs) {
      const loops = [...deciders, times, resolver, unknown].map((loop) => loop.stop());
      await soon(Promise.all([...loops, worker.stop(drainMs)]), graceSeconds + drainMs / 1000);
      // Last: cancellations and heartbeats use this connection during the drain.
      endNews?.();
      endNews = undefined;
    },
  };
}
