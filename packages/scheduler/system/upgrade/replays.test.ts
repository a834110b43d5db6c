// Jobs that 0.5.0 has left waiting or failed stay on their branch.

import { setTimeout } from "node:timers/promises";
import type { HandlerContext } from "@mesh/scheduler";
import { describe, expect, it } from "vitest";
import { buildRelease, buildWorkTree } from "./releases.ts";
import { sharedStore } from "./stores.ts";

const current = await buildWorkTree();
const lastRelease = await buildRelease("5172e100");
const DAY = { timeoutSeconds: 86_400 };

class Declined extends Error {}

type Run = (name: string, error?: Error) => Promise<unknown>;
type Body = (run: Run, context: HandlerContext) => Promise<unknown>;

describe.each(["PostgreSQL", "SQLite"])("a Job of 0.5.0 on %s", (kind) => {
  /** A step with an error throws it in its first run only. */
  async function resume(body: Body, backoffLimit = 0) {
    const calls: string[] = [];
    const handler = (context: HandlerContext) =>
      body(
        (name, error) =>
          context.step(name, () => {
            calls.push(name);
            if (error && calls.indexOf(name) === calls.length - 1) throw error;
          }),
        context,
      );
    const connect = sharedStore(kind);
    const old = connect(lastRelease, { a: { handler } });
    await old.enqueue({ work: "a", id: "j", backoffLimit });
    await old.runDue();
    await old.stop();
    const scheduler = connect(current, { a: { handler } });
    await scheduler.retry("j");
    await scheduler.send("j", "go", "yes");
    await scheduler.runDue();
    const job = await scheduler.job("j");
    return [job?.status, calls.join(" "), job?.result];
  }

  it.each([new Error("no"), new Declined("no")])("keeps its fallback after %o", async (error) => {
    const body: Body = async (run, { receive }) => {
      await run("card", error).catch(() => run("invoice"));
      await receive("go", DAY);
      await run("ship", new Error("down"));
    };
    expect(await resume(body, 1)).toEqual(["succeeded", "card invoice ship ship", undefined]);
  });

  it("keeps a step that its retry has repeated", async () => {
    const body: Body = async (run, { receive }) => {
      const paidBy = await run("card", new Error("no")).then(
        () => "card",
        () => run("invoice").then(() => "invoice"),
      );
      await run("ship", new Error("down"));
      await receive("go", DAY);
      return paidBy;
    };
    expect(await resume(body, 1)).toEqual(["succeeded", "card invoice ship card ship", "card"]);
  });

  it("keeps its fallback in a manual retry", async () => {
    const body: Body = async (run) => {
      await run("card", new Error("no")).catch(() => run("invoice"));
      await run("ship", new Error("down"));
    };
    expect(await resume(body)).toEqual(["succeeded", "card invoice ship ship", undefined]);
  });

  it("opens a wait that has timed out in a manual retry", async () => {
    const body: Body = async (_, { receive }) =>
      (await receive("go", { timeoutSeconds: 0 })) ?? Promise.reject(new Error("late"));
    expect(await resume(body)).toEqual(["succeeded", "", "yes"]);
  });

  it("keeps the timer as the winner of a race, and a Date as a string", async () => {
    const body: Body = async (_, { step, receive }) => {
      const at = await step("at", () => new Date(0));
      const slow = step("screen", () => setTimeout(200, "clear"));
      const verdict = await Promise.race([slow, setTimeout(50, "timeout")]);
      await receive("go", DAY);
      return [verdict, at];
    };
    expect(await resume(body)).toEqual(["succeeded", "", ["timeout", new Date(0).toJSON()]]);
  });
});
