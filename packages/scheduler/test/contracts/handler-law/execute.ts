import { setImmediate, setTimeout } from "node:timers/promises";
import { compileFunction } from "node:vm";
import {
  ChildFailedError,
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  PermanentError,
  type Scheduler,
  type SchedulerEvent,
  StepTimeoutError,
} from "../../../src/index.ts";
import { internalOf } from "../../../src/stores/store.ts";
import { createTestScheduler, memoryStore, type TestScheduler } from "../../../src/testing.ts";
import { START } from "../../support/exchange.ts";
import { useUpAllowance } from "../../support/one-handler.ts";
import type { StoreAt } from "../flow.ts";
import {
  type EffectOptions,
  type Effects,
  effectsOf,
  type Host,
  Outage,
  show,
  Unlisted,
} from "./effects.ts";
import type { History } from "./oracle.ts";
import { MAX_DURATION, messagesOf, nodesOf, type Program, STARTS_AT } from "./programs.ts";
import { sourceOf } from "./source.ts";

/** A scheduler with a virtual clock, in milliseconds. */
interface Driver extends Partial<Pick<Host, "interrupt" | "ending">> {
  readonly calls: Pick<TestScheduler<JobHandlers>, "enqueue" | "send" | "job" | "cancel">;
  now(): number;
  /** Runs Jobs whenever the scheduler says that one is due. */
  runUntil(at: number): Promise<void>;
  /** Advances the clock and runs nothing. */
  skipTo(at: number): Promise<void>;
}

export type Deploy = (service: {
  /** The handlers for the next worker, as a new object in a new process. */
  load(): JobHandlers;
  onEvent(event: SchedulerEvent): void;
  /** Is called before a worker stores a call. */
  onWrite(method: string): void;
  readonly workers: Program["workers"];
}) => Driver;

export interface Execution extends History {
  /** The interruptions that took place. */
  readonly notes: readonly string[];
  readonly undoProblems: readonly string[];
}

/** More runs of one handler than this are an endless loop. */
const MAX_RESUMPTIONS = 500;
/** The methods of a store before which a worker can be interrupted. */
const WRITES = ["tryWriteSteps", "writeEntries", "markRead", "watch"];
let serial = 0;

/** Runs the program as a Job, sends its messages, and returns what happened. */
export async function execute(program: Program, deploy: Deploy): Promise<Execution> {
  const host: Host = {
    now: () => (driver.now() - origin) / 1000,
    ending: () => driver.ending?.(),
    interrupt: (kind) => driver.interrupt?.(kind),
  };
  const effects = effectsOf(program, host);
  const { load, lastEnd } = workOf(program, effects, host);
  const driver = deploy({
    load,
    workers: program.workers,
    onEvent() {},
    onWrite(method) {
      if (host.now() >= STARTS_AT) effects.point(`before ${method}`);
    },
  });
  const { calls } = driver;
  const origin = driver.now();
  const id = `job-${++serial}`;
  const status = async () => (await calls.job(id))?.status;
  const isFinished = async () => ["succeeded", "failed"].includes(`${await status()}`);
  const { from = Infinity, to = Infinity } = program.outage ?? {};
  const advance = async (seconds: number): Promise<void> => {
    const [at, fromAt, toAt] = [origin + seconds * 1000, origin + from * 1000, origin + to * 1000];
    if (driver.now() < fromAt) await driver.runUntil(Math.min(at, fromAt));
    if (at > fromAt && driver.now() < toAt) await driver.skipTo(Math.min(at, toAt));
    if (at > toAt) await driver.runUntil(at);
  };
  if (program.earlierJob) {
    const earlier = await calls.enqueue({ work: "parent", input: program.earlierJob });
    await driver.runUntil(origin);
    await calls.cancel(earlier.id);
  }
  await calls.enqueue({ work: "parent", id, input: [], delaySeconds: STARTS_AT, backoffLimit: 3 });
  for (const { name, key, value, at } of messagesOf(program)) {
    await advance(at);
    if (await isFinished()) break;
    await calls.send(id, name, value, { key });
  }
  const advanceFurther = () => advance((driver.now() - origin) / 1000 + 2 * MAX_DURATION);
  for (let round = 0; round < 30 && !(await isFinished()); round++) await advanceFurther();
  const job = await calls.job(id);
  if (!(await isFinished())) await calls.cancel(id);
  // Whatever the handler has left behind gets the time to run, which it must not.
  await advanceFurther();
  const { at, error } = lastEnd();
  const ends = { succeeded: `${at}: returns ${job?.result}`, failed: `${at}: throws ${error}` };
  const end = Reflect.get(ends, `${job?.status}`) ?? `is ${job?.status}`;
  const undoProblems = effects.undoProblems(program.hasUndo && job?.status !== "succeeded");
  return { runs: effects.runsUntil(at), notes: effects.notes, undoProblems, end };
}

/** The test scheduler, on which a pause stands for the absence of workers. It is one process. */
export const onTestScheduler: Deploy = ({ load, onEvent }) => {
  const work = load();
  const test = createTestScheduler({ now: START, work, onEvent });
  return {
    calls: test,
    now: () => test.now.getTime(),
    runUntil: (at) => test.runUntil(at),
    async skipTo(at) {
      for (const name of Object.keys(work)) await test.pauseWork(name);
      await test.runUntil(at);
      for (const name of Object.keys(work)) await test.resumeWork(name);
    },
  };
};

/** One store for all programs, whose workers take turns, and are replaced after an interruption. */
export function onStore(storeAt: StoreAt): Deploy {
  let now = START;
  const store = storeAt(() => now);
  const empty = memoryStore(() => now);
  return ({ load, onEvent, onWrite, workers }) => {
    const calls = createScheduler({ store });
    let ending: ReturnType<Host["ending"]>;
    let isPaused = false;
    const known = new Map<unknown, { work: JobHandlers; worker: Scheduler<JobHandlers> }>();
    let turn = 0;
    let stop = (): void => {};
    const connection = connectionTo(store, empty, (method) => {
      if (WRITES.includes(method)) onWrite(method);
      return ending === "loss";
    });
    /** Returns when something is due next. */
    const runWorker = async (): Promise<number> => {
      await internalOf(empty).open();
      const work = load();
      const name = workers[turn % workers.length];
      const own = name === null ? undefined : known.get(name);
      const worker =
        own?.work === work ? own.worker : createScheduler({ store: connection, work, onEvent });
      known.set(name, { work, worker });
      // The promises of the stop are made here, so that they are none of the handler's.
      const stopped = new Promise<void>((resolve) => {
        stop = resolve;
      }).then(() => worker.stop({ drainSeconds: 0 }));
      const { nextDueAt, count } = await worker.runDue();
      if (count > 0) turn += 1;
      if (!ending && !isPaused) return nextDueAt?.getTime() ?? Infinity;
      if (ending) await stopped;
      if (ending === "loss") await expireLeases();
      if (isPaused) await calls.resumeWork("parent");
      [ending, isPaused] = [undefined, false];
      known.delete(name);
      return now;
    };
    const expireLeases = async (): Promise<void> => {
      const leased = await store.listJobs({ only: "active", limit: 100 });
      await store.keepJobs(leased, -1);
    };
    return {
      calls,
      now: () => now,
      ending: () => ending,
      interrupt(kind) {
        if (kind === "rateLimit") isPaused = true;
        else if (kind !== "retry") {
          ending = kind;
          stop();
        }
      },
      async runUntil(at) {
        for (let round = 0; round < MAX_RESUMPTIONS; round++) {
          const next = await runWorker();
          now = Math.max(now, Math.min(next, at));
          if (next > at) return;
        }
        throw new Error(`something is still due after ${MAX_RESUMPTIONS} calls of runDue`);
      },
      async skipTo(at) {
        now = at;
      },
    };
  };
}

/** A worker's view of a store, which it cannot close. A lost worker's calls go to `empty`. */
function connectionTo<T extends object>(
  store: T,
  empty: T,
  isLost: (method: string) => boolean,
): T {
  const fields = Reflect.ownKeys(store).map((key) => {
    const [own, other] = [store, empty].map((part): unknown => Reflect.get(part, key));
    if (key === "close") return [key, async () => {}];
    if (typeof own === "function" && typeof other === "function") {
      return [key, (...args: unknown[]) => (isLost(String(key)) ? other : own)(...args)];
    }
    return [key, own && other && typeof own === "object" ? connectionTo(own, other, isLost) : own];
  });
  return Object.fromEntries(fields);
}

/** Changes an input or an error, and throws if it shows the change of another run. */
function change(value: { changedInRun?: number }, run: number): void {
  value.changedInRun ??= run;
  if (value.changedInRun !== run) throw new PermanentError("an earlier run has changed this value");
}

function errorsIn(value: unknown): object[] {
  if (value instanceof Error) return [value];
  return typeof value === "object" && value ? Object.values(value).flatMap(errorsIn) : [];
}

/** The handler of the program and those of its children. */
function workOf(program: Program, { effect, got, guard, undo }: Effects, host: Host) {
  let lastEnd: { readonly at?: number; readonly error?: string } = {};
  let resumptions = 0;
  const globals = { setImmediate, setTimeout, PermanentError, ChildFailedError, Unlisted, guard };
  const source = `return async ({ step, receive, children, patched }, at, got, effect) => {\n${sourceOf(program)}\n};`;
  const body = compileFunction(source, Object.keys(globals))(...Object.values(globals));
  // A process knows a handler by its function, so a new function stands for a new process.
  const newHandler =
    () =>
    async (context: HandlerContext): Promise<unknown> => {
      if (context.input === "waited") return context.receive("nothing", { timeoutSeconds: 1 });
      if (context.input === "usedUpAllowance") return useUpAllowance();
      const run = ++resumptions;
      let events = 0;
      const count = () => events++ === program.allowanceEndsAfter && useUpAllowance();
      const counted: typeof effect = (...given) => {
        const body = effect(...given);
        return (context) => {
          count();
          return body(context);
        };
      };
      count();
      const at = (seconds: number) => new Date(Number(context.enqueuedAt) + seconds * 1000);
      // A branch can outlive its worker, and what it then gets has no effect.
      const note = (value: unknown) => {
        count();
        for (const error of errorsIn(value)) change(error, run);
        return context.signal.aborted && !host.ending() ? value : got(value);
      };
      try {
        change(context.input as object, run);
        if (run > MAX_RESUMPTIONS) throw new PermanentError("resumed without end");
        const result = show(await body(context, at, note, counted));
        lastEnd = { at: host.now() };
        return result;
      } catch (error) {
        lastEnd = { at: host.now(), error: show(error) };
        // Only an interruption is retried.
        const isOwn = [TypeError, AggregateError, StepTimeoutError].some(
          (type) => error instanceof type,
        );
        throw isOwn ? new PermanentError("the program has thrown", { cause: error }) : error;
      }
    };
  const child = (options: EffectOptions) => ({
    handler: ({ input }: HandlerContext<string>) =>
      effect(input, "", { ...options, isChild: true })(),
  });
  const steps = nodesOf(program.body).filter((node) => node.kind === "step");
  const undoes = program.hasUndo ? Object.fromEntries(steps.map(({ name }) => [name, undo])) : {};
  const newWork = () => ({
    parent: { handler: newHandler(), errors: [Outage], undo: undoes },
    succeeds: child({}),
    fails: child({ throws: PermanentError }),
  });
  let loaded = { work: newWork(), resumptions };
  const load = (): JobHandlers => {
    if (program.changesProcess && resumptions > loaded.resumptions)
      loaded = { work: newWork(), resumptions };
    return loaded.work;
  };
  return { load, lastEnd: () => lastEnd };
}
