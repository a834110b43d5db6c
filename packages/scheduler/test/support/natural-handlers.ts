// Handlers as a user would write them, which jobs/builds.test.ts builds in several ways.

import { setTimeout } from "node:timers/promises";
import type { HandlerContext } from "../../src/index.ts";

/** Records a side effect and returns its name. The first call for a "flaky" name throws. */
type Effect = (name: string) => string;

const TIMEOUT = { timeoutSeconds: 1_000 };

const isSnooze = (error: unknown): boolean => (error as { code?: string }).code === "snoozed";
const query = (): Promise<string> => setTimeout(10, "Ada");

/** Tries three times, as a package such as p-retry does. */
export async function retry<T>(run: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await run();
    } catch (error) {
      if (isSnooze(error) || count === 3) throw error;
      await setTimeout(10);
    }
  }
}

/** New functions, which no process has seen. Each returns at once for the input "skip". */
export function naturalHandlers(effect: Effect, withRetry = retry) {
  async function ask({ step, receive }: HandlerContext, name: string): Promise<unknown> {
    await step(`ask ${name}`, () => effect(`ask ${name}`));
    const reply = await receive(name, TIMEOUT);
    await step(`thank ${name}`, () => effect(`thank ${name}`));
    return reply;
  }

  async function askAndRelease(context: HandlerContext, name: string): Promise<unknown> {
    try {
      return await ask(context, name);
    } finally {
      await query();
    }
  }

  return {
    async retryBesideWait({ input, step, receive }) {
      if (input === "skip") return;
      return await Promise.all([
        withRetry(() => step("mail", () => effect("flaky mail"))),
        receive("approval", TIMEOUT),
      ]);
    },

    async queryInBranch({ input, step, receive }) {
      if (input === "skip") return;
      const notify = async () => {
        const user = await query();
        return step("mail", () => effect(`mail ${user}`));
      };
      return await Promise.all([notify(), receive("approval", TIMEOUT)]);
    },

    async queryBeforeFirstCall({ input, step, receive }) {
      if (input === "skip") return;
      const user = query();
      const approval = await receive("approval", TIMEOUT);
      const name = await user;
      return [approval, await step("mail", () => effect(`mail ${name}`))];
    },

    async branchBeforeFirstCall({ input, step, receive }) {
      if (input === "skip") return;
      const mail = query().then((user) => step("mail", () => effect(`mail ${user}`)));
      return [await receive("approval", TIMEOUT), await mail];
    },

    async helpersInTurn(context) {
      if (context.input === "skip") return;
      const review = ask(context, "review");
      const approval = ask(context, "approval");
      return [await review, await approval];
    },

    async nestedHelpersWithFinally(context) {
      if (context.input === "skip") return;
      const review = askAndRelease(context, "review");
      const approval = askAndRelease(context, "approval");
      return [await review, await approval];
    },

    async awaitedAgain({ input, step, receive }) {
      if (input === "skip") return;
      const approval = receive("approval", TIMEOUT);
      const first = await Promise.race([
        approval,
        step("remind", () => effect("remind"), { delaySeconds: 50 }),
      ]);
      return [first, await approval, await step("ship", () => effect("ship"))];
    },

    async loserWithCatch({ input, step, receive }) {
      if (input === "skip") return;
      const cancel = step("cancel", () => effect("cancel"), { delaySeconds: 150 });
      const first = await Promise.race([receive("approval", TIMEOUT), cancel]);
      cancel.catch(() => {});
      return [first, await receive("review", TIMEOUT)];
    },

    async loserWithThen({ input, step, receive, log }) {
      if (input === "skip") return;
      const cancel = step("cancel", () => effect("cancel"), { delaySeconds: 150 });
      const first = await Promise.race([receive("approval", TIMEOUT), cancel]);
      void cancel.then(log);
      return [first, await receive("review", TIMEOUT)];
    },

    async fallback({ input, step, receive }) {
      if (input === "skip") return;
      let payment: string;
      try {
        payment = await step("card", () => effect("flaky card"));
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        payment = await step("invoice", () => effect("invoice"));
      }
      return [payment, await receive("approval", TIMEOUT)];
    },

    async withChildren({ input, step, children }) {
      if (input === "skip") return;
      const parts = await children("parts", [
        { work: "child", input: "north", delaySeconds: 20 },
        { work: "child", input: "south", delaySeconds: 10 },
      ]);
      await step("merge", () => effect("merge"));
      return parts.map(({ result }) => result);
    },

    async waitInStep(context) {
      if (context.input === "skip") return;
      const approval = await context.step("approve", async () => await ask(context, "approval"));
      return [approval, await context.receive("review", TIMEOUT)];
    },
  } satisfies Record<string, (context: HandlerContext) => Promise<unknown>>;
}
