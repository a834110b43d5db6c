import { expect, it } from "vitest";
import * as z from "zod";
import { createScheduler, defineWork } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { workContracts } from "../contracts/work-contracts.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

workContracts("SQLite", (now) => sqliteStore(":memory:", { now }));

const now = "2027-03-01T00:00Z";
const mail = defineWork({ input: z.string(), queue: "provider" });

it.each([
  ["a plain object", { input: z.string() }, "handler is missing"],
  ["an import that is not loaded yet", defineWork({ handler: undefined as never }), "is missing"],
  ["one schema for all messages", defineWork({ messages: z.string() as never }), "by name"],
  ["a type instead of a schema", defineWork({ result: String as never }), "a Standard Schema"],
])("%s is no contract", (_, given, message) => {
  const options = { store: memoryStore(Date.now), work: { given: given as never } };
  expect(() => createScheduler(options)).toThrow(message);
});

it("a contract needs no limits for its queue, and a scheduler must have it", async () => {
  const test = createTestScheduler({ now, work: { mail } });
  expect(await test.enqueue({ work: mail, input: "ada" })).toMatchObject({ work: "mail" });
  const derived = defineWork({ ...mail, defaults: { priority: 1 } });
  await expect(test.enqueue({ work: derived, input: "ada" })).rejects.toThrow("does not have");
  expect(() => test.register({ mail: () => {} })).toThrow("already registered");
});

it("the runs of a schedule get the defaults of a contract", async () => {
  const report = defineWork({ defaults: { priority: 4 } });
  const test = createTestScheduler({ now, work: { report } });
  await test.apply({ name: "hourly", schedule: "0 * * * *", jobTemplate: { work: report } });
  await test.runUntil("2027-03-01T01:00Z");
  expect(await test.job("hourly-202703010100")).toMatchObject({ status: "pending", priority: 4 });
});

it("schemas can be asynchronous, except that of progress", async () => {
  const even = z.number().refine(async (value) => value % 2 === 0);
  const work = defineWork({
    result: even,
    progress: even,
    messages: { number: even },
    async handler({ receive, progress }) {
      expect(() => progress(2)).toThrow("needs a synchronous schema");
      return (await receive("number", { timeoutSeconds: 9 })) ?? 0;
    },
  });
  const test = createTestScheduler({ now, work: { work } });
  const [sent, late] = [await test.enqueue({ work }), await test.enqueue({ work })];
  await expect(test.send(sent.id, "number", 3)).rejects.toThrow("invalid message");
  await test.send(sent.id, "number", 4);
  expect([(await test.waitFor(sent.id)).result, (await test.waitFor(late.id)).result]).toEqual([
    4, 0,
  ]);
});
