import type { HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

/** A test scheduler whose only handler is `a`. `run` takes one Job to its end. */
export function schedulerOf(handler: (context: HandlerContext) => unknown, fields: object = {}) {
  const test = createTestScheduler({ now: 0, work: { a: { ...fields, handler } } });
  const warnings = () => test.events.filter(({ type }) => type === "worker.warning");
  const run = async (input?: unknown) =>
    test.waitFor((await test.enqueue({ work: "a", input })).id, { timeoutSeconds: 1e7 });
  return { test, run, warnings: () => warnings().map(({ code }) => code) };
}
