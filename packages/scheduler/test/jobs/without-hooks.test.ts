// Bun and Deno have no promise hooks.
import { promiseHooks } from "node:v8";
import { beforeAll, expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";
import { waitsContract } from "../contracts/waits.ts";

beforeAll(() => {
  const { createHook } = promiseHooks;
  // The `AsyncLocalStorage` of Node.js itself needs them.
  promiseHooks.createHook = (hooks) => {
    if (new Error().stack?.split("\n")[2]?.includes("with-hooks.ts")) {
      throw new Error("not implemented");
    }
    return createHook(hooks);
  };
  return () => Reflect.set(promiseHooks, "createHook", createHook);
});

waitsContract("a runtime without promise hooks", memoryStore);

it.each<["race" | "any" | "all", () => unknown]>([
  ["race", () => "quote"],
  ["any", () => "quote"],
  ["all", () => Promise.reject(new Error("no quote"))],
])("a step that decides Promise.%s drops a delayed one", async (combinator, quote) => {
  const done: string[] = [];
  async function handler({ step }: HandlerContext) {
    const late = step("late", () => done.push("late"), { delaySeconds: 10 });
    const combine: (calls: Promise<unknown>[]) => Promise<unknown> = Promise[combinator];
    await combine.call(Promise, [late, step("quote", quote)]).catch(String);
    await step("end", () => done.push("end"), { delaySeconds: 20 });
  }
  const test = createTestScheduler({ now: 0, work: { a: { handler } } });
  await test.waitFor((await test.enqueue({ work: "a" })).id);
  expect(done).toEqual(["end"]);
});
