import { setImmediate, setTimeout } from "node:timers/promises";
import { compileFunction } from "node:vm";
import {
  ChildFailedError,
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  PermanentError,
} from "../../../src/index.ts";
import { createTestScheduler, type TestScheduler } from "../../../src/testing.ts";
import { START } from "../../support/exchange.ts";
import type { StoreAt } from "../flow.ts";
import type { History, Run } from "./oracle.ts";
import { MAX_DURATION, messagesOf, type Program, STARTS_AT } from "./programs.ts";
import { sourceOf } from "./source.ts";

/** A scheduler with a virtual clock, in milliseconds. */
interface Driver {
  readonly calls: Pick<TestScheduler<JobHandlers>, "enqueue" | "send" | "job" | "cancel">;
  now(): number;
  /** Runs Jobs whenever the scheduler says that one is due. */
  runUntil(at: number): Promise<void>;
  /** Advances the clock and runs nothing. */
  skipTo(at: number): Promise<void>;
}

export type Deploy = (work: JobHandlers) => Driver;

export interface Execution extends History {
  /** Whether Mesh has warned that a plain await decided a race, which no replay can repeat. */
  readonly hasPlainWinner: boolean;
}

/** More runs of one handler than this are an endless loop. */
const MAX_RESUMPTIONS = 500;
let serial = 0;

/** Runs the program as a Job, sends its messages, and returns what happened. */
export async function execute(program: Program, deploy: Deploy): Promise<Execution> {
  const { work, runs, lastEnd } = workOf(program, () => (driver.now() - origin) / 1000);
  const driver = deploy(work);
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
  await calls.enqueue({ work: "parent", id, delaySeconds: STARTS_AT, backoffLimit: 0 });
  for (const { name, value, at } of messagesOf(program)) {
    await advance(at);
    if (await isFinished()) break;
    await calls.send(id, name, value);
  }
  const advanceFurther = () => advance((driver.now() - origin) / 1000 + 2 * MAX_DURATION);
  for (let round = 0; round < 30 && !(await isFinished()); round++) await advanceFurther();
  const job = await calls.job(id);
  if (!(await isFinished())) await calls.cancel(id);
  // Whatever the handler has left behind gets the time to run, which it must not.
  await advanceFurther();
  const { at, error } = lastEnd();
  const hasPlainWinner = job?.logs?.some(({ text }) => text.includes("decided a race")) ?? false;
  const ends = { succeeded: `${at}: returns ${job?.result}`, failed: `${at}: throws ${error}` };
  const end = Reflect.get(ends, `${job?.status}`) ?? `is ${job?.status}`;
  return { runs, end, hasPlainWinner };
}

/** The test scheduler, on which a pause stands for the absence of workers. */
export const onTestScheduler: Deploy = (work) => {
  const test = createTestScheduler({ now: START, work });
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

/** One store for all programs, with a new scheduler for each instant. */
export function onStore(storeAt: StoreAt): Deploy {
  let now = START;
  const store = storeAt(() => now);
  return (work) => ({
    calls: createScheduler({ store }),
    now: () => now,
    async runUntil(at) {
      for (let round = 0; round < MAX_RESUMPTIONS; round++) {
        const { nextDueAt } = await createScheduler({ store, work, onEvent() {} }).runDue();
        const next = nextDueAt?.getTime() ?? Infinity;
        now = Math.max(now, Math.min(next, at));
        if (next > at) return;
      }
      throw new Error(`something is still due after ${MAX_RESUMPTIONS} calls of runDue`);
    },
    async skipTo(at) {
      now = at;
    },
  });
}

interface EffectOptions {
  readonly takes?: () => unknown;
  readonly throws?: new (message: string) => Error;
}

/** The handler of the program and those of its children, which record what they do. */
function workOf(program: Program, now: () => number) {
  const runs: Run[] = [];
  let lastEnd: { readonly at?: number; readonly error?: string } = {};
  let resumptions = 0;
  const effect = (label: string, values: unknown, { takes, throws }: EffectOptions = {}) => {
    const seen = show(values);
    return async (): Promise<string> => {
      const isFirst = !runs.some((run) => run.label === label);
      runs.push({ label, at: now(), seen });
      if (takes) await takes();
      if (throws && isFirst) throw Object.assign(new throws(label), { label });
      return label;
    };
  };
  const globals = { effect, setImmediate, setTimeout, PermanentError, ChildFailedError };
  const source = `return async ({ step, receive, children }) => {\n${sourceOf(program)}\n};`;
  const body = compileFunction(source, Object.keys(globals))(...Object.values(globals));
  const handler = async (context: HandlerContext): Promise<string> => {
    try {
      if (++resumptions > MAX_RESUMPTIONS) throw new PermanentError("resumed without end");
      const result = show(await body(context));
      lastEnd = { at: now() };
      return result;
    } catch (error) {
      lastEnd = { at: now(), error: show(error) };
      throw error;
    }
  };
  const child = (options: EffectOptions) => ({
    handler: ({ input }: HandlerContext<string>) => effect(input, "", options)(),
  });
  const work = {
    parent: { handler },
    succeeds: child({}),
    fails: child({ throws: PermanentError }),
  };
  return { work, runs, lastEnd: () => lastEnd };
}

/** A value or an error in the notation of the oracle. */
function show(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (value instanceof ChildFailedError) return `ChildFailedError(${value.index})`;
  if (value instanceof AggregateError) return `AggregateError${show(value.errors)}`;
  if (value instanceof Error) {
    return `${value.constructor.name}(${value.message}, ${Reflect.get(value, "label")})`;
  }
  if (typeof value !== "object" || value === null) return String(value);
  // An outcome of `Promise.allSettled` or of `children`.
  const outcome = value as Record<string, unknown>;
  return show(outcome.value ?? outcome.reason ?? outcome.result ?? (outcome.error && "failed"));
}
