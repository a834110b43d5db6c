import { expect, it } from "vitest";
import { defineWork, type HandlerContext, type WorkDefinition } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { retriedTreesContract } from "../contracts/retried-trees.ts";
import { waitsContract } from "../contracts/waits.ts";
import { sqliteStore } from "../support/internal-stores.ts";

waitsContract("SQLite", (now) => sqliteStore(":memory:", { now }));
retriedTreesContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it("a retry right after a tree has failed repeats no old failure", async () => {
  let isBroken = true;
  const tree: WorkDefinition<number> = defineWork({
    concurrency: { global: 1 },
    async handler({ input, children }: HandlerContext<number>) {
      if (input === 0 && isBroken) throw new Error("outage");
      const child = { work: tree, input: input - 1, group: "g" };
      if (input > 0) await children("parts", [child, child, child]);
    },
  });
  const test = createTestScheduler({ now: 0, work: { tree } });
  const { id } = await test.enqueue({ work: tree, input: 3 });
  expect((await test.waitFor(id)).status).toBe("failed");
  isBroken = false;
  await test.retry(id);
  expect((await test.waitFor(id)).status).toBe("succeeded");
});
