import { onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { intercept } from "../support/intercept.ts";

export type Handler = (context: HandlerContext) => unknown;

export const DAY = { timeoutSeconds: 86_400 };

/** Enough calls that the handler is kept at its next wait. */
export async function manySteps({ step }: HandlerContext): Promise<void> {
  for (let i = 0; i < 20; i += 1) await step("early", () => i, { key: `${i}` });
}

/** One Job of the handler `a`, which schedulers on one store run when the test says so. */
export function jobOn(storeAt: StoreAt, job: object = {}) {
  const clock = { now: 1_000_000 };
  const store = storeAt(() => clock.now);
  const client = createScheduler({ store, onEvent() {} });
  onTestFinished(() => client.stop());
  const enqueued = client.enqueue({ work: "a", id: "job", ...job });
  /** A process with this code. It counts its invocations of the handler, and what it reads. */
  const worker = (handler: Handler, fields: object = {}) => {
    const counts = { invocations: 0, journalBytes: 0 };
    const resume: typeof store.waits.resume = async (...given) => {
      const read = await store.waits.resume(...given);
      for (const { value } of read.journal) counts.journalBytes += value?.length ?? 0;
      return read;
    };
    const a = (context: HandlerContext) => {
      counts.invocations += 1;
      return handler(context);
    };
    const scheduler = createScheduler({
      store: intercept(store, { waits: { resume }, close: async () => {} }, { mayBeUnused: true }),
      work: { a: { ...fields, handler: a }, echo: ({ input }: HandlerContext) => input },
      onEvent() {},
    });
    onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
    /** Runs what is due after this many seconds. */
    const run = async (seconds = 0): Promise<void> => {
      await enqueued;
      clock.now += seconds * 1000;
      await scheduler.runDue();
    };
    return { scheduler, counts, run };
  };
  return {
    client,
    store,
    worker,
    send: (name: string, value: unknown = true) => client.send("job", name, value),
    job: async () =>
      (await client.job("job")) as NonNullable<Awaited<ReturnType<typeof client.job>>>,
  };
}
