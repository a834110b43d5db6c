// Prints the figures of docs/reference/benchmarks/long-workflows.md. Each run has its own process.

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  type Middleware,
} from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import pg from "pg";

type Figures = Readonly<Record<string, number>>;
type Measure = (world: World) => Promise<Figures>;
type World = ReturnType<typeof worldOf>;

const DAY = { timeoutSeconds: 86_400 };
const HEAP_MB = 256;
const RUNS = 3;

const MEASURES: Readonly<Record<string, Measure>> = {
  "1 worker": (world) => turns(world, 1),
  "4 workers": (world) => turns(world, 4),
  replay,
  pages,
  waiting,
};

const [own, store] = process.argv.slice(2);
if (store === undefined) compare(own ? [own] : Object.keys(MEASURES));
else {
  const world = worldOf(store);
  console.log(JSON.stringify(await MEASURES[own as string]?.(world).finally(world.close)));
}

function compare(names: readonly string[]): void {
  for (const name of names) {
    const heap = name === "waiting" ? [`--max-old-space-size=${HEAP_MB}`] : [];
    const flags = [...process.execArgv, ...heap, import.meta.filename];
    for (const store of ["PostgreSQL", "SQLite"]) {
      const run = (): Figures =>
        JSON.parse(execFileSync(process.execPath, [...flags, name, store], { encoding: "utf8" }));
      const runs = Array.from({ length: RUNS }, run);
      const figures = Object.keys(runs[0] ?? {}).map(
        (key) => `${key} ${Number(median(runs.map((one) => one[key] as number)).toPrecision(3))}`,
      );
      console.log(`${name} on ${store}: ${figures.join(", ")}`);
    }
  }
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] as number;
}

function worldOf(store: string) {
  const pool = new pg.Pool({ connectionString: process.env.MESH_TEST_POSTGRES_URL, max: 20 });
  const sockets: Socket[] = [];
  pool.on("connect", (client) => sockets.push((client as pg.Client).connection.stream as Socket));
  const [schema, folder] = [`long_${process.pid}`, mkdtempSync(join(tmpdir(), "mesh-long-"))];
  const stops: (() => Promise<unknown>)[] = [];
  return {
    schedulerOf(work: JobHandlers) {
      const own =
        store === "SQLite" ? sqliteStore(join(folder, "db")) : postgresStore(pool, { schema });
      const scheduler = createScheduler({ store: own, work, onEvent() {} });
      stops.push(() => scheduler.stop());
      return scheduler;
    },
    readMb: (): number => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0) / 1e6,
    async close(): Promise<void> {
      await Promise.all(stops.map((stop) => stop()));
      await pool.query(`drop schema if exists ${schema} cascade`).finally(() => pool.end());
      rmSync(folder, { recursive: true });
    },
  };
}

/** A turn has a step of 1 kB and a child. */
async function turns(world: World, count: number): Promise<Figures> {
  const starts: number[] = [];
  const turnsByWorker = Array.from({ length: count }, () => 0);
  const agentOn =
    (worker: number) =>
    async ({ step, children }: HandlerContext): Promise<void> => {
      const model = (): string => {
        starts.push(performance.now());
        turnsByWorker[worker] = (turnsByWorker[worker] ?? 0) + 1;
        return "x".repeat(1_000);
      };
      for (let turn = 0; turn <= 2_050; turn += 1) {
        await step("model", model, { key: `${turn}` });
        await children("tool", [{ work: "tool" }], { key: `${turn}` });
      }
    };
  for (const worker of turnsByWorker.keys())
    await world.schedulerOf({ agent: agentOn(worker), tool() {} }).start();
  const client = world.schedulerOf({});
  await client.waitFor((await client.enqueue({ work: "agent" })).id, { timeoutSeconds: 600 });
  const msAround = (turn: number): number =>
    ((starts[turn + 50] as number) - (starts[turn - 50] as number)) / 100;
  return {
    "ms at turn 200": msAround(200),
    "ms at turn 2000": msAround(2_000),
    ratio: msAround(2_000) / msAround(200),
    "share of the busiest worker": Math.max(...turnsByWorker) / starts.length,
  };
}

/** Replays 10 000 steps in a worker that has read them, and in a new one. */
async function replay(world: World): Promise<Figures> {
  const length = 10_000;
  const times: number[] = [];
  const handler = async ({ step, receive }: HandlerContext): Promise<void> => {
    const start = performance.now();
    for (let i = 0; i < length; i += 1) await step("s", () => ({ i }), { key: `${i}` });
    times.push(((performance.now() - start) * 1000) / length);
    for (let turn = 0; ; turn += 1) await receive("go", { ...DAY, key: `${turn}` });
  };
  // With middleware, the handler is never kept.
  const middleware: Middleware[] = [(_, next) => next()];
  const work = { long: { handler, middleware } };
  const first = world.schedulerOf(work);
  const { id } = await first.enqueue({ work: "long" });
  for (let run = 0; run < 12; run += 1) {
    await (run < 9 ? first : world.schedulerOf(work)).runDue();
    await first.send(id, "go", true);
  }
  const [known, cold] = [median(times.slice(4, 9)), median(times.slice(9))];
  return { "µs a call": known, "µs with the read": cold };
}

/** 100 Jobs store 25 pages of 20 kB each, with a wait before every page. */
async function pages(world: World): Promise<Figures> {
  const load = async ({ step }: HandlerContext): Promise<void> => {
    for (let page = 0; page < 25; page += 1)
      await step("page", () => "x".repeat(20_000), { key: `${page}`, delaySeconds: 0.05 });
  };
  const scheduler = world.schedulerOf({ load });
  await scheduler.start();
  const jobs = await scheduler.enqueueMany(Array.from({ length: 100 }, () => ({ work: "load" })));
  await Promise.all(jobs.map(({ id }) => scheduler.waitFor(id, { timeoutSeconds: 600 })));
  return { "MB stored": 50, "MB read": world.readMb() };
}

/** 50 000 Jobs wait after 20 steps, which is enough for each handler to be kept. */
async function waiting(world: World): Promise<Figures> {
  let [count, heapMb] = [0, 0];
  const handler = async ({ step, receive }: HandlerContext): Promise<void> => {
    await Promise.all(Array.from({ length: 19 }, (_, i) => step("s", () => i, { key: `${i}` })));
    await step("last", () => ++count);
    await receive("go", DAY);
  };
  const scheduler = world.schedulerOf({ handler });
  const list = Array.from({ length: 10_000 }, () => ({ work: "handler" }));
  for (let i = 0; i < 5; i += 1) await scheduler.enqueueMany(list);
  await scheduler.start({ concurrency: 50 });
  for (; count < 50_000; await sleep(100))
    heapMb = Math.max(heapMb, process.memoryUsage().heapUsed / 2 ** 20);
  return { "peak MiB of heap": heapMb };
}
