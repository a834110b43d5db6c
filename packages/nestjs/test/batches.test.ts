import { type BatchContextOf, defineWork, PermanentError, type Scheduler } from "@mesh/scheduler";
import { memoryStore } from "@mesh/scheduler/testing";
import { Injectable, Scope } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { expect, it, onTestFinished } from "vitest";
import { MeshModule, OnFailed, SCHEDULER, Work } from "../src/index.ts";

const validate = (value: unknown) => ({ value: Number(value) });
const types = undefined as { input: string; output: number } | undefined;
const index = defineWork({ input: { "~standard": { validate, types } } });

it.each([
  ["a singleton", Scope.DEFAULT],
  ["a request-scoped provider", Scope.REQUEST],
])("a method of %s gets a batch of a contract's Jobs", async (_, scope) => {
  const calls: number[][] = [];
  const failed = Promise.withResolvers<string>();
  @Injectable({ scope })
  class Search {
    @Work("index", { ...index, batch: { size: 3, waitSeconds: 60 } })
    index(jobs: readonly BatchContextOf<typeof index>[]) {
      calls.push(jobs.map(({ input }) => input));
      return jobs.map(({ input }) => input * 2 || new PermanentError("no document"));
    }

    @OnFailed("index")
    report({ id }: { id: string }) {
      failed.resolve(id);
    }
  }
  const store = memoryStore(Date.now);
  const mesh = MeshModule.forRoot({ store, work: { index }, concurrency: 1, onEvent() {} });
  const root = { module: class {}, imports: [mesh], providers: [Search] };
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  onTestFinished(() => app.close());
  const scheduler = app.get<Scheduler>(SCHEDULER);
  for (const id of "012") await scheduler.enqueue({ work: index, id, input: id });
  const { result } = await scheduler.waitFor("2");
  expect([result, await failed.promise, calls]).toEqual([4, "0", [[0, 1, 2]]]);
});

it("@Work refuses a handler in its batch", () => {
  // @ts-expect-error The method is the handler.
  expect(() => Work("index", { batch: { size: 1, handler() {} } })).toThrow(/without a handler/);
});
