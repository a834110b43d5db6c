import { onTestFinished, vi } from "vitest";
import { watchers } from "../../src/handlers/steps/steps.ts";
import type { HandlerContext } from "../../src/index.ts";
import { inRegion } from "../../src/model/neutral-context.ts";
import { createTestScheduler } from "../../src/testing.ts";

/** A test scheduler whose only handler is `a`. `run` takes one Job to its end. */
export function schedulerOf(handler: (context: HandlerContext) => unknown, fields: object = {}) {
  const test = createTestScheduler({ now: 0, work: { a: { ...fields, handler } } });
  const warnings = () => test.events.filter(({ type }) => type === "worker.warning");
  const run = async (input?: unknown) =>
    test.waitFor((await test.enqueue({ work: "a", input })).id, { timeoutSeconds: 1e7 });
  return { test, run, warnings: () => warnings().map(({ code }) => code) };
}

/** The same, after an earlier Job has used up the allowance, so that the next run is not watched. */
export async function unwatchedSchedulerOf(...[handler, fields]: Parameters<typeof schedulerOf>) {
  const isEarlier = ({ input }: HandlerContext) => input === "earlier";
  const own = (context: HandlerContext) =>
    isEarlier(context) ? useUpAllowance() : handler(context);
  const world = schedulerOf(own, fields);
  await world.run("earlier");
  return world;
}

/** Makes more promises than any running handler is watched for, unless it has waited. */
export function useUpAllowance(): void {
  inRegion(undefined, () => {
    for (let count = 0; count < 10_100; count += 1) void Promise.resolve();
  });
}

/** For `describe.each`: whether a run is watched must not change its result. */
export const WATCHED_OR_NOT = [
  [
    "within the allowance",
    async (...given: Parameters<typeof schedulerOf>) => schedulerOf(...given),
  ],
  ["after the allowance", unwatchedSchedulerOf],
] as const;

/** The same, and as on Bun and Deno. */
export const EVERY_TRACKING = [
  ...WATCHED_OR_NOT,
  [
    "without hooks",
    async (...given: Parameters<typeof schedulerOf>) => {
      const spy = vi.spyOn(watchers, "withHooks").mockReturnValue(undefined);
      onTestFinished(() => spy.mockRestore());
      return schedulerOf(...given);
    },
  ],
] as const;
