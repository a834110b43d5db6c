import { expect, it } from "vitest";
import { type EnqueuedJob, PermanentError } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const failurePolicy = { rules: [{ action: "Fail", onExitCodes: { in: [64] } }] } as const;

async function failureOf(error: Error, fields: Partial<EnqueuedJob> = {}) {
  const test = createTestScheduler({
    now: "2027-03-01T12:00Z",
    work: { a: () => Promise.reject(error) },
  });
  await test.enqueue({ work: "a", id: "before" });
  await test.enqueue({ ...fields, work: "a", id: "x", backoffLimit: 3 });
  await test.runDue();
  return test.events.find(({ type, jobId }) => type === "job.failed" && jobId === "x");
}

it.each<[string, Error, Partial<EnqueuedJob>]>([
  ["its error is permanent", new PermanentError("no"), {}],
  ["its error is permanent", new PermanentError("no"), { failurePolicy }],
  [
    "its failurePolicy says not to retry",
    Object.assign(new Error("no"), { exitCode: 64 }),
    { failurePolicy },
  ],
  [
    "a dependency did not succeed",
    new Error("no"),
    { after: ["before"], onDependencyFailure: "Fail" },
  ],
])("a Job fails because %s", async (why, error, fields) => {
  expect((await failureOf(error, fields))?.message).toMatch(`x (a) failed, because ${why}: `);
});

it("an event is logged with an exitCode only if its error has one", async () => {
  const plain = await failureOf(new PermanentError("no"));
  expect([plain?.exitCode, JSON.stringify(plain).includes("exitCode")]).toEqual([1, false]);
  const own = await failureOf(Object.assign(new PermanentError("no"), { exitCode: 64 }));
  expect(JSON.stringify(own)).toContain('"exitCode":64');
  const one = await failureOf(Object.assign(new PermanentError("no"), { exitCode: 1 }));
  expect(JSON.stringify(one)).toContain('"exitCode":1');
});
