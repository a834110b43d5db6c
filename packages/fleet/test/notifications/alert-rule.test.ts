import { explainReason } from "@mesh/concurrency";
import type { RunRecord } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { healthWithAlerts } from "../../src/observability/heartbeat.ts";
import {
  DAY,
  HOUR,
  IMAGE,
  MINUTE,
  NOON,
  nodeRequest,
  SECOND,
  skipWith,
  withHost,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

/** A server with a program and a chat as receivers. */
async function startWatched(chatOptions = {}) {
  const [program, chat] = [await openInbox(), await openInbox()];
  const notify = [
    { url: program.url, headers: {} },
    { url: chat.url, headers: {}, format: "slack" as const, ...chatOptions },
  ];
  const bench = await withHost({ notify, settings: { leaseSeconds: 30 * DAY } });
  await bench.mesh.register(nodeRequest("a"));
  await bench.mesh.setSecret("default", "api", { value: "first-code" });
  return {
    ...bench,
    program,
    chat,
    /** Passes time, in which the server does what is due at the end. */
    async wait(ms: number) {
      await bench.settle();
      bench.clock.pass(ms);
      await bench.host.beat();
    },
    types: () => program.got.map(({ type }) => type),
    problems: async () =>
      (await bench.mesh.attention()).map(({ kind, condition = kind }) =>
        condition === "container" ? "failed" : condition,
      ),
  };
}

type Watched = Awaited<ReturnType<typeof startWatched>>;

/** Work that is due every `everyMs`, under `Skip` and `missed: None`. */
interface Driver {
  /** Waits for the next occurrence, which starts a run or is skipped. */
  next(): Promise<void>;
  end(exitCode: number, output?: string): Promise<void>;
  /** Reports the end of the active run after a cancellation. */
  cancel(): Promise<void>;
  /** The next occurrence passes while everything is switched off. */
  miss(): Promise<void>;
}

const ENVIRONMENT = { PGHOST: "db", PGPORT: "5432", PGPASSWORD: "hunter2" };
const SECRETS = [{ name: "api", env: "CODE" }];
const SCHEDULES: Record<number, string> = {
  [MINUTE]: "* * * * *",
  [HOUR]: "0 * * * *",
  [DAY]: "0 12 * * *",
};
const untilNext = ({ clock }: Watched, everyMs: number) =>
  everyMs - ((clock.now() - NOON) % everyMs);

async function cronJob(bench: Watched, everyMs: number): Promise<Driver> {
  const { host, mesh, wait } = bench;
  await mesh.createCronJob("default", {
    kind: "CronJob",
    name: "sync",
    schedule: SCHEDULES[everyMs] as string,
    concurrencyPolicy: "Skip",
    missed: "None",
    jobTemplate: { image: IMAGE, environment: ENVIRONMENT, secrets: SECRETS },
  });
  const report = async (what: object, output?: string) => {
    for (const { taskId } of await host.tasks()) await host.report(taskId, what as never, output);
  };
  return {
    async next() {
      await wait(untilNext(bench, everyMs));
      await report({ status: "running" });
    },
    end: (exitCode, output) => report({ status: "stopped", exitCode }, output),
    async cancel() {
      for (const { jobId } of await host.tasks()) await mesh.cancelJob("default", jobId);
      await report({ status: "removed" });
    },
    miss: () => wait(untilNext(bench, everyMs) + 10 * MINUTE),
  };
}

async function step(bench: Watched, everyMs: number): Promise<Driver> {
  const { host, mesh, clock, wait } = bench;
  const schedule = SCHEDULES[everyMs] as string;
  const resource = {
    name: "sync",
    image: IMAGE,
    schedule,
    environment: ENVIRONMENT,
    secrets: SECRETS,
  };
  const resources = [{ type: "container" as const, ...resource }];
  await mesh.applyModule({ kind: "Module", module: "shop", version: 1, resources });
  await mesh.assignModule("shop", "a");
  let reports = 0;
  const send = (record: object) => {
    const names = { kind: "run", module: "shop", container: "sync" } as const;
    return host.send({
      ...names,
      id: `r${reports++}`,
      at: clock.now(),
      record: record as RunRecord,
    });
  };
  let active: object | undefined;
  return {
    async next() {
      await wait(untilNext(bench, everyMs));
      const occurrenceAt = clock.now();
      if (active) return send({ outcome: "skipped", occurrenceAt, reason: "a run is active" });
      active = { runId: `a.shop.sync-${occurrenceAt}`, occurrenceAt, startedAt: occurrenceAt };
      await send({ outcome: "started", ...active });
    },
    async end(exitCode, output) {
      const outcome = exitCode === 0 ? "succeeded" : "failed";
      await send({ outcome, ...active, finishedAt: clock.now(), exitCode, output });
      active = undefined;
    },
    async cancel() {
      await mesh.cancelModuleRun("shop", { container: "sync" });
      await send({ outcome: "cancelled", ...active, finishedAt: clock.now() });
      active = undefined;
    },
    async miss() {
      const at = clock.now() + untilNext(bench, everyMs);
      await wait(at + 10 * MINUTE - clock.now());
      const span = { firstAt: at, lastAt: at, count: 1, countIsExact: true };
      await send({ outcome: "missed", ...span, reason: explainReason("missed") });
    },
  };
}

describe.each([
  ["a CronJob", cronJob, { failed: "failed", hung: "missed" }],
  ["a module's step", step, { failed: "container-failed", hung: "container-blocked" }],
] as const)("the alerts of %s", (_, install, { failed, hung }) => {
  async function start(everyMs: number, chatOptions = {}) {
    const bench = await startWatched(chatOptions);
    const driver = await install(bench, everyMs);
    const run = async (exitCode: number, output?: string) => {
      await driver.next();
      await driver.end(exitCode, output);
    };
    return { ...bench, ...driver, run };
  }

  it("successes send nothing", async () => {
    const { run, types, problems } = await start(MINUTE);
    for (let i = 0; i < 3; i += 1) await run(0);
    expect([...types(), ...(await problems())]).toEqual([]);
  });

  it("each failed run is notified, and then the first success", async () => {
    const { run, types, program, chat, problems } = await start(DAY);
    await run(1, "error: disk full");
    await run(2, "error: no route");
    await run(2, "error: no route");
    expect(await problems()).toEqual(["failed"]);
    await run(0);
    await run(0);
    expect(types()).toEqual([failed, failed, failed, "recovered"]);
    expect(program.got[1]?.message).toMatch(/sync.* has failed: .*, with exit code 2: .*no route$/);
    expect(chat.got).toHaveLength(4);
    expect(await problems()).toEqual([]);
  });

  it("a missed occurrence is notified, and listed for a day", async () => {
    const { miss, run, wait, program, problems } = await start(DAY);
    await miss();
    await wait(MINUTE);
    expect(program.got.at(-1)).toMatchObject({
      type: "missed",
      occurrence: new Date(NOON + DAY).toISOString(),
      message: expect.stringMatching(/sync.* did not run its occurrence of/),
    });
    expect(await problems()).toEqual(["missed"]);
    await run(0);
    await wait(MINUTE);
    expect(await problems()).toEqual([]);
  });

  it("a run that makes its schedule skip twice is not notified", async () => {
    const { next, end, wait, types } = await start(MINUTE);
    for (let i = 0; i < 3; i += 1) await next();
    await wait(30 * SECOND);
    await end(0);
    await next();
    expect(types()).toEqual([]);
  });

  it.each([
    ["its third skip", MINUTE, 3, 0],
    ["5 minutes after its first skip", DAY, 1, 5 * MINUTE],
  ])("a hung run is notified once, at %s", async (_, everyMs, skips, laterMs) => {
    const bench = await start(everyMs);
    const { next, end, wait, types, problems } = bench;
    for (let i = 0; i <= skips; i += 1) await next();
    await wait(laterMs);
    expect(types()).toEqual([hung]);
    await next();
    expect(await problems()).toEqual(["blocked"]);
    await end(0);
    await skipWith(bench, bench.host, 40 * SECOND);
    await wait(19 * SECOND);
    await next();
    expect(types()).toEqual([hung, "recovered"]);
  });

  it("a hung run that is cancelled has not failed, and the schedule has recovered", async () => {
    const bench = await start(DAY);
    await bench.next();
    await bench.next();
    await bench.wait(5 * MINUTE);
    await bench.cancel();
    await skipWith(bench, bench.host, MINUTE);
    expect([...bench.types(), ...(await bench.problems())]).toEqual([hung, "recovered"]);
  });

  it("output is left out if a secret has changed since the run started", async () => {
    const { next, end, wait, mesh, program } = await start(DAY);
    await next();
    await wait(SECOND);
    await mesh.setSecret("default", "api", { value: "second-code" });
    await end(1, "error: first-code was refused");
    expect(program.got).toMatchObject([{ type: failed }]);
    expect(JSON.stringify([program.got, await mesh.attention()])).not.toContain("first-code");
  });

  it("a chat gets an unchanged failure at growing intervals, and a program each one", async () => {
    const { run, program, chat } = await start(MINUTE);
    for (let i = 0; i < 22; i += 1) await run(1, `12:${i} error: worker ${i * 37} has no disk`);
    expect(program.got).toHaveLength(22);
    const counts = () => chat.got.map(({ text }) => /\(and (\d+) more\)$/.exec(text)?.[1]);
    // In the minutes 1, 5 and 21, each before that minute's run has failed.
    expect(counts()).toEqual([undefined, "2", "15"]);
    await run(1, "error: wrong password");
    expect(chat.got).toHaveLength(4);
    expect(chat.got[3]?.text).toContain("wrong password");
  });

  it("a chat gets a failure that lasts for days once a day", async () => {
    const { run, chat } = await start(HOUR);
    for (let i = 0; i < 24; i += 1) await run(1);
    const ofFirstDay = chat.got.length;
    for (let i = 0; i < 48; i += 1) await run(1);
    expect([ofFirstDay, chat.got.length - ofFirstDay]).toEqual([5, 2]);
  }, 60_000);

  it("a receiver of failures hears of the recovery, and of the next failure at once", async () => {
    const { run, chat } = await start(MINUTE, { on: [failed] });
    for (const exitCode of [1, 0, 1]) await run(exitCode);
    const heard = chat.got.map(({ text }) => /has (failed|recovered)/.exec(text)?.[1]);
    expect(heard).toEqual(["failed", "recovered", "failed"]);
  });

  it.each([
    [hung, 2],
    [failed, 0],
  ])("a receiver of %s gets %i messages about a run that hangs and ends", async (kind, count) => {
    const bench = await start(DAY, { on: [kind] });
    await bench.next();
    await bench.next();
    await bench.wait(5 * MINUTE);
    await bench.cancel();
    await skipWith(bench, bench.host, MINUTE);
    expect(bench.chat.got).toHaveLength(count);
  });

  it("a secret and a password are masked, and plain settings are not", async () => {
    const { run, program, mesh } = await start(MINUTE);
    await run(1, "error: db, port 5432, refused hunter2 and first-code");
    const line = "error: db, port 5432, refused [redacted] and [redacted]";
    expect(program.got).toMatchObject([{ output: line, message: expect.stringContaining(line) }]);
    expect(await mesh.attention()).toMatchObject([{ message: expect.stringContaining(line) }]);
  });
});

describe("a step's missed occurrences", () => {
  it("are a problem until a later run has succeeded", async () => {
    const bench = await startWatched();
    const { miss, next, end } = await step(bench, HOUR);
    await next();
    await end(0);
    await miss();
    await next();
    expect(await bench.problems()).toEqual(["missed"]);
    await end(1);
    expect(await bench.problems()).toEqual(["failed", "missed"]);
    await next();
    await end(0);
    expect(await bench.problems()).toEqual([]);
    await miss();
    expect(await bench.mesh.attention()).toMatchObject([{ condition: "missed", count: 1 }]);
  });

  it("name their cause in the alert, the problem, the run and the event", async () => {
    const bench = await startWatched();
    await (await step(bench, HOUR)).miss();
    const reason = "the node's agent was not running, or its clock jumped forward";
    const message = expect.stringContaining(reason);
    expect(bench.program.got).toMatchObject([{ type: "missed", reason, message }]);
    expect(await bench.mesh.attention()).toMatchObject([{ message: reason }]);
    expect(await bench.mesh.runs({ module: "shop" })).toMatchObject([{ record: { reason } }]);
    const events = await bench.mesh.events({ after: 0, limit: 100 });
    expect(events.filter(({ type }) => type === "container.missed")).toMatchObject([{ message }]);
  });
});

describe("occurrences that missed: Latest merges", () => {
  async function startSync(spec: object) {
    const bench = await startWatched();
    const manifest = {
      name: "sync",
      schedule: "* * * * *",
      jobTemplate: { image: IMAGE },
      ...spec,
    };
    await bench.mesh.createCronJob("default", { kind: "CronJob", missed: "Latest", ...manifest });
    await bench.wait(MINUTE);
    return bench;
  }
  const endAll = async ({ host }: Watched) => {
    for (const { taskId } of await host.tasks()) {
      await host.report(taskId, { status: "stopped", exitCode: 0 });
    }
  };

  it.each([
    { concurrencyPolicy: "Forbid" },
    { concurrencyPolicy: "Queue" },
    { concurrencyPolicy: "Forbid", startingDeadlineSeconds: 60 },
    { concurrencyPolicy: "Forbid", successfulJobsHistoryLimit: 0 },
  ])("behind an active run are no problem, with %j", async (spec) => {
    const bench = await startSync(spec);
    for (let run = 0; run < 3; run += 1) {
      await bench.host.tasks();
      await skipWith(bench, bench.host, 200 * SECOND);
      expect(await bench.problems()).toEqual([]);
      await endAll(bench);
    }
    expect(JSON.stringify(await bench.mesh.runs({ schedule: "sync" }))).toContain('"expire"');
    expect([...bench.types(), ...(await bench.problems())]).toEqual([]);
  });

  it("after an outage are reported", async () => {
    const bench = await startSync({ concurrencyPolicy: "Forbid" });
    await endAll(bench);
    await bench.wait(10 * MINUTE);
    await endAll(bench);
    await bench.wait(MINUTE);
    expect(bench.types()).toContain("missed");
    expect(await bench.problems()).toEqual(["missed"]);
  });

  it("do not hide a run that hangs", async () => {
    const bench = await startSync({ concurrencyPolicy: "Forbid" });
    await bench.host.tasks();
    await skipWith(bench, bench.host, 7 * MINUTE);
    expect([...bench.types(), ...(await bench.problems())]).toEqual(["overdue", "blocked"]);
  });
});

describe("an alert that cannot be delivered", () => {
  async function failWith(status: number) {
    const bench = await startWatched();
    const { next, end } = await cronJob(bench, DAY);
    bench.chat.status = status;
    await next();
    await end(1);
    const state = async () => ({
      isListed: (await bench.problems()).includes("undelivered"),
      heartbeat: (await healthWithAlerts(bench.fleet).read()).status,
      health: (await bench.fleet.health.read()).status,
    });
    return { ...bench, state };
  }
  const WELL = { isListed: false, heartbeat: "ok", health: "ok" };
  const FAILING = { isListed: true, heartbeat: "failing", health: "ok" };

  it("is a problem and withholds the heartbeat, until a retry succeeds", async () => {
    const { wait, state, chat } = await failWith(404);
    expect(await state()).toEqual(WELL);
    await wait(MINUTE);
    expect(await state()).toEqual(FAILING);
    chat.status = 200;
    await wait(MINUTE);
    expect(await state()).toEqual(WELL);
  });

  it("stays a problem after it was dropped, until a test succeeds", async () => {
    const { wait, state, chat, mesh } = await failWith(400);
    for (let i = 0; i < 7; i += 1) await wait(MINUTE);
    expect(chat.got).toHaveLength(5);
    await mesh.testNotification();
    expect(await state()).toEqual(FAILING);
    chat.status = 200;
    await mesh.testNotification();
    expect(await state()).toEqual(WELL);
  });

  it("is no problem behind a rate limit, unless that lasts", async () => {
    const { wait, state } = await failWith(429);
    await wait(2 * MINUTE);
    expect(await state()).toEqual(WELL);
    for (let i = 0; i < 4; i += 1) await wait(MINUTE);
    expect(await state()).toEqual(FAILING);
  });
});
