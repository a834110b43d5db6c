import { setTimeout } from "node:timers/promises";
import type { HandlerContext, Middleware, Scheduler } from "@mesh/scheduler";
import { memoryStore } from "@mesh/scheduler/testing";
import { Injectable, Scope } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { expect, it, onTestFinished } from "vitest";
import { MeshModule, SCHEDULER, Work } from "../src/index.ts";

it.each([
  ["a singleton", Scope.DEFAULT],
  ["a request-scoped provider", Scope.REQUEST],
])("a deploy and a wait throw nothing into %s, and end its middleware", async (_, scope) => {
  const seen: string[] = [];
  const charging = Promise.withResolvers<void>();
  @Injectable({ scope })
  class Orders {
    @Work("order")
    async run({ step }: HandlerContext) {
      try {
        await step("charge", () => setTimeout(50, charging.resolve()));
        await step("ship", () => seen.push("shipped"), { delaySeconds: 0.3 });
      } catch {
        seen.push("refunded");
      }
    }
  }
  const middleware: Middleware[] = [(_, next) => next().catch(({ code }) => seen.push(code))];
  const store = memoryStore(Date.now);
  const deploy = async () => {
    const mesh = MeshModule.forRoot({ store, middleware, drainSeconds: 0, onEvent() {} });
    const root = { module: class {}, imports: [mesh], providers: [Orders] };
    return NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
  };
  const old = await deploy();
  const { id } = await old.get<Scheduler>(SCHEDULER).enqueue({ work: "order" });
  await charging.promise;
  await old.close();
  const next = await deploy();
  onTestFinished(() => next.close());
  const scheduler = next.get<Scheduler>(SCHEDULER);
  const { status } = await scheduler.waitFor(id);
  expect(await scheduler.job(id, { steps: false })).not.toHaveProperty("steps");
  expect([status, seen]).toEqual(["succeeded", ["stopping", "snoozed", "shipped"]]);
});

it.each([
  ["a singleton is kept", Scope.DEFAULT, 1],
  ["a request-scoped provider is replayed", Scope.REQUEST, 3],
])("the long handler of %s at its waits", async (_, scope, expected) => {
  let invocations = 0;
  @Injectable({ scope })
  class Agents {
    @Work("agent")
    async run({ step, patched }: HandlerContext) {
      invocations += 1;
      for (let i = 0; i < 20; i += 1) await step("early", () => i, { key: `${i}` });
      for (const key of "ab") await step("later", () => {}, { key, delaySeconds: 0.3 });
      return patched("audit");
    }
  }
  const mesh = MeshModule.forRoot({ store: memoryStore(Date.now), onEvent() {} });
  const root = { module: class {}, imports: [mesh], providers: [Agents] };
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  onTestFinished(() => app.close());
  const scheduler = app.get<Scheduler>(SCHEDULER);
  const { result } = await scheduler.waitFor((await scheduler.enqueue({ work: "agent" })).id);
  expect([result, invocations]).toEqual([true, expected]);
});

it("the injected scheduler watches what a provider emits, until the application closes", async () => {
  @Injectable()
  class Chat {
    @Work("chat")
    run({ step, emit }: HandlerContext) {
      return step("model", () => emit("token"));
    }
  }
  const mesh = MeshModule.forRoot({ store: memoryStore(Date.now), onEvent() {} });
  const root = { module: class {}, imports: [mesh], providers: [Chat] };
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  const scheduler = app.get<Scheduler>(SCHEDULER);
  const later = await scheduler.enqueue({ work: "chat", delaySeconds: 3_600 });
  const open = Array.fromAsync(scheduler.watch(later.id)).catch(({ code }) => code);
  const { id } = await scheduler.enqueue({ work: "chat" });
  expect(await Array.fromAsync(scheduler.watch(id))).toMatchObject([
    { value: "token", step: "model" },
    { status: "succeeded" },
  ]);
  await app.close();
  expect(await open).toBe("notOpen");
});
