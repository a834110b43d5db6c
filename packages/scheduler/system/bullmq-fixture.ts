import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import pg from "pg";
import { expect, onTestFinished } from "vitest";
import { freshDatabase } from "./fresh-database.ts";
import type { Consumer } from "./packed.ts";
import { freePort } from "./pgbouncer.ts";

const guide = readFileSync(new URL("../../../docs/library/bullmq.md", import.meta.url), "utf8");
const [, script = ""] = /^```js\n(\/\/ cut-over\.mjs\n.*?)^```$/ms.exec(guide) ?? [];

export const hasRedis: boolean = spawnSync("redis-server", ["--version"]).status === 0;
export const POLL = { timeout: 240_000, interval: 100 } as const;

// The workspace does not install BullMQ, so these types declare what the tests use of it.

export interface BullJob {
  readonly id: string;
  readonly name: string;
  readonly data: unknown;
  readonly attemptsMade: number;
  readonly timestamp: number;
  changeDelay(delayMs: number): Promise<void>;
  changePriority(options: { readonly priority: number }): Promise<void>;
  promote(): Promise<void>;
}

export interface BullQueue {
  add(name: string, data: unknown, options?: object): Promise<BullJob>;
  addBulk(jobs: readonly object[]): Promise<readonly BullJob[]>;
  upsertJobScheduler(id: string, repeat: object, template: object): Promise<BullJob>;
  getJob(id: string): Promise<BullJob | undefined>;
  getJobCountByTypes(...types: readonly string[]): Promise<number>;
  pause(): Promise<void>;
  resume(): Promise<void>;
  isPaused(): Promise<boolean>;
  close(): Promise<void>;
}

interface Closable {
  close(): Promise<void>;
}

/** The calls of ioredis that read what BullMQ has stored. */
interface Redis {
  keys(pattern: string): Promise<readonly string[]>;
  dumpBuffer(key: string): Promise<Buffer>;
  zrange(key: string, start: 0, end: -1): Promise<readonly string[]>;
  zscore(key: string, member: string): Promise<string | null>;
  del(...keys: readonly string[]): Promise<number>;
  hset(key: string, field: string, value: number): Promise<number>;
}

export interface Program {
  readonly child: ChildProcess;
  /** The exit code, or the signal that ended it. */
  readonly ended: Promise<number | string>;
  output(): string;
}

export interface Site {
  readonly pool: pg.Pool;
  readonly redis: Redis;
  queue(name: string, options?: object): BullQueue;
  worker(name: string, processor: (job: BullJob) => Promise<unknown>, options?: object): Closable;
  addFlow(flow: object): Promise<void>;
  start(args: readonly string[], env?: NodeJS.ProcessEnv): Program;
  /** Starts the guide's script. `killAt` is the removal from Redis before which it is killed. */
  cutOver(queues: readonly string[], killAt?: number): Program;
}

/** Writes a project with the guide's script, in which `bullmq` is the installed `dependency`. */
export function writeProject({ folder: root }: Consumer, dependency: string): string {
  const folder = join(root, `with-${dependency}`);
  mkdirSync(join(folder, "node_modules"), { recursive: true });
  symlinkSync(join(root, "node_modules", dependency), join(folder, "node_modules/bullmq"));
  writeFileSync(join(folder, "cut-over.mjs"), script);
  for (const file of ["bullmq-kill.mjs", "bullmq-stuck-worker.mjs"]) {
    cpSync(new URL(`stacks/${file}`, import.meta.url), join(folder, file));
  }
  return folder;
}

/** Writes a copy of a project's script with one edit, as a user would. Returns its name. */
export function editScript(folder: string, from: string, to: string): string {
  expect(script).toContain(from);
  writeFileSync(join(folder, "edited.mjs"), script.replace(from, to));
  return "edited.mjs";
}

/** Writes a project whose `bullmq` is that of `folder`, but claims to be another version. */
export function writeProjectOfVersion(folder: string, version: string): string {
  const bullmq = join(folder, version, "node_modules/bullmq");
  mkdirSync(bullmq, { recursive: true });
  writeFileSync(join(bullmq, "package.json"), JSON.stringify({ version, main: "index.mjs" }));
  const entry = createRequire(join(folder, "index.js")).resolve("bullmq");
  writeFileSync(join(bullmq, "index.mjs"), `export * from ${JSON.stringify(entry)};`);
  writeFileSync(join(folder, version, "cut-over.mjs"), script);
  return join(folder, version);
}

/** A new Redis and a new database for a project. Everything that it starts ends with the test. */
export async function openSite(folder: string): Promise<Site> {
  const load = createRequire(join(folder, "index.js"));
  const { Queue, Worker, FlowProducer } = load("bullmq");
  const port = String(await freePort());
  const server = run("redis-server", ["--bind", "127.0.0.1", "--port", port, "--save", ""], folder);
  await expect.poll(server.output, POLL).toContain("Ready to accept connections");
  const urls = { REDIS_URL: `redis://127.0.0.1:${port}`, DATABASE_URL: await freshDatabase() };
  const pool = new pg.Pool({ connectionString: urls.DATABASE_URL });
  onTestFinished(() => pool.end());
  const connection = { host: "127.0.0.1", port: Number(port) };
  const redis = new (load("ioredis").Redis)(connection);
  onTestFinished(() => redis.disconnect());
  const closing = <T extends Closable>(one: T): T => {
    onTestFinished(() => one.close());
    return one;
  };
  const start: Site["start"] = (args, env) =>
    run(process.execPath, args, folder, { ...urls, TZ: "Asia/Tokyo", ...env });
  return {
    pool,
    redis,
    start,
    queue: (name, options) => closing(new Queue(name, { connection, ...options })),
    // Without a check for stalled jobs, only the script can release those of a killed worker.
    worker: (name, processor, options) =>
      closing(new Worker(name, processor, { connection, skipStalledCheck: true, ...options })),
    addFlow: (flow) => closing(new FlowProducer({ connection })).add(flow),
    cutOver(queues, killAt) {
      const preload = killAt === undefined ? [] : ["--import", "./bullmq-kill.mjs"];
      return start([...preload, "cut-over.mjs", ...queues], { KILL_AT: killAt?.toString() });
    },
  };
}

function run(
  command: string,
  args: readonly string[],
  cwd: string,
  env: NodeJS.ProcessEnv = {},
): Program {
  const child = spawn(command, args, { cwd, env: { PATH: process.env.PATH, ...env } });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const ended = once(child, "close").then(([code, signal]) => code ?? signal);
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await ended;
  });
  return { child, ended, output: () => output };
}
