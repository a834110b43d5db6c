// Vitest fails the run at an unhandled rejection, as Node.js would end the process.
import { setTimeout } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { WAIT } from "../support/exchange.ts";
import { WATCHED_OR_NOT } from "../support/one-handler.ts";
import { isBun } from "../support/runtime.ts";

type Step = HandlerContext["step"];
/** `slow` is the function of a step that ends after its Job. */
type Body = (step: Step, slow: () => Promise<unknown>) => unknown;

const fail = () => Promise.reject(new Error("the audit log is down"));
const NOT_ENDED = 'the step "audit" had not ended';
const IGNORED = "has ignored the failure of a call";
const TOO_LATE = "was called after the handler had returned";

const DIRECT: [string, string, Body][] = [
  ["succeeds after its Job", NOT_ENDED, (step, slow) => step("audit", slow)],
  ["fails after its Job", NOT_ENDED, (step, slow) => step("audit", () => slow().then(fail))],
  ["has a catch", NOT_ENDED, (step, slow) => step("audit", slow).catch(() => {})],
  ["fails before the handler ends", `${IGNORED}: Error: the audit`, (step) => step("audit", fail)],
  ["is invalid", "needs a function", (step) => step("audit", undefined as never)],
];

const IN_FUNCTIONS: [string, string, Body][] = [
  ["has a then", NOT_ENDED, (step, slow) => step("audit", slow).then(String)],
  ["is in a Promise.all", NOT_ENDED, (step, slow) => Promise.all([step("audit", slow)])],
  [
    "is in an async function",
    NOT_ENDED,
    async (step, slow) => [await step("audit", slow), await step("next", () => {})],
  ],
  [
    "repeats its name in forEach",
    "is used twice",
    (step) => [1, 2].forEach(async () => void (await step("audit", () => {}))),
  ],
  [
    "returns what cannot be stored",
    "its result was not stored",
    (step) => step("audit", () => new Map()).then(String),
  ],
  [
    "is called after its Job",
    TOO_LATE,
    async (step, slow) => [await slow(), await step("audit", () => {}).then(String)],
  ],
];

describe.each(WATCHED_OR_NOT)("%s", (_, schedulerOf) => {
  async function logOf(body: (step: Step, slow: () => Promise<unknown>) => Promise<unknown>) {
    let release = (): void => {};
    const ended = new Promise<void>((resolve) => {
      release = resolve;
    });
    const { test, run } = await schedulerOf(({ step }) => body(step, () => ended));
    const { id, status } = await run();
    release();
    // Whatever the Job has left behind ends meanwhile.
    await setTimeout(20);
    const lines = async () => ((await test.job(id))?.logs ?? []).map(({ text }) => text);
    return { status, lines };
  }

  it.each([...DIRECT, ...(isBun ? [] : IN_FUNCTIONS)])(
    "a step that nothing awaits and that %s is in the Job's log",
    async (_, line, body) => {
      const { status, lines } = await logOf(async (step, slow) => {
        void body(step, slow);
        await setTimeout(10);
      });
      expect(status).toBe("succeeded");
      await expect.poll(lines, WAIT).toContainEqual(expect.stringContaining(line));
    },
  );

  it.skipIf(isBun)(
    "a step that follows the end of a Job with other steps is in its log",
    async () => {
      const { lines } = await logOf(async (step, slow) => {
        await step("charge", () => {});
        void slow().then(() => step("audit", () => {}));
      });
      await expect.poll(lines, WAIT).toEqual([expect.stringContaining(TOO_LATE)]);
    },
  );

  it.each<[string, Body]>([
    ["the loser of a race", (step, slow) => Promise.race([step("a", slow), step("b", () => 1)])],
    [
      "the loser of Promise.any",
      (step, slow) => Promise.any([step("a", slow), step("b", () => 1)]),
    ],
    ["a caught failure", (step) => step("a", fail).catch(String)],
    [
      "a failure that is awaited later",
      async (step) => {
        const early = step("a", fail);
        await step("b", () => setTimeout(10));
        await early.catch(String);
      },
    ],
  ])("%s neither holds the Job nor is reported", async (_, body) => {
    const { status, lines } = await logOf(async (step, slow) => body(step, slow));
    expect([status, await lines()]).toEqual(["succeeded", []]);
  });

  it.skipIf(isBun)(
    "the cancellation of a Job is no unhandled rejection of a later branch",
    async () => {
      const { test, run } = await schedulerOf(async ({ id, step }) => {
        await step("cancel", () => test.cancel(id).then(() => setTimeout(10)));
        void (async () => [await step("audit", () => {})])();
        await setTimeout(20);
      });
      expect((await run()).status).toBe("cancelled");
    },
  );
});
