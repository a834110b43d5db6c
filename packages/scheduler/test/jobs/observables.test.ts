import { expect, it } from "vitest";
import type { HandlerContext, JobHandlers } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

class Observable {
  readonly source = "request";
  subscribe(): never {
    throw new Error("subscribed");
  }
  "@@observable"() {
    return this;
  }
}

const handler = () => new Observable();
const result = { "~standard": { validate: () => ({ value: "parsed" }) } };

async function run(work: JobHandlers[string]) {
  const test = createTestScheduler({ now: "2027-03-01T12:00Z", work: { work } });
  const { id } = await test.enqueue({ work: "work", backoffLimit: 2 });
  await test.runUntil("2027-03-01T12:01Z");
  const warnings = test.events.filter(({ type }) => type === "worker.warning");
  return { job: await test.job(id), warnings: warnings.map(({ message }) => message) };
}

const advice = expect.stringContaining("lastValueFrom");

it.each<[string, JobHandlers[string]]>([
  ["a function", handler],
  ["a definition", { handler }],
  ["an async handler", { handler: async () => handler() }],
  ["a handler with a result schema", { handler, result }],
])("an Observable that %s returns fails its Job without a retry", async (_, work) => {
  const { job } = await run(work);
  expect(job).toMatchObject({ status: "failed", message: advice, attempts: 1 });
});

it("an Observable in a step's result fails the Job", async () => {
  const inStep = async ({ step }: HandlerContext) => void (await step("post", handler));
  const { job } = await run({ handler: inStep });
  expect(job).toMatchObject({ status: "failed", message: advice, attempts: 1 });
});

it("an Observable in a part of the result is its error", async () => {
  const { job } = await run({ handler: () => ({ responses: [handler()] }) });
  expect(job).toMatchObject({ status: "succeeded", resultError: advice });
});

it("an entity with a method named subscribe is stored", async () => {
  class Customer {
    readonly name = "Ada";
    subscribe() {}
  }
  const { job, warnings } = await run({ handler: () => new Customer() });
  expect([job?.result, warnings]).toEqual([{ name: "Ada" }, []]);
});
