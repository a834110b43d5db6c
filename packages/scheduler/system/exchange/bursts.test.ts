// Six processes whose handlers block the event loop and never return. No process polls.

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type EnqueuedJob } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import { waitUntil } from "../../test/support/time.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

const SIZE = 6;

async function cluster({ concurrency = 1, limits = {} } = {}) {
  const { newPool, schema, admin } = postgresFixture();
  const newProducer = () => {
    const scheduler = createScheduler({ store: postgresStore(newPool({ max: 3 }), { schema }) });
    onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
    return scheduler;
  };
  const producer = newProducer();
  await producer.counts();
  const observer = await admin.connect();
  onTestFinished(() => observer.release(true));
  const announcements: string[] = [];
  observer.on("notification", ({ payload = "" }) => {
    if (payload.startsWith("peers")) announcements.push(JSON.parse(payload.split(" ")[2] ?? "")[0]);
  });
  await observer.query(`listen ${schema}_news`);
  const count = (kind: string) => announcements.filter((one) => one === kind).length;
  const directory = mkdtempSync(join(tmpdir(), "mesh-bursts-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "starts"), "");
  const settings = JSON.stringify({ url: serverUrl, schema, directory, concurrency, limits });
  const started = Array.from({ length: SIZE }, () => {
    const program = new URL("blocking-worker.mjs", import.meta.url);
    const worker = fork(program, [settings], { execArgv: [] });
    const exited = once(worker, "exit");
    onTestFinished(async () => void (worker.kill("SIGKILL") && (await exited)));
    return once(worker, "message");
  });
  await Promise.all(started);
  await waitUntil(() => count("join") === SIZE && count("available") >= SIZE - 1, "six members");
  const starts = () => readFileSync(join(directory, "starts"), "utf8").split("\n").slice(0, -1);
  /** Waits for this many starts, and returns the number of their processes. */
  const blocked = async (wanted = SIZE) => {
    await expect.poll(() => starts().length, { timeout: 20_000 }).toBeGreaterThanOrEqual(wanted);
    return new Set(starts()).size;
  };
  const unblock = (pid = "") => writeFileSync(join(directory, pid), "");
  return { producer, newProducer, admin, schema, count, starts, blocked, unblock };
}

type Cluster = Awaited<ReturnType<typeof cluster>>;

const jobs = (fields: (i: number) => Partial<EnqueuedJob> = () => ({}), length = SIZE) =>
  Array.from({ length }, (_, i) => ({ work: "render", ...fields(i) }));

const BURSTS: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  "one enqueueMany": ({ producer }) => producer.enqueueMany(jobs()),
  async "consecutive enqueues"({ producer }) {
    for (const job of jobs()) await producer.enqueue(job);
  },
  "concurrent enqueues": ({ producer }) => Promise.all(jobs().map((job) => producer.enqueue(job))),
  "several producers": ({ newProducer }) =>
    Promise.all(jobs().map((job) => newProducer().enqueue(job))),
  async "Jobs that each arrive while the earlier ones block"({ newProducer, blocked }) {
    for (const [i, job] of jobs().entries()) {
      await Promise.all([newProducer().enqueue(job), blocked(i + 1)]);
    }
  },
  async "a caller's transaction"({ producer, admin }) {
    const transaction = await admin.connect();
    onTestFinished(() => transaction.release(true));
    await transaction.query("begin");
    for (const job of jobs()) await producer.enqueue(job, { transaction });
    await transaction.query("commit");
  },
  "one SQL statement": ({ admin, schema }) =>
    admin.query(`select ${schema}.enqueue('render') from generate_series(1, ${SIZE})`),
  "delayed Jobs": ({ producer }) => producer.enqueueMany(jobs(() => ({ delaySeconds: 1 }))),
  retries({ producer }) {
    const input = { retryAt: Date.now() + 1_500 };
    return producer.enqueueMany(jobs(() => ({ input, backoffLimit: 1 })));
  },
  async schedules({ producer }) {
    const schedule = `${(new Date().getUTCSeconds() + 3) % 60} * * * * *`;
    for (const [i, jobTemplate] of jobs().entries()) {
      await producer.apply({ name: `s${i}`, schedule, dialect: "spring", jobTemplate });
    }
  },
  "a parent's children": ({ producer }) => producer.enqueue({ work: "split", input: jobs() }),
  "several handlers": ({ producer }) =>
    producer.enqueueMany(jobs((i) => ({ work: i % 2 === 0 ? "render" : "resize" }))),
};

it.each(Object.entries(BURSTS))("a burst reaches all workers: %s", async (_, burst) => {
  const workers = await cluster();
  await burst(workers);
  expect(await workers.blocked()).toBe(SIZE);
});

it.each([
  { concurrency: 2, length: 12, limits: {} },
  { concurrency: 10, length: 60, limits: {} },
  { concurrency: 1, length: 12, limits: { concurrency: { perGroup: 2 } } },
  { concurrency: 1, length: 12, limits: { concurrency: { global: 6 } } },
  { concurrency: 2, length: 12, limits: { concurrency: { global: 6 } } },
])("a backlog reaches all workers: %j", async ({ length, ...options }) => {
  const { producer, blocked } = await cluster(options);
  await producer.enqueueMany(jobs((i) => ({ group: `g${i % 3}` }), length));
  expect(await blocked()).toBe(SIZE);
});

it("the first worker to return gets every Job while the others block", async () => {
  const { producer, blocked, starts, unblock, count } = await cluster();
  await producer.enqueueMany(jobs());
  await blocked();
  const before = count("available");
  unblock(starts()[0]);
  await waitUntil(() => count("available") > before, "its return");
  for (let i = 1; i <= 4; i += 1) {
    await Promise.all([producer.enqueue({ work: "render" }), blocked(SIZE + i)]);
  }
  expect(starts().slice(SIZE)).toEqual(Array(4).fill(starts()[0]));
});

it("a worker that blocks in a prefetched Job gets no turn", async () => {
  const { producer, newProducer, blocked } = await cluster();
  await producer.enqueueMany(jobs((i) => ({ input: i < 999 ? "quick" : null }), 1_000));
  for (const [i, job] of jobs(undefined, SIZE - 1).entries()) {
    await blocked(i + 1);
    await newProducer().enqueue(job);
  }
  expect(await blocked()).toBe(SIZE);
});
