import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { describe, expect, expectTypeOf, it, onTestFinished } from "vitest";
import * as z from "zod";
import {
  createScheduler,
  defineWork,
  type JobContext,
  type JobHandlers,
  type Middleware,
  PermanentError,
} from "../../src/index.ts";
import { passTime } from "../../src/jobs/maintenance.ts";
import { endOf, sendEvents } from "../../src/jobs/transitions.ts";
import { LOST } from "../../src/model/losses.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { hasWork } from "../../src/stores/wakes.ts";
import { intercept } from "../support/intercept.ts";
import { gate, started } from "../support/started.ts";
import { eventually, waitUntil } from "../support/time.ts";
import type { StoreUnderTest } from "./jobs.ts";

type Make = () => Promise<StoreUnderTest>;

const fail = () => {
  throw new Error("failed");
};

/** Results, steps, dependencies and the rest of what handlers can use, on every store. */
export function handlerContract(name: string, make: Make): void {
  const setUp = (work: JobHandlers, middleware?: Middleware[]) =>
    workerAndClient(make, work, middleware);

  describe(`handlers on ${name}`, () => {
    it.each([
      ["zod", z.object({ user: z.object({ age: z.string().transform(Number) }) })],
      [
        "valibot",
        v.objectAsync({ user: v.object({ age: v.pipe(v.string(), v.transform(Number)) }) }),
      ],
    ])("checks the input with %s at enqueue, and before the handler", async (_, input) => {
      const { scheduler, run } = await setUp({ a: { input, handler: (context) => context.input } });
      expect(await run({ input: { user: { age: "7" } } })).toMatchObject({
        result: { user: { age: 7 } },
      });
      const bad = { work: "a", input: { user: { age: 7 } } };
      await expect(scheduler.enqueue(bad)).rejects.toThrow("input.user.age");
      await expect(scheduler.enqueueMany([bad])).rejects.toThrow(/^jobs\[0\].*input.user.age/);
      await expect(
        scheduler.apply({ name: "s", schedule: "0 0 * * *", jobTemplate: bad }),
      ).rejects.toThrow("input.user.age");
      expect(await run({ ...bad, backoffLimit: 3 })).toMatchObject({
        status: "failed",
        attempts: 4,
        message: expect.stringContaining("input.user.age"),
      });
    });

    it("types and stores the result of a definition and of a function", async () => {
      const work = {
        a: defineWork({
          input: z.string().transform(Number),
          handler: async ({ input, snooze }) =>
            input < 0 ? snooze({ seconds: 1 }) : { input, at: new Date(0), text: "\0\n-" },
        }),
        plain: () => "kept",
      };
      const { store } = await setUp(work);
      const typed = createScheduler<typeof work>({ store });
      onTestFinished(() => typed.stop());
      const { result } = await typed.waitFor((await typed.enqueue({ work: "a", input: "1" })).id);
      expectTypeOf(result).toEqualTypeOf<{ input: number; at: Date; text: string } | undefined>();
      expect(result).toEqual({ input: 1, at: new Date(0), text: "\0\n-" });
      const plain = await typed.waitFor((await typed.enqueue({ work: "plain" })).id);
      expectTypeOf(plain.result).toEqualTypeOf<string | undefined>();
      expect(plain.result).toBe("kept");
      // @ts-expect-error enqueue takes the input of the schema, not its output
      () => typed.enqueue({ work: "a", input: 1 });
    });

    it("runs a step again for the retry of a Job that has read its lost result", async () => {
      const results = [new Map([["sum", 1n]]), { sum: 1n }];
      const { scheduler, run } = await setUp({
        a: async ({ step }) => Object(await step("s", () => results.shift())).sum,
      });
      const { id, message } = await run({ backoffLimit: 3 });
      expect([message, results.length]).toEqual([expect.stringContaining("the Map"), 1]);
      await scheduler.retry(id);
      expect((await scheduler.waitFor(id)).result).toBe(1n);
    });

    it("repeats no work for a result that cannot be stored", async () => {
      const values = [Number.NaN, new Map(), "x".repeat(300_000)];
      let calls = 0;
      const produce = () => values[calls++ % 3];
      const { run, eventOf } = await setUp({
        a: { handler: produce },
        b: ({ step }) => step("s", produce),
      });
      for (const text of ["NaN", "Map", "256"]) {
        expect(await run({ backoffLimit: 3 })).toMatchObject({
          status: "succeeded",
          resultError: expect.stringContaining(text),
        });
      }
      expect((await eventOf("job.problem")).message).toContain("result was not stored");
      expect(await run({ work: "b", backoffLimit: 3 })).toMatchObject({
        status: "succeeded",
      });
      expect(calls).toBe(4);
    });

    it("shares the queries of 1000 waits, and ends one at a timeout, an abort or a stop", async () => {
      const { store, client } = await setUp({});
      const ids = (await client.enqueueMany(Array(1_000).fill({ work: "a" }))).map(({ id }) => id);
      const [id = ""] = ids;
      await expect(client.waitFor(id, { timeoutSeconds: 0.05 })).rejects.toMatchObject({
        code: "timeout",
      });
      const controller = new AbortController();
      await Promise.all([
        expect(client.waitFor(id, { signal: controller.signal })).rejects.toMatchObject({
          name: "AbortError",
        }),
        client.job(id).then(() => controller.abort()),
      ]);
      await expect(client.waitFor("none")).rejects.toMatchObject({ code: "notFound" });
      await Promise.all([
        expect(client.waitFor(id)).rejects.toThrow("stopped"),
        client.job(id).then(() => client.stop()),
      ]);
      let loads = 0;
      const loadJobs: InternalStore["mailbox"]["loadJobs"] = (keys) =>
        store.mailbox.loadJobs(keys).finally(() => loads++);
      const { scheduler } = await started(
        { a: { handler: ({ runId }) => runId } },
        { store: intercept(store, { mailbox: { loadJobs } }), concurrency: 200 },
      );
      const jobs = await Promise.all(ids.map((each) => scheduler.waitFor(each)));
      expect(jobs.map(({ result }) => result)).toEqual(ids);
      expect(loads).toBeLessThan(100);
    });

    it("shows progress while running, keeps the newest log lines, and deletes both with the Job", async () => {
      const { open, opened } = gate();
      const { client, store, load, reaches, expire } = await setUp({
        async a({ progress, log, attempt }) {
          for (let i = 1; i <= 150; i += 1) log(i === 150 ? "x".repeat(5_000) : `line ${i}`);
          if (attempt === 1) fail();
          for (let done = 1; done <= 100; done += 1) progress({ done });
          await opened;
        },
      });
      await client.enqueue({ work: "a", id: "x", backoffLimit: 1, ttlSecondsAfterFinished: 0 });
      await reaches("x", "running");
      await eventually(() => client.job("x")).toMatchObject({
        progress: { done: 100 },
        droppedLogs: 100,
      });
      const { logs = [] } = (await client.job("x")) ?? {};
      expect([logs.length, logs[0]?.text, logs[0]?.attempt, logs.at(-1)?.text.length]).toEqual([
        200,
        "line 101",
        1,
        1_000,
      ]);
      const [record] = await load("x");
      open();
      await waitUntil(() => expire().then(async () => (await load("x")).length === 0));
      expect(await store.jobData.read(record as never)).toEqual([]);
    });

    it("snoozes without using an attempt, and fails at once on a PermanentError", async () => {
      const attempts: number[] = [];
      const { run, client, events } = await setUp({
        a({ snooze, attempt }) {
          if (attempts.push(attempt) < 15) return snooze({ seconds: 0 });
          throw new PermanentError("no such user");
        },
        b: ({ snooze }) => snooze({ seconds: 600 }),
      });
      expect(await run({ backoffLimit: 2 })).toMatchObject({ status: "failed", attempts: 1 });
      expect(attempts).toEqual(Array(15).fill(1));
      expect(events.filter(({ type }) => type === "job.snoozed")).toHaveLength(14);
      await client.enqueue({ work: "b", id: "x" });
      await waitUntil(async () => (await client.whyJob("x"))?.reason === "snoozed");
    });

    it("skips finished steps, and refuses a repeated name", async () => {
      const calls: string[] = [];
      const handler = async ({ step, attempt }: JobContext) => {
        const charge = await step("charge", () => calls.push("charge"));
        await step("nothing", () => void calls.push("nothing"));
        await step("ship", () => calls.push("ship") && attempt === 1 && fail());
        return charge;
      };
      const { run, client } = await setUp({
        a: { handler },
        b: ({ step }) => step("s", () => 1).then(() => step("s", () => 2)),
      });
      expect(await run({ id: "x", backoffLimit: 1 })).toMatchObject({ result: 1, attempts: 2 });
      expect(calls).toEqual(["charge", "nothing", "ship", "ship"]);
      expect((await client.job("x"))?.steps?.map((step) => step.name)).toEqual([
        "charge",
        "nothing",
        "ship",
      ]);
      expect(await run({ work: "b", backoffLimit: 3 })).toMatchObject({
        attempts: 1,
        message: expect.stringContaining("used twice"),
      });
    });

    it("lets an attempt that lost its lease write no step and complete nothing", async () => {
      const { open, opened } = gate();
      const codes: unknown[] = [];
      const note = (error: { code: string }) => void codes.push(error.code);
      const lab = await setUp({
        async a({ step, complete, attempt }): Promise<unknown> {
          if (attempt === 2) return opened.then(() => step("s", () => "second"));
          const taken = gate();
          void step("s", () => lab.takeLease("x").then(taken.open)).catch(note);
          // Long enough for the write of the step to be refused.
          await taken.opened.then(() => sleep(200));
          await lab.transact("commit", (transaction) => complete({ transaction }).catch(note));
          return open();
        },
      });
      await lab.run({ id: "x" });
      expect(codes).toEqual(["leaseLost"]);
      expect(await lab.client.job("x")).toMatchObject({ steps: [{ result: "second" }] });
    });

    it("succeeds exactly when the transaction of complete commits", async () => {
      const lab = await setUp({
        async a({ complete, attempt }): Promise<void> {
          const end = attempt === 1 ? "rollback" : "commit";
          await lab.transact(
            end,
            async (transaction) => void (await complete({ transaction, result: attempt })),
          );
          if (attempt === 2) fail();
        },
      });
      expect(await lab.run({ backoffLimit: 5 })).toMatchObject({
        status: "succeeded",
        attempts: 2,
        result: 2,
      });
      expect(await lab.eventOf("job.succeeded")).toMatchObject({ attempt: 2 });
    });

    it("repeats the enqueue of onFailed only if its transaction was rolled back", async () => {
      const isNew: boolean[] = [];
      const lab = await setUp({
        a: {
          handler: fail,
          async onFailed({ enqueue }): Promise<void> {
            for (const end of ["rollback", "commit", "commit"] as const) {
              await lab.transact(end, async (transaction) => {
                isNew.push((await enqueue({ work: "b", id: "alert" }, { transaction })).isNew);
              });
            }
          },
        },
      });
      await lab.run({});
      await eventually(() => isNew).toEqual([true, true, false]);
    });

    it("starts a Job after all its dependencies, also those that are deleted at once", async () => {
      const { open, opened } = gate();
      const { client, reaches } = await setUp({ a: () => {}, slow: () => opened });
      await expect(
        client.enqueueMany([
          { work: "a", id: "p", after: ["q"] },
          { work: "a", id: "q" },
        ]),
      ).rejects.toMatchObject({ code: "notFound" });
      await client.enqueueMany([
        { work: "a", id: "p", ttlSecondsAfterFinished: 0 },
        { work: "slow", id: "q" },
        { work: "a", id: "r", after: ["p", "q"], group: "g" },
        { work: "a", id: "s", after: ["r"] },
      ]);
      await reaches("p", "succeeded");
      await client.delete("p");
      expect(await client.whyJob("r")).toMatchObject({ reason: "dependency", blockedBy: ["q"] });
      open();
      await reaches("s", "succeeded");
      await client.enqueue({ work: "a", id: "t", after: ["s"] });
      await reaches("t", "succeeded");
    });

    it("keeps a Job waiting for a failed one, and cancels it after a cancelled or expired one", async () => {
      const { client, run, store, load } = await setUp({ a: fail });
      await run({ id: "p" });
      await client.enqueueMany([
        { work: "a", id: "q", after: ["p"] },
        { work: "a", id: "r", after: ["q"] },
      ]);
      expect((await client.whyJob("q"))?.message).toContain("p, which has failed");
      await store.saveJobs((await load("p")).map((before) => ({ before })));
      expect(await Promise.all(["q", "r"].map((id) => client.waitFor(id)))).toMatchObject([
        { status: "cancelled", message: "its dependency p expired without succeeding" },
        { status: "cancelled", message: "its dependency q was cancelled" },
      ]);
      await waitUntil(async () => !hasWork(await store.wakes.pending()));
    });

    it("keeps steps across a retry, which also releases the dependents", () =>
      expectRetryToRelease(3, make));

    it("lets a function and a definition copy their context", async () => {
      const { run } = await setUp({
        a: (context) => ({ ...context }).step("s", () => 6),
        b: { handler: (context) => ({ ...context }).step("s", () => 7) },
      });
      expect([await run(), await run({ work: "b" })]).toMatchObject([{ result: 6 }, { result: 7 }]);
    });

    it("leaves a step unfinished that returns a snooze", async () => {
      let calls = 0;
      const handler = ({ step, snooze }: JobContext) =>
        step("push", () => (++calls < 3 ? snooze({ seconds: 0 }) : "pushed"));
      const { run } = await setUp({ a: { handler } });
      expect(await run()).toMatchObject({ result: "pushed", attempts: 1 });
    });

    it("snoozes from a step although a middleware wraps the error", async () => {
      let calls = 0;
      const handler = ({ step, snooze }: JobContext) =>
        step("push", () => (++calls < 3 ? snooze({ seconds: 0 }) : "pushed"));
      const { run } = await setUp({ a: { handler } }, [(_, next) => next().catch(fail)]);
      expect(await run()).toMatchObject({ result: "pushed", attempts: 1 });
    });

    it.each(["throws", "snoozes"])("keeps a running step whose sibling %s", async (end) => {
      const calls: string[] = [];
      const handler = async ({ step, snooze }: JobContext) => {
        const isFirst = calls.length === 0;
        const ended = gate();
        const charge = async () => {
          await step("charge", async () => {
            calls.push("charge");
            await ended.opened;
            // Long enough for the store to record an end that did not wait.
            await sleep(200);
          });
          await step("mail", () => calls.push(isFirst ? "mail at once" : "mail in the retry"));
        };
        const reserve = () => {
          setTimeout(ended.open, 50);
          return isFirst && (end === "throws" ? fail() : snooze({ seconds: 0 }));
        };
        await Promise.all([charge(), step("reserve", reserve)]);
      };
      const { run } = await setUp({ a: handler });
      expect(await run({ backoffLimit: 1 })).toMatchObject({ status: "succeeded" });
      // A snooze ends only its own branch, whereas an error ends the handler.
      expect(calls).toEqual(["charge", end === "throws" ? "mail in the retry" : "mail at once"]);
    });

    it.each(["throws", "snoozes"])(
      "fails on a step's PermanentError after its sibling %s",
      async (end) => {
        let charges = 0;
        const handler = async ({ step, snooze }: JobContext) => {
          const ended = gate();
          const charge = step("charge", async () => {
            charges += 1;
            await ended.opened.then(() => sleep(50));
            throw new PermanentError("the card is blocked");
          });
          const reserve = () => {
            ended.open();
            return end === "throws" ? fail() : snooze({ seconds: 0 });
          };
          await Promise.all([charge, step("reserve", reserve)]);
        };
        const { run } = await setUp({ a: handler });
        const { status, message } = await run({ backoffLimit: 1 });
        expect([status, charges]).toEqual(["failed", 1]);
        expect(message).toContain("the card is blocked");
      },
    );

    it("follows a unique key in after, and keeps keys and dependencies in a rerun", async () => {
      const { client } = await setUp({});
      await client.enqueueMany([
        { work: "a", id: "p", unique: "k" },
        { work: "a", id: "q", unique: "k" },
        { work: "a", id: "r", after: ["p", "q"] },
      ]);
      expect(await client.whyJob("r")).toMatchObject({ blockedBy: ["p"] });
      for (const id of "pr")
        await expect(client.rerun(id)).rejects.toMatchObject({ code: "conflict" });
      const { id } = await client.enqueue({ work: "a", debounce: { key: "k", seconds: 0 } });
      expect(await client.whyJob(await client.rerun(id))).toMatchObject({ blockedBy: [id] });
    });

    it("runs middleware from the outside in, and keeps the result that it does not return", async () => {
      const order: string[] = [];
      const named =
        (label: string): Middleware =>
        async ({ work }, next) => {
          order.push(`${label} ${work}`);
          await next();
          order.push(`/${label}`);
        };
      const { run } = await setUp(
        { a: { middleware: [named("own")], handler: () => 7 }, b: fail },
        [named("all")],
      );
      expect(await run()).toMatchObject({ result: 7 });
      expect(await run({ work: "b" })).toMatchObject({ status: "failed" });
      expect(order).toEqual(["all a", "own a", "/own", "/all", "all b"]);
    });
  });
}

/** More dependents than one pass releases. */
export function handlerVolumeContract(name: string, make: Make): void {
  it(`a retry on ${name} releases any number of dependents`, () =>
    expectRetryToRelease(2_100, make));
}

/** A worker, and a client that has no handlers. */
async function workerAndClient(make: Make, work: JobHandlers, middleware?: Middleware[]) {
  const under = await make();
  onTestFinished(() => under.end());
  const { store } = under;
  const client = createScheduler({ store });
  onTestFinished(() => client.stop());
  const runtime = runtimeOf({ store, onEvent: () => {} });
  const load = (id: string) => store.loadJobs([{ namespace: "default", id }]);
  return {
    ...(await started(work, { store, middleware })),
    client,
    load,
    transact: under.transact ?? ((_, run) => run({})),
    run: async (fields = {}) => client.waitFor((await client.enqueue({ work: "a", ...fields })).id),
    expire: () => passTime(runtime),
    async takeLease(id: string) {
      await sendEvents(
        runtime,
        (await load(id)).map((record) => endOf({ record }, LOST, store.now())),
      );
    },
  } satisfies Pick<StoreUnderTest, "transact"> & Record<string, unknown>;
}

async function expectRetryToRelease(dependents: number, make: Make): Promise<void> {
  let charges = 0;
  const a = ({ step, attempt }: JobContext) =>
    step("s", () => ++charges).then(() => attempt === 1 && fail());
  const { client, run, store } = await workerAndClient(make, { a });
  await run({ id: "p" });
  await client.enqueueMany(Array(dependents).fill({ work: "other", after: ["p"] }));
  await client.retry("p");
  await waitUntil(
    async () =>
      (await store.listJobs({ limit: 3_000 })).filter(({ dueAt }) => dueAt).length === dependents,
  );
  expect(charges).toBe(1);
}
