import { expect, it } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import { memoryStore } from "../support/internal-stores.ts";

it("workers do not overwrite the limits of a queue that their handlers have left", async () => {
  const store = memoryStore(() => 0);
  await store.open();
  const changes: string[] = [];
  const emit = ({ message }: { message: string }) => void changes.push(message);
  const earlier = [1, 2].map((global) =>
    definitionsOf(store, { a: { handler() {}, queue: "q" } }, [], {
      q: { concurrency: { global } },
    }),
  );
  for (const worker of earlier) await worker.declare(emit);
  await definitionsOf(store, { a() {} }).declare(emit);
  expect(changes.splice(0)).toHaveLength(2);
  // The last worker owns the handler, and neither of the others sees a contender for the queue.
  for (const worker of earlier) await worker.declare(emit, async () => ({ owned: ["q"] }));
  expect(changes).toEqual([]);
});
