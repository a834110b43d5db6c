import { once } from "node:events";
import { SpanStatusCode } from "@opentelemetry/api";
import { expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  defineWork,
  type JobContext,
  PermanentError,
  type Scheduler,
  type WorkDefinition,
} from "../../src/index.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import { installSdk } from "../support/opentelemetry.ts";
import { connectionTo, newFile } from "../support/sqlite.ts";
import { eventually } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

type Connection = ReturnType<typeof connectionTo>;

interface Case extends Omit<WorkDefinition, "handler"> {
  readonly handler: (context: JobContext, own: Connection) => unknown;
  /** What the test does once the handler has started. */
  readonly meanwhile?: (scheduler: Scheduler, own: Connection) => unknown;
}

const fail = (error: unknown) => () => Promise.reject(error);
const returns = ({ signal }: JobContext) => signal.aborted || once(signal, "abort").then(() => 1);
const throws = async (context: JobContext) => {
  await returns(context);
  context.signal.throwIfAborted();
};
const snoozes = async (context: JobContext) => {
  await returns(context);
  return context.snooze({ seconds: 600 });
};
const hangs = () => new Promise(() => undefined);
const snoozesInStep = ({ step, snooze }: JobContext) => step("a", () => snooze({ seconds: 600 }));
const completes = (end: string) => async (context: JobContext, own: Connection) => {
  own.exec("begin immediate");
  await context.complete({ transaction: own });
  own.exec(end);
};

const deadline = { defaults: { attemptDeadlineSeconds: 1 } };
const cancel: Pick<Case, "meanwhile"> = { meanwhile: (scheduler) => scheduler.cancel("job") };
const stop: Pick<Case, "meanwhile"> = {
  meanwhile: (scheduler) => scheduler.stop({ drainSeconds: 0 }),
};
const lose: Pick<Case, "meanwhile"> = {
  meanwhile: (_, own) => own.exec("delete from mesh_jobs"),
};

/** Accepts an input when it is enqueued, and no longer when it is handled. */
function stricterSchema() {
  let calls = 0;
  const validate = (value: unknown) => (calls++ ? { issues: [{ message: "no" }] } : { value });
  return { "~standard": { validate } };
}

const CASES: readonly (readonly [string, outcome: string, type: string | undefined, Case])[] = [
  ["returns", "succeeded", undefined, { handler: () => 1 }],
  ["throws", "failed", "TypeError", { handler: fail(new TypeError("no address")) }],
  ["throws undefined", "failed", "Error", { handler: fail(undefined) }],
  ["gives up", "failed", "PermanentError", { handler: fail(new PermanentError("no")) }],
  ["has invalid input", "failed", "Error", { input: stricterSchema(), handler() {} }],
  ["returns at its deadline", "failed", "deadlineExceeded", { ...deadline, handler: returns }],
  ["throws at its deadline", "failed", "deadlineExceeded", { ...deadline, handler: throws }],
  ["snoozes at its deadline", "failed", "deadlineExceeded", { ...deadline, handler: snoozes }],
  ["ignores its deadline", "failed", "deadlineExceeded", { ...deadline, handler: hangs }],
  ["returns when cancelled", "cancelled", undefined, { ...cancel, handler: returns }],
  ["throws when cancelled", "cancelled", undefined, { ...cancel, handler: throws }],
  ["ignores a cancel", "cancelled", undefined, { ...cancel, handler: hangs }],
  ["returns without its lease", "lost", "leaseLost", { ...lose, handler: returns }],
  ["throws without its lease", "lost", "leaseLost", { ...lose, handler: throws }],
  ["returns at a shutdown", "succeeded", undefined, { ...stop, handler: returns }],
  ["throws at a shutdown", "interrupted", undefined, { ...stop, handler: throws }],
  ["ignores a shutdown", "interrupted", undefined, { ...stop, handler: hangs }],
  ["snoozes", "snoozed", undefined, { handler: ({ snooze }) => snooze({ seconds: 600 }) }],
  ["snoozes in a step", "snoozed", undefined, { handler: snoozesInStep }],
  [
    "snoozes under middleware that wraps errors",
    "snoozed",
    undefined,
    {
      handler: snoozesInStep,
      middleware: [(_, next) => next().catch((cause) => fail(new Error("wrapped", { cause }))())],
    },
  ],
  ["commits complete", "succeeded", undefined, { handler: completes("commit") }],
  ["rolls complete back", "failed", "notCommitted", { handler: completes("rollback") }],
  [
    "throws after it committed complete",
    "succeeded",
    undefined,
    { handler: (...given) => completes("commit")(...given).then(fail(new Error("late"))) },
  ],
];

it.each(CASES)("an attempt that %s is reported as %s", async (_, outcome, type, given) => {
  const { handler, meanwhile, ...definition } = given;
  const sdk = installSdk();
  const file = newFile();
  const own = connectionTo(file);
  let hasStarted = false;
  const mail = defineWork({
    ...definition,
    handler(context) {
      hasStarted = true;
      return handler(context, own);
    },
  });
  const scheduler: Scheduler = createScheduler({
    store: sqliteStore(file),
    work: { mail },
    graceSeconds: 1,
    leaseSeconds: 3,
    onEvent() {},
  });
  onTestFinished(() => scheduler.stop());
  await scheduler.enqueue({ work: "mail", id: "job", backoffLimit: 0 });
  await scheduler.start();
  if (meanwhile !== undefined) {
    await eventually(() => hasStarted).toBe(true);
    await scheduler.counts();
    await meanwhile(scheduler, own);
  }
  await eventually(sdk.spans).toHaveLength(1);
  const [span] = sdk.spans();
  const messaging = {
    "messaging.system": "mesh",
    "messaging.operation.name": "work",
    "messaging.operation.type": "process",
    "messaging.destination.name": "mail",
  };
  expect(span?.name).toBe("work mail");
  expect(span?.attributes).toMatchObject({ ...messaging, "mesh.outcome": outcome });
  expect(span?.attributes["error.type"]).toBe(type);
  expect(span?.status.code).toBe(type ? SpanStatusCode.ERROR : SpanStatusCode.UNSET);
  expect(await sdk.series("mesh.attempt.duration")).toMatchObject([
    { value: 1, attributes: { "mesh.work": "mail", "mesh.outcome": outcome } },
  ]);
  const processed = await sdk.series("messaging.process.duration");
  expect(processed.map(({ attributes }) => attributes)).toEqual([
    { ...messaging, "error.type": type },
  ]);
});
