import { describe, expect, it } from "vitest";
import { sqlite } from "../../simulator/databases.ts";
import { connect } from "../../simulator/link.ts";
import { compileLibrary, startProcess } from "../../simulator/process.ts";
import { START } from "../../simulator/scenario.ts";
import { newTimeline } from "../../simulator/timeline.ts";
import type { EnqueuedJob, JobContext, SchedulerEvent } from "../../src/index.ts";

const program = await compileLibrary();

interface Input {
  readonly ms?: number;
  /** How many of its attempts stop their process. */
  readonly freezes?: number;
}

const job = (id: string, input: Input, fields = {}): EnqueuedJob => ({
  id,
  work: "w",
  input,
  attemptDeadlineSeconds: 1,
  ...fields,
});
const endless = (id = "endless", fields = {}, ms = 0) => job(id, { ms, freezes: 99 }, fields);
const many = (length: number, make: (i: number) => EnqueuedJob) =>
  Array.from({ length }, (_, i) => make(i));
const bystanders = (count: number, ms = 300, fields = {}) =>
  many(count, (i) => job(`b${i}`, { ms }, fields));
const NO_TIMEOUT = { attemptDeadlineSeconds: undefined };

/** Simulated processes on one SQLite store. A worker that freezes is replaced. */
async function cluster(seed = 1) {
  const timeline = newTimeline(seed);
  const now = () => START + Math.floor(timeline.now());
  const { track, connect: open, close } = sqlite(program, timeline, now);
  const server = await timeline.complete(open());
  const frozenBy: string[] = [];
  const events: SchedulerEvent[] = [];
  const boot = (isReplaced = true) => {
    const process = startProcess(program, timeline, now);
    const conditions = { delayMs: 2, offlineUntil: 0, lostReplies: 0 };
    const link = { timeline, conditions, track, onFailure() {}, onExchange() {} };
    const w = async ({ runId, attempt, input: { ms, freezes = 0 } }: JobContext<Input>) => {
      if (ms) await new Promise<void>((resolve) => process.after(ms, resolve));
      if (attempt > freezes || !process.isAlive()) return;
      frozenBy.push(runId);
      process.kill();
      if (isReplaced) void boot().start({ concurrency: 40 });
      await new Promise(() => {});
    };
    return process.library.createScheduler({
      store: connect(server, process, link).store,
      work: { w } as Record<string, typeof w>,
      leaseSeconds: 3,
      onEvent: (event) => void events.push(event),
    });
  };
  const web = boot();
  const enqueue = (jobs: EnqueuedJob[]) => web.enqueueMany(jobs as never);
  const play = <T>(script: () => Promise<T>) => timeline.complete(script().finally(close));
  const idsOf = (type: string) => events.filter((one) => one.type === type).map((one) => one.jobId);
  return { boot, web, enqueue, play, idsOf, frozenBy, sleep: timeline.sleep };
}

async function run(jobs: EnqueuedJob[], workers: number) {
  const { boot, web, enqueue, play, idsOf, frozenBy } = await cluster(workers);
  return play(async () => {
    await enqueue(jobs);
    for (let i = 0; i < workers; i += 1) await boot().start({ concurrency: 40 });
    const failed: string[] = [];
    for (const { id = "" } of jobs) {
      if ((await web.waitFor(id, { timeoutSeconds: 300 })).status === "failed") failed.push(id);
    }
    const { message } = (await web.job("endless")) ?? {};
    return { failed, frozen: frozenBy.length, suspects: idsOf("job.suspected"), message };
  });
}

it.each([
  [{}, 2],
  [{ countsLost: true }, 1],
  [{ backoffLimit: 3 }, 5],
  [{ attemptDeadlineSeconds: 6 }, 3],
  [{ failurePolicy: { rules: [], maxIgnored: 3 } }, 4],
  [{ ...NO_TIMEOUT, activeDeadlineSeconds: 5 }, 2],
  [NO_TIMEOUT, 11],
])("an endless Job with %j fails after freezing %i workers", async (fields, frozen) => {
  expect(await run([endless("endless", fields)], 2)).toMatchObject({ failed: ["endless"], frozen });
});

it("an event names the suspect, and its Job says that it timed out", async () => {
  const { suspects, message } = await run([endless()], 1);
  expect(suspects).toEqual(["endless"]);
  expect(message).toMatch(/^timed out: its worker/);
});

describe.each([1, 3])("with %i workers, only endless Jobs fail", (workers) => {
  const fresh = (ms: number) =>
    many(5, (i) => endless(`endless${i}`, { startAt: START + 2_900 + i * 450 }, ms));
  const traffic = many(150, (i) => job(`t${i}`, { ms: 200 }, { startAt: START + i * 50 }));

  it.each<[string, EnqueuedJob[], number]>([
    ["beside many bystanders", [...bystanders(30), endless()], 2],
    ["before its bystanders", [endless(), ...bystanders(5)], 2],
    ["beside bystanders with a retry", [endless(), ...bystanders(5, 300, { backoffLimit: 1 })], 2],
    ["with retries of its own", [endless("endless", { backoffLimit: 2 }), ...bystanders(9)], 4],
    ["without a timeout", [endless("endless", NO_TIMEOUT), ...bystanders(9)], 11],
    ["with a second one", [endless(), ...bystanders(9), endless("endless2", {}, 100)], 4],
    ["when fresh ones arrive", [...bystanders(9), endless(), ...fresh(0)], 12],
    ["when fresh ones wait first", [...bystanders(9), endless(), ...fresh(400)], 12],
    ["in steady traffic", [endless(), ...traffic], 2],
    ["beside long Jobs", [endless(), ...bystanders(3, 20_000, NO_TIMEOUT)], 3],
    [
      "among prefetched Jobs",
      many(600, (i) => (i === 400 ? endless() : job(`b${i}`, { ms: 2 }))),
      3,
    ],
  ])("%s", async (_, jobs, bound) => {
    const { failed, frozen } = await run(jobs, workers);
    expect(failed).toEqual(jobs.map(({ id }) => id).filter((id) => id?.startsWith("endless")));
    expect(frozen).toBeLessThanOrEqual(bound);
  });
});

it.each([0, 1])("one runDue recovers from a crash with backoffLimit %i", async (backoffLimit) => {
  const { boot, enqueue, play, idsOf, sleep } = await cluster();
  await play(async () => {
    await enqueue([...bystanders(5, 20, { backoffLimit }), job("killed", { freezes: 1 })]);
    await boot(false).start();
    await sleep(10_000);
    expect((await boot().runDue()).count).toBe(6);
    expect(idsOf("job.succeeded")).toHaveLength(6);
  });
});

it.each(["pause", "cancel", "stop"])("a waiting suspect does not start after %s", async (call) => {
  const { boot, web, enqueue, play, frozenBy, sleep } = await cluster();
  await play(async () => {
    await enqueue([endless(), job("busy", { ms: 900 }, { startAt: START + 2_900 })]);
    await boot(false).start();
    await sleep(100);
    const worker = boot();
    await worker.start();
    while ((await web.job("endless"))?.attempts !== 2) await sleep(10);
    if (call === "pause") await web.pauseWork("w");
    else if (call === "cancel") await web.cancel("endless");
    else await worker.stop({ drainSeconds: 5 });
    await sleep(1_500);
    expect(frozenBy).toHaveLength(1);
    expect((await web.job("endless"))?.status).toBe(call === "cancel" ? "cancelled" : "pending");
  });
});
