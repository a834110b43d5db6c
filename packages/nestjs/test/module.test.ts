import type {
  FailedJob,
  FailedJobContext,
  HandlerContext,
  JobContext,
  Scheduler,
  StepContext,
  UndoContext,
} from "@mesh/scheduler";
import { defineWork, RateLimitError } from "@mesh/scheduler";
import { memoryStore } from "@mesh/scheduler/testing";
import { type DynamicModule, Inject, Injectable, type Provider, Scope } from "@nestjs/common";
import { NestFactory, REQUEST } from "@nestjs/core";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { MeshModule, OnFailed, SCHEDULER, Schedule, Undo, Work } from "../src/index.ts";

const seen: unknown[] = [];
const poll = () => expect.poll(() => seen, { timeout: 20_000 });
beforeEach(() => void seen.splice(0));

const mesh = (options = {}) =>
  MeshModule.forRoot({ store: memoryStore(Date.now), owner: "shop", onEvent() {}, ...options });

async function boot(providers: Provider[], imports: DynamicModule[] = [mesh()]) {
  const root = { module: class App {}, providers, imports };
  const app = await NestFactory.createApplicationContext(root, {
    logger: false,
    abortOnError: false,
  });
  onTestFinished(() => app.close());
  return { app, scheduler: app.get<Scheduler>(SCHEDULER) };
}

class Mail {
  @Work("mail", { defaults: { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 0 } } })
  send({ attempt }: JobContext) {
    seen.push(attempt);
    throw new Error("failed");
  }
}

class Reports {
  @Schedule({ name: "yearly", key: "a", schedule: "0 0 1 1 *", jobTemplate: { input: "A" } })
  @Schedule({ name: "yearly", key: "b", schedule: "0 0 1 1 *", jobTemplate: { input: "B" } })
  run({ input }: JobContext) {
    seen.push(input);
  }
}

it.each<[string, Provider[]]>([
  ["a class with an alias", [Mail, { provide: "alias", useExisting: Mail }]],
  ["a subclass", [class Sub extends Mail {}]],
  ["a value", [{ provide: "mail", useValue: new Mail() }]],
  ["a factory", [{ provide: Mail, useFactory: async () => new Mail() }]],
])("runs the handler of %s with its options", async (_, providers) => {
  const { scheduler } = await boot(providers);
  await scheduler.enqueue({ work: "mail", input: null });
  await poll().toEqual([1, 2]);
});

it("the injected scheduler gives a group its own limit", async () => {
  const { scheduler } = await boot([Mail]);
  const limits = { rateLimit: { starts: 1, perSeconds: 3600 } };
  await scheduler.setLimits("mail", limits, { group: "trial" });
  await scheduler.enqueue({ work: "mail", id: "m", group: "trial", input: null });
  const why = async () => (await scheduler.whyJob("m"))?.message;
  await expect.poll(why, { timeout: 20_000 }).toContain("its own rate limit");
  expect(seen).toEqual([1]);
  expect((await scheduler.groupLimits("mail")).items).toMatchObject([{ group: "trial", limits }]);
});

it.each([false, true])("a method implements a contract (also in the options: %s)", async (both) => {
  const result = { "~standard": { validate: (value: unknown) => ({ value: `${value}!` }) } };
  const greet = defineWork({ result, defaults: { priority: 2 } });
  class Greeter {
    @Work("greet", greet)
    run() {
      return "hello";
    }
  }
  const { scheduler } = await boot([Greeter], [mesh(both ? { work: { greet } } : {})]);
  const { id } = await scheduler.enqueue({ work: greet });
  expect(await scheduler.waitFor(id)).toMatchObject({ result: "hello!", priority: 2 });
});

it("a method's step has its own timeout and retries", async () => {
  class Hooks {
    @Work("hook")
    send({ step }: HandlerContext) {
      const call = ({ signal }: StepContext) =>
        seen.push(signal) > 1 ? "sent" : new Promise(() => {});
      return step("call", call, { timeoutSeconds: 0.01, backoffLimit: 1 });
    }
  }
  const { scheduler } = await boot([Hooks]);
  const { id } = await scheduler.enqueue({ work: "hook" });
  expect(await scheduler.waitFor(id)).toMatchObject({ result: "sent", attempts: 1 });
});

it("pauses the queue of a handler that throws RateLimitError", async () => {
  class Sms {
    @Work("sms")
    send({ attempt }: JobContext) {
      if (seen.push(attempt) === 1) throw new RateLimitError({ seconds: 3_600 });
    }
  }
  const { scheduler } = await boot([Sms]);
  const { id } = await scheduler.enqueue({ work: "sms", input: null });
  await expect.poll(() => scheduler.whyJob(id), { timeout: 20_000 }).toHaveProperty("until");
  await scheduler.resumeWork("sms");
  await poll().toEqual([1, 1]);
});

it("puts the handlers of several providers in one queue", async () => {
  class Images {
    @Work("thumbnail", { queue: "media" })
    run() {}
  }
  class Videos {
    @Work("transcode", { queue: "media" })
    run() {}
  }
  const limits = { concurrency: { global: 4 } };
  const { scheduler } = await boot([Images, Videos], [mesh({ queues: { media: limits } })]);
  const handlers = ["thumbnail", "transcode"];
  expect(await scheduler.queues()).toMatchObject([{ name: "media", handlers, limits }]);
});

it("calls @OnFailed on its provider, and refuses one without a handler", async () => {
  class Alerts {
    readonly prefix = "alert";
    @OnFailed("mail")
    report({ error }: FailedJob) {
      seen.push(`${this.prefix}: ${error.message}`);
    }
  }
  const { scheduler } = await boot([Alerts, Mail]);
  await scheduler.enqueue({ work: "mail" });
  await poll().toEqual([1, 2, "alert: failed"]);
  await expect(boot([Alerts])).rejects.toThrow("Alerts.report has no handler");
});

it("calls @Undo on its provider before @OnFailed, and refuses a second one", async () => {
  class Trips {
    readonly verb = "cancel";
    @Work("trip")
    async book({ step }: HandlerContext) {
      await step("hotel", () => "h1");
      await step("car", () => "c1");
      throw new Error("declined");
    }

    @Undo("trip", "hotel")
    @Undo("trip", "car")
    cancel({ result }: UndoContext<unknown, string>) {
      seen.push(`${this.verb} ${result}`);
    }

    @OnFailed("trip")
    report() {
      seen.push("failed");
    }
  }
  class Hotels {
    @Undo("trip", "hotel")
    cancel() {}
  }
  const { scheduler } = await boot([Trips]);
  await scheduler.enqueue({ work: "trip", backoffLimit: 0 });
  await poll().toEqual(["cancel c1", "cancel h1", "failed"]);
  await expect(boot([Hotels])).rejects.toThrow("Hotels.cancel has no handler");
  await expect(boot([Trips, Hotels])).rejects.toThrow("the step's second undo function");
  // @ts-expect-error: the step is missing
  expect(() => Undo("trip")).toThrow("names of a handler and a step");
});

it("lets @OnFailed enqueue a Job", async () => {
  class Alerts {
    @OnFailed("mail")
    report({ enqueue, error }: FailedJobContext) {
      return enqueue({ work: "alert", input: error.message });
    }

    @Work("alert")
    alert({ input }: JobContext<string>) {
      seen.push(`alert: ${input}`);
    }
  }
  const { scheduler } = await boot([Alerts, Mail]);
  await scheduler.enqueue({ work: "mail" });
  await poll().toEqual([1, 2, "alert: failed"]);
});

it("runs children by name and by definition, and receives a message", async () => {
  const double = defineWork({ handler: ({ input }: JobContext<number>) => input * 2 });
  class Imports {
    @OnFailed("double")
    report() {}

    @Work("part")
    part({ input }: JobContext) {
      return input;
    }

    @Work("import")
    async run({ children, receive }: HandlerContext) {
      const [named, defined] = await children("parts", [
        { work: "part", input: "a" },
        { work: double, input: 2 },
      ]);
      const approval = await receive("approval", { key: "b", timeoutSeconds: 600 });
      return [named.result, defined.result, approval];
    }
  }
  const { scheduler } = await boot([Imports], [mesh({ work: { double } })]);
  const { id } = await scheduler.enqueue({ work: "import" });
  await scheduler.send(id, "approval", "no", { key: "a" });
  await scheduler.send(id, "approval", "yes", { key: "b" });
  expect((await scheduler.waitFor(id)).result).toEqual(["a", 4, "yes"]);
});

type Method = (this: unknown, context: JobContext) => unknown;

const traced = (method: Method): Method =>
  function (context) {
    return `traced ${method.call(this, context)}`;
  };

it.each<[string, (method: Method) => PropertyDescriptor]>([
  ["a function", (method) => ({ value: traced(method) })],
  [
    "a getter that binds it",
    (method) => ({
      get() {
        return traced(method).bind(this);
      },
    }),
  ],
])("calls the wrapper where a decorator replaces the method by %s", async (_, replace) => {
  const Wrap = (_: object, __: string, { value }: PropertyDescriptor) => replace(value);
  class Wrapped {
    readonly name = "mail";
    @Work("above")
    @Wrap
    above() {
      return this.name;
    }
    @Wrap
    @Work("below")
    below() {
      return this.name;
    }
  }
  const { scheduler } = await boot([Wrapped]);
  for (const work of ["above", "below"]) {
    const { id } = await scheduler.enqueue({ work });
    expect((await scheduler.waitFor(id)).result).toBe("traced mail");
  }
});

it("refuses to start if a decorated getter returns no function", async () => {
  class Settings {
    @Work("size")
    get size() {
      return 3;
    }
  }
  await expect(boot([Settings])).rejects.toThrow(
    "Settings.size is not a function: decorate a method, not a getter",
  );
});

it("starts with a test double that lacks the decorated method", async () => {
  class Mailer {
    @Work("mail")
    send() {}
  }
  await expect(boot([{ provide: Mailer, useFactory: () => ({}) }])).resolves.toBeDefined();
});

it("fails a Job whose request-scoped provider has a getter that returns no function", async () => {
  @Injectable({ scope: Scope.REQUEST })
  class Settings {
    @Work("size")
    get size() {
      return 3;
    }
  }
  const { scheduler } = await boot([Settings]);
  const { id } = await scheduler.enqueue({ work: "size" });
  await expect
    .poll(async () => (await scheduler.job(id))?.message, { timeout: 20_000 })
    .toContain("Settings.size is not a function");
});

it("syncs a schedule with a dialect and the name of a method", async () => {
  class Cleanup {
    @Schedule({ name: "Cleanup.run", schedule: "0 0 09 1 JAN *", dialect: "cron-parser" })
    run() {}
  }
  const { scheduler } = await boot([Cleanup]);
  expect(await scheduler.schedules()).toMatchObject([
    { name: "Cleanup.run", spec: { schedule: "0 0 09 1 JAN *", dialect: "cron-parser" } },
  ]);
});

it("creates a request-scoped provider for each attempt", async () => {
  @Injectable()
  class Scoped {
    readonly context: JobContext;

    constructor(@Inject(REQUEST) context: JobContext) {
      this.context = context;
    }
    @Work("scoped")
    run() {
      seen.push(this.context.input);
    }
  }
  const { scheduler } = await boot([Scoped], [mesh({ concurrency: 1 })]);
  for (const input of [1, 2]) await scheduler.enqueue({ work: "scoped", input });
  await poll().toEqual([1, 2]);
});

it("removes schedules that left the code, unless the process only enqueues", async () => {
  const store = memoryStore(Date.now);
  const { app, scheduler } = await boot([Reports], [mesh({ store })]);
  await boot([Mail], [mesh({ store, enqueueOnly: true })]);
  expect(await scheduler.workers()).toHaveLength(1);
  await scheduler.trigger("yearly", { key: "b" });
  await poll().toEqual(["B"]);
  const next = await boot([], [mesh({ store })]);
  expect(await scheduler.schedules()).toHaveLength(2);
  await app.close();
  await expect.poll(() => next.scheduler.schedules()).toEqual([]);
});

it("ends handlers before any provider is destroyed, even one of the root module", async () => {
  class Slow {
    @Work("slow")
    async run({ signal }: JobContext) {
      seen.push("started");
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      seen.push("ended");
    }
    onModuleDestroy() {
      seen.push("destroyed");
    }
  }
  const { app, scheduler } = await boot([Slow], [mesh({ drainSeconds: 0.1 })]);
  await scheduler.enqueue({ work: "slow", input: null });
  await poll().toEqual(["started"]);
  await app.close();
  expect(seen).toEqual(["started", "ended", "destroyed"]);
});

/** The context that a standard decorator gets. */
const standard = (fields: object) => ({ kind: "method", name: "run", ...fields }) as never;

it.each<[string, () => unknown]>([
  ["Mail.send in App and Sub.send in App", () => boot([Mail, class Sub extends Mail {}])],
  ["the work option and Mail.send", () => boot([Mail], [mesh({ work: { mail() {} } })])],
  ["the factory of x hides", () => boot([{ provide: "x", useFactory: () => new Mail() }])],
  ["need an owner", () => boot([Reports], [mesh({ owner: undefined })])],
  ["imported twice", () => boot([], [mesh(), mesh()])],
  ["drainSeconds must be", () => boot([], [mesh({ drainSeconds: "5" })])],
  ["enqueueOnly must be", () => boot([], [mesh({ enqueueOnly: "false" })])],
  ["colour", () => boot([], [mesh({ colour: 1 })])],
  [
    "only singletons",
    () =>
      boot(
        [],
        [
          MeshModule.forRootAsync({
            inject: [REQUEST],
            useFactory: () => ({ store: memoryStore(Date.now) }),
          }),
        ],
      ),
  ],
  ["takes a useFactory", () => MeshModule.forRootAsync({ useClass: Mail } as never)],
  ["@Schedule takes a name", () => Schedule("* * * * *" as never)],
  ["@Work takes a name", () => Work({} as never)],
  ["use an instance method", () => Work("a")(Mail, "a", { value() {} })],
  ["@Work cannot decorate a: it is a field", () => Work("a")({}, "a", undefined as never)],
  ["@OnFailed cannot decorate a: it is static", () => OnFailed("a")(Mail, "a", { value() {} })],
  ["a decorator below it returned no function", () => Work("a")({}, "a", { value: {} })],
  ["run: it is static", () => Work("a")(() => {}, standard({ static: true }))],
  ["run: it is private", () => Work("a")(() => {}, standard({ private: true }))],
  ["run: it is a field", () => Work("a")(undefined as never, standard({ kind: "field" }))],
])("refuses a mistake with: %s", async (message, mistake) => {
  await expect(async () => mistake()).rejects.toThrow(message);
});
