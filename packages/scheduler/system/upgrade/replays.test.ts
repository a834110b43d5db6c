// Jobs that 0.5.0 and 0.6.0 have left waiting or failed stay on their branch.

import { setTimeout } from "node:timers/promises";
import type { HandlerContext } from "@mesh/scheduler";
import { describe, expect, it } from "vitest";
import { buildRelease, buildWorkTree } from "./releases.ts";
import { sharedStore } from "./stores.ts";

const current = await buildWorkTree();
const releases = {
  "0.5.0": await buildRelease("5172e100"),
  "0.6.0": await buildRelease("404e81f9"),
};
const DAY = { timeoutSeconds: 86_400 };

class Declined extends Error {}

type Run = (name: string, error?: Error) => Promise<unknown>;
type Body = (run: Run, context: HandlerContext) => Promise<unknown>;

describe.each([
  ["0.5.0", "PostgreSQL"],
  ["0.5.0", "SQLite"],
  ["0.6.0", "PostgreSQL"],
  ["0.6.0", "SQLite"],
] as const)("a Job of %s on %s", (version, kind) => {
  /** A step with an error throws it in its first run only. */
  async function resume(body: Body, backoffLimit = 0, forces: boolean[] = []) {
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
    const old = connect(releases[version], { a: { handler } });
    await old.enqueue({ work: "a", id: "j", backoffLimit });
    await old.runDue();
    await old.stop();
    const scheduler = connect(current, {
      a: { handler },
      part: ({ input }: HandlerContext) => input,
    });
    await scheduler.retry("j");
    await scheduler.send("j", "go", "yes");
    await scheduler.runDue();
    for (const force of forces) {
      expect(await scheduler.retry("j", { force })).toBe(true);
      await scheduler.runDue();
    }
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

  it("keeps its children after a deploy adds a field to them", async () => {
    let runs = 0;
    const body: Body = async (_, { children }) => {
      const added = ++runs > 1 && { format: "csv" };
      const jobs = ["a", "b"].map((file) => ({ work: "part", input: { file, ...added } }));
      return (await children("files", jobs)).map(({ result }) => result);
    };
    expect(await resume(body)).toEqual(["succeeded", "", [{ file: "a" }, { file: "b" }]]);
  });

  it.runIf(version === "0.5.0").each([
    [[], "failed", "card invoice"],
    [[false], "failed", "card invoice"],
    [[false, true], "succeeded", "card invoice card"],
  ])(
    "that reads an error which was not stored, retried with force %j, has %s",
    async (forces, status, calls) => {
      const body: Body = async (run, { receive }) => {
        await run("card", new Declined("no")).catch(({ message }) =>
          run(message === "no" ? "invoice" : "cancel"),
        );
        await receive("go", DAY);
      };
      expect(await resume(body, 0, forces)).toEqual([status, calls, undefined]);
    },
  );

  it.runIf(version === "0.5.0")("keeps a step that its retry has repeated", async () => {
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

  it("keeps the timer as the winner of a race, and a Date as it was stored", async () => {
    const body: Body = async (_, { step, receive }) => {
      const at = await step("at", () => new Date(0));
      const slow = step("screen", () => setTimeout(200, "clear"));
      const verdict = await Promise.race([slow, setTimeout(50, "timeout")]);
      await receive("go", DAY);
      return [verdict, at];
    };
    const at = version === "0.5.0" ? new Date(0).toJSON() : new Date(0);
    expect(await resume(body)).toEqual(["succeeded", "", ["timeout", at]]);
  });
});
