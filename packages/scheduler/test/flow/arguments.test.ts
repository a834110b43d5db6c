import { expect, it } from "vitest";
import { createScheduler, defineWork, type JobContext } from "../../src/index.ts";
import { memoryStore } from "../support/internal-stores.ts";

const store = memoryStore(Date.now);
const handler = (_: JobContext<number>) => {};
const scheduler = createScheduler({ store, work: { report: defineWork({ handler }) } });
const debounce = { key: "k", seconds: 5 };

it.each([
  [{ concurrency: { global: 0 } }, /concurrency.global.*from 1/s],
  [{ concurrency: { perGroup: Number.NaN } }, /perGroup/],
  [{ concurrency: 2 }, /concurrency/],
  [{ concurrency: { global: 1, perProcess: 2 } }, /perProcess.*raise global/s],
  [{ concurrency: { perGroup: 2 }, ordered: true }, /contradicts ordered.*remove/s],
  [{ rateLimit: { starts: 1 } }, /perSeconds is missing/],
  [{ ratelimit: {} }, /rateLimit/],
  [{ defaults: { backoffLimit: -1 } }, /defaults.backoffLimit/],
  [{ defaults: { input: 1 } }, /"input"/],
  [{ handler: undefined }, /handler is missing/],
])("the definition %j is refused", (fields, message) => {
  expect(() => createScheduler({ store, work: { a: { handler, ...fields } as never } })).toThrow(
    message,
  );
});

it.each([
  [{ priority: 1.5 }, /priority/],
  [{ priority: 2 ** 31 }, /priority/],
  [{ group: "" }, /group.*1 to 200/s],
  [{ unique: "x".repeat(4097) }, /unique.*1 to 4096/s],
  [{ debounce, unique: "k" }, /unique.*remove one/s],
  [{ debounce, id: "x" }, /id.*remove one/s],
  [{ debounce, startAt: new Date() }, /startAt.*remove one/s],
  [{ debounce: { ...debounce, maxSeconds: 1 } }, /maxSeconds.*raise/s],
])("a Job with contradictory or invalid fields is refused (%#)", async (fields, message) => {
  await expect(scheduler.enqueue({ work: "report", input: 1, ...fields })).rejects.toThrow(message);
  expect(await store.listJobs({ limit: 1 })).toEqual([]);
});

it("pauses and queries that could have no effect are refused", async () => {
  await expect(scheduler.pauseWork("report", { namespace: "a" })).rejects.toThrow("add a group");
  await expect(scheduler.whyJob("none")).rejects.toMatchObject({ code: "notFound" });
});

it("a misspelled handler is a compile error, and a warning in apply", async () => {
  // @ts-expect-error no such handler
  () => scheduler.pauseWork("reprot");
  // @ts-expect-error the input of a definition is checked
  () => scheduler.enqueue({ work: "report", input: "one" });
  const apply = (work: string) =>
    scheduler.apply({ name: "s", schedule: "0 9 * * *", jobTemplate: { work } });
  expect((await apply("reprot")).warnings).toMatchObject([{ help: 'did you mean "report"?' }]);
  expect((await apply("report")).warnings).toEqual([]);
});

it("a schedule's bounds in epoch seconds are refused", async () => {
  const schedule = { name: "t", everySeconds: 5, jobTemplate: { work: "report" } };
  await expect(scheduler.apply({ ...schedule, startAt: 1_900_000_000 })).rejects.toMatchObject({
    code: "invalidArgument",
  });
});

const inMedia = { handler, queue: "media" };

it.each([
  [{ a: inMedia }, undefined, /work.a.queue.*unknown queue "media".*add it to the option queues/s],
  [{ a: inMedia }, { medai: {} }, /did you mean "medai"/],
  [{ a: { handler, queue: "constructor" } }, {}, /unknown queue "constructor"/],
  [{ a: { handler, queue: 1 } }, {}, /work.a.queue.*string/s],
  [{ a: inMedia }, { media: { concurrency: { global: 0 } } }, /queues.media.concurrency.global/],
  [{ a: inMedia }, { media: { limit: 1 } }, /queues.media.*"limit"/s],
  [{ a: inMedia }, { media: null }, /queues.media/],
  [{ a: inMedia }, ["media"], /queues/],
  [{ a: { ...inMedia, ordered: true } }, { media: {} }, /work.a.ordered.*move it to queues.media/s],
  [{ a: { handler, ordered: true } }, { a: { ordered: true } }, /work.a.ordered.*one place/s],
  [{ a: inMedia, b: { handler, queue: "a" } }, { media: {} }, /work.b.queue.*use "media"/s],
  [{ a: inMedia }, { media: {}, a: {} }, /queues.a.*handler in the queue media/s],
])("the handlers %j with the queues %j are refused", (work, queues, message) => {
  expect(() => createScheduler({ store, work, queues } as never)).toThrow(message);
});
