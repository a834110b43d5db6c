import { setImmediate } from "node:timers/promises";
import { createScheduler, type JobContext, type Scheduler } from "@mesh/scheduler";
import { createTestScheduler, memoryStore } from "@mesh/scheduler/testing";
import type { DynamicModule } from "@nestjs/common";
import { HttpAdapterHost, NestFactory } from "@nestjs/core";
import { Test } from "@nestjs/testing";
import { describe, expect, it, onTestFinished } from "vitest";
import { MeshModule, SCHEDULER, Schedule, Work } from "../src/index.ts";

const bootstraps = {
  NestFactory: (root: DynamicModule) =>
    NestFactory.createApplicationContext(root, { logger: false, abortOnError: false }),
  Test: async (root: DynamicModule) =>
    (await Test.createTestingModule({ imports: [root] }).compile()).init(),
};

// These fail if Nest stops ordering the hooks' module by its `distance`.
describe.each(Object.entries(bootstraps))("with %s", (_, bootstrap) => {
  it.each(["the root", "a deep module", "a global module"])(
    "handlers start after every module and end before any, if %s imports MeshModule",
    async (importer) => {
      const seen: string[] = [];
      const store = memoryStore(Date.now);
      const observer = createScheduler({ store });
      onTestFinished(() => observer.stop());
      await observer.enqueue({ work: "slow" });
      const mesh = MeshModule.forRootAsync({
        imports: [{ ...moduleOf("settings"), exports: ["settings"] }],
        inject: ["settings"],
        useFactory: () => ({ store, drainSeconds: 0, onEvent() {} }),
      });
      function moduleOf(name: string, imports: DynamicModule[] = []): DynamicModule {
        const hooks = () => ({
          async onApplicationBootstrap() {
            seen.push(`started beside ${(await observer.workers()).length} workers`);
          },
          onModuleDestroy: () => void seen.push("destroyed"),
        });
        return { module: class {}, imports, providers: [{ provide: name, useFactory: hooks }] };
      }
      const importing = (name: string, ...imports: DynamicModule[]) =>
        moduleOf(name, name === importer ? [mesh, ...imports] : imports);
      class Slow {
        @Work("slow")
        async run({ signal }: JobContext) {
          seen.push("handler started");
          await new Promise((resolve) => signal.addEventListener("abort", resolve));
          await setImmediate();
          seen.push("handler ended");
        }
      }
      const user = { provide: "user", inject: [SCHEDULER], useFactory: () => ({}) };
      const app = await bootstrap(
        importing(
          "the root",
          importing("a feature", importing("a part", importing("a deep module"))),
          { ...importing("a global module", importing("its import")), global: true },
          { module: class Jobs {}, global: true, providers: [Slow, user] },
        ),
      );
      await expect.poll(() => seen, { timeout: 20_000 }).toContain("handler started");
      await app.close();
      expect(seen).toEqual([
        ...Array(7).fill("started beside 0 workers"),
        "handler started",
        "handler ended",
        ...Array(7).fill("destroyed"),
      ]);
    },
  );
});

it.each(["useValue", "useFactory"])("overriding SCHEDULER by %s opens no store", async (way) => {
  class Reports {
    @Schedule({ name: "yearly", schedule: "0 0 1 1 *" })
    run() {}
  }
  let openings = 0;
  const store = { ...memoryStore(Date.now), open: async () => void openings++ };
  const replacement = createTestScheduler({ now: "2027-03-01T12:00Z", work: {} });
  const override = Test.createTestingModule({
    imports: [MeshModule.forRoot({ store, owner: "shop" })],
    providers: [Reports],
  }).overrideProvider(SCHEDULER);
  const builder =
    way === "useValue"
      ? override.useValue(replacement)
      : override.useFactory({ factory: () => replacement });
  const app = await (await builder.compile()).init();
  await app.close();
  expect([openings, await replacement.schedules()]).toEqual([0, []]);
});

it("a returned Observable of RxJS fails its Job", async () => {
  class Webhooks {
    @Work("webhook")
    deliver() {
      return new HttpAdapterHost().listen$;
    }
  }
  const imports = [MeshModule.forRoot({ store: memoryStore(Date.now), onEvent() {} })];
  const app = await bootstraps.Test({ module: class {}, imports, providers: [Webhooks] });
  onTestFinished(() => app.close());
  const scheduler = app.get<Scheduler>(SCHEDULER);
  const { id } = await scheduler.enqueue({ work: "webhook" });
  const { status, message } = await scheduler.waitFor(id);
  expect(status).toBe("failed");
  expect(message).toContain("lastValueFrom");
});
