import { describe, expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";

const child = defineWork({ handler() {} });

/** A list of one Job, which counts how often it and its input are read. */
function listOf(length: number, size: number) {
  const reads = { count: 0 };
  const text = "x".repeat(size);
  const counted = <T>(value: T): T => {
    reads.count += 1;
    return value;
  };
  const job = {
    get work() {
      return counted(child);
    },
    input: { toJSON: () => counted(text) },
  };
  return { jobs: new Array(length).fill(job) as never, reads };
}

describe("a million Jobs are refused unread", () => {
  const TOO_MANY = /at most 10000 Jobs, found 1000000/;

  it.each(["children", "enqueueMany", "onFailed"])("by a handler's %s", async (call) => {
    const { jobs, reads } = listOf(1_000_000, 1);
    const errors: unknown[] = [];
    const note = (error: Error): void => void errors.push(error.message);
    const parent = {
      async handler(context: HandlerContext) {
        if (call === "onFailed") throw new Error("down");
        await (call === "children" ? context.children("a", jobs) : context.enqueueMany(jobs)).catch(
          note,
        );
      },
      onFailed: ({ enqueueMany }: Pick<HandlerContext, "enqueueMany">) =>
        enqueueMany(jobs).catch(note),
    };
    const { scheduler } = await serviceOn(memoryStore, { work: { parent, child } });
    await scheduler.enqueue({ work: "parent" });
    await scheduler.runDue();
    expect(errors).toEqual([expect.stringMatching(TOO_MANY)]);
    expect(reads.count).toBe(0);
  });
});

it("children stops reading its inputs at the limit of their total size", async () => {
  const { jobs, reads } = listOf(10_000, 200_000);
  const parent = { handler: ({ children }: HandlerContext) => children("a", jobs) };
  const { scheduler } = await serviceOn(memoryStore, { work: { parent, child } });
  await scheduler.enqueue({ work: "parent", id: "p" });
  await scheduler.runDue();
  expect((await scheduler.job("p"))?.message).toContain("at most 64 MiB of input");
  // Each handler's name is still looked up.
  expect(reads.count).toBeLessThan(21_000);
});

it("a replay whose list has grown does not read it", async () => {
  const long = listOf(1_000_000, 1);
  const lists = [long.jobs, listOf(2, 1).jobs];
  const parent = { handler: ({ children }: HandlerContext) => children("a", lists.pop() as never) };
  const { scheduler } = await serviceOn(memoryStore, { work: { parent, child } });
  await scheduler.enqueue({ work: "parent", id: "p" });
  await scheduler.runDue();
  expect((await scheduler.job("p"))?.message).toContain("the list had 2 Jobs then");
  expect(long.reads.count).toBe(0);
});

it("a replay recognizes reordered and edited children whose inputs have a bigint", async () => {
  const lists = [
    [{ id: 2n, note: "new" }, { id: 1n }],
    [{ id: 1n }, { id: 2n }],
  ];
  const work = {
    echo: ({ input }: { input: { id: bigint } }) => input.id,
    parent: {
      async handler({ children }: HandlerContext) {
        const jobs = lists.pop()?.map((input) => ({ work: "echo", input })) ?? [];
        return (await children("a", jobs)).map(({ result }) => result);
      },
    },
  };
  const { scheduler } = await serviceOn(memoryStore, { work });
  await scheduler.enqueue({ work: "parent", id: "p" });
  await scheduler.runDue();
  expect(await scheduler.job("p")).toMatchObject({ status: "succeeded", result: [2n, 1n] });
});
