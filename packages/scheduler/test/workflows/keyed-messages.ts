import { describe, expect, it } from "vitest";
import { type HandlerContext, PermanentError } from "../../src/index.ts";
import { MAX_UNREAD } from "../../src/stores/waits.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { worldOf } from "../contracts/mailbox.ts";

type Handler = (context: HandlerContext) => unknown;

const HOUR = { timeoutSeconds: 3_600 };
const IN_TIME = { isNew: true };
const LATE = { isNew: true, isLate: true };

/** Keys that differ only where a careless encoding would not see it, and that SQL can hold. */
export const SQL_KEYS: readonly string[] = [
  ...",1, ,\t,\n,a\nb,a b,a\tb,\x7f\x85,%_'\\\"".split(","),
  ...[128, 129].map((count) => "é".repeat(count)),
  ...["", "a"].map((start) => start + "😀".repeat(70)),
  ...["a", "b"].map((end) => "k".repeat(100_000) + end),
];

/** Waits for an approval of each call in turn. */
export const approvals =
  (...keys: readonly string[]): Handler =>
  async ({ receive }) => {
    const results: unknown[] = [];
    for (const key of keys) results.push((await receive("ok", { ...HOUR, key })) ?? "timeout");
    return results;
  };

export function keyedMessagesContract(name: string, storeAt: StoreAt): void {
  describe(`a message with a key on ${name}`, () => keyedMessages(storeAt));
}

function keyedMessages(storeAt: StoreAt): void {
  async function setUp(handler: Handler) {
    let executions = 0;
    const world = await worldOf(storeAt, (context) => {
      executions += 1;
      return handler(context);
    });
    const send = (value: unknown, key?: string, idempotencyKey?: string) =>
      world.scheduler.send("p", "ok", value, { key, idempotencyKey });
    return { ...world, send, executions: () => executions };
  }

  it("that is late neither approves the next call nor wakes the Job", async () => {
    const { run, send, scheduler, executions, problems } = await setUp(approvals("mail", "rm"));
    await run();
    await run(3_600);
    expect(await send("yes", "mail")).toStrictEqual(LATE);
    expect((await run())?.unreadMessages).toMatchObject([{ name: "ok", key: "mail" }]);
    expect(executions()).toBe(2);
    expect((await scheduler.whyJob("p"))?.message).toContain('"ok" for the key "rm" until');
    expect((await run(3_600))?.result).toEqual(["timeout", "timeout"]);
    expect(problems()).toMatchObject([
      { message: 'p has ended with 1 unread message: "ok" for the key "mail"' },
    ]);
  });

  it("waits for its call, and lets other messages pass", async () => {
    const { run, send, executions } = await setUp(approvals("a", "b", "c"));
    await run();
    expect(await send("for c", "c")).toStrictEqual(IN_TIME);
    await run();
    expect(executions()).toBe(1);
    expect(await send("for any")).toStrictEqual(IN_TIME);
    await run();
    expect(await send("for b", "b")).toStrictEqual(IN_TIME);
    expect((await run())?.result).toEqual(["for any", "for b", "for c"]);
  });

  it("does not reach or wake a receive without a key", async () => {
    const { run, send, executions } = await setUp(({ receive }) => receive("ok", HOUR));
    await run();
    await send("keyed", "");
    expect([(await run())?.status, executions()]).toEqual(["pending", 1]);
    await send("plain");
    expect((await run())?.result).toBe("plain");
  });

  it.each([
    [
      ["a", undefined],
      [0, 1],
    ],
    [
      [undefined, "a"],
      [0, "timeout"],
    ],
  ])("and one without a key go in their order: %j", async (keys, results) => {
    const { run, send } = await setUp(approvals("a", "b"));
    for (const [i, key] of keys.entries()) await send(i, key);
    await run();
    expect((await run(3_600))?.result).toEqual(results);
  });

  it("reaches its own call among parallel ones, each with its own timeout", async () => {
    const keys = Array.from({ length: 20 }, (_, i) => `${i}`);
    const { run, send, clock } = await setUp(({ receive }) =>
      Promise.all(keys.map((key) => receive("ok", { key, timeoutSeconds: 1 + Number(key) }))),
    );
    await run();
    clock.now += 1_000;
    for (const key of keys.toReversed())
      expect(await send(key, key)).toStrictEqual(key === "0" ? LATE : IN_TIME);
    expect((await run())?.result).toEqual([undefined, ...keys.slice(1)]);
  });

  it("is late if its call has a message, read or not, and a repeat is dropped", async () => {
    const { run, send } = await setUp(approvals("a", "b", "c"));
    expect(await send(1, "a", "hook")).toStrictEqual(IN_TIME);
    expect(await send(2, "a", "hook")).toStrictEqual({ isNew: false });
    expect(await send(3, "a", "other")).toStrictEqual(LATE);
    await run();
    expect(await send(4, "a", "hook")).toStrictEqual({ isNew: false });
    expect(await send(5, "a", "other")).toStrictEqual({ isNew: false, isLate: true });
    expect(await send(6, "a")).toStrictEqual(LATE);
    expect(await send(7)).toStrictEqual(IN_TIME);
    await run();
    expect(await send(8, "b")).toStrictEqual(LATE);
    expect(await send(9, "c", "hook")).toStrictEqual(IN_TIME);
    expect((await run())?.result).toEqual([1, 7, 9]);
  });

  it("is late if its call has lost a race, unless that call is awaited again", async () => {
    const { run, send, scheduler } = await setUp(async ({ receive }) => {
      const approval = receive("ok", { ...HOUR, key: "a" });
      await Promise.race([approval, receive("skip", HOUR)]);
      await receive("ok", { ...HOUR, key: "b" });
      return approval;
    });
    await run();
    await scheduler.send("p", "skip", 0);
    await run();
    expect(await send("late", "a")).toStrictEqual(LATE);
    expect(await send("next", "b")).toStrictEqual(IN_TIME);
    expect((await run())?.result).toBe("late");
  });

  it("reaches a call that a retry opens again", async () => {
    const { run, send, scheduler } = await setUp(async ({ receive }) => {
      const approval = await receive("ok", { ...HOUR, key: "a" });
      if (approval === undefined) throw new PermanentError("not approved");
      return approval;
    });
    await run();
    await run(3_600);
    await scheduler.retry("p");
    await run();
    expect(await send("yes", "a")).toStrictEqual(IN_TIME);
    expect((await run())?.result).toBe("yes");
  });

  it("can have any length and any characters", async () => {
    const keys = [...SQL_KEYS, "\0", "\ud800", "\ud801", "\ufffd"];
    const { run, send } = await setUp(approvals(...keys));
    await run();
    for (const [i, key] of [...keys.entries()].reverse())
      expect(await send(i, key)).toStrictEqual(IN_TIME);
    expect((await run())?.result).toEqual([...keys.keys()]);
  });

  it("is shown with a short key that send takes too", async () => {
    const key = "k".repeat(300);
    const { run, send, scheduler } = await setUp(approvals(key));
    await run();
    const why = String((await scheduler.whyJob("p"))?.message);
    await send("yes", /key "(k{40}\.{3} \w{32})"/.exec(why)?.[1] ?? "");
    expect((await run())?.result).toEqual(["yes"]);
  });

  it.each([0, 60])(
    "that is late makes room, after a timeout of %d s",
    async (timeoutSeconds) => {
      const { run, send } = await setUp(async (context) => {
        await context.receive("ok", { key: "over", timeoutSeconds });
        return approvals("a", "b")(context);
      });
      await run();
      await run(60);
      await send("early", "b");
      await send("first", "over", "hook");
      for (let i = 0; i < MAX_UNREAD + 10; i += 1) await send(i, "over");
      expect(await send("first", "over", "hook")).toStrictEqual({ isNew: false });
      await send("in time", "a");
      expect((await run())?.result).toEqual(["in time", "early"]);
    },
    60_000,
  );

  it("is never dropped while its call can come, nor is one without a key", async () => {
    const { send, setDeadline } = await setUp(approvals("a"));
    await setDeadline("ok", 0);
    for (let i = 0; i < MAX_UNREAD; i += 1) await send(i, i % 2 === 0 ? `${i}` : undefined);
    await expect(send(0, "a")).rejects.toMatchObject({ code: "limitExceeded" });
  }, 60_000);

  it("reaches a call that began to wait before waits stored their key", async () => {
    const { run, send, store, record, executions } = await setUp(approvals("a"));
    await run();
    const before = await record();
    const history = String(before.history).replace('"key":"a",', "");
    expect(history).not.toBe(before.history);
    await store.saveJobs([{ before, next: { ...before, history, version: before.version + 1 } }]);
    await send("no", "b");
    await run();
    await run();
    expect(executions()).toBe(2);
    await send("yes", "a");
    expect((await run())?.result).toEqual(["yes"]);
  });
}
