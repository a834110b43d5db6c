import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { engineZones } from "@mesh/cron";
import {
  AGENT_PROTOCOL,
  type ApiError,
  createClient,
  type Fetch,
  isApiError,
  type MeshClient,
  type RegisterRequest,
  type Report,
  type TaskAssignment,
  type TaskReport,
} from "@mesh/protocol";
import type { Store } from "@mesh/scheduler";
import type { SqlStore } from "@mesh/scheduler/internal";
import { postgresStore } from "@mesh/scheduler/postgres";
import type { FastifyInstance } from "fastify";
import pg from "pg";
import { afterAll, expect, onTestFinished } from "vitest";
import type { AuthOptions } from "../../src/http/auth.ts";
import type { Fleet } from "../../src/model/fleet.ts";
import type { Ceilings, FleetSettings, OutputLimits } from "../../src/model/settings.ts";
import { createLog, eventLogger } from "../../src/observability/log.ts";
import { buildApp } from "../../src/server/app.ts";
import { openFleet } from "../../src/server/open-fleet.ts";
import type { Receiver } from "../../src/webhooks/receivers.ts";
import { copyMigratedDatabase, migratedSqliteStore } from "./migrated-store.ts";

export { pruner } from "../../src/server/retention.ts";
export type { FleetSettings };

/** 2026-10-13T12:00:00Z, a Tuesday: where the cases begin unless they say otherwise. */
export const NOON = Date.UTC(2026, 9, 13, 12);
export const SECOND = 1_000;
export const MINUTE = 60_000;
export const HOUR = 3_600_000;
export const DAY = 86_400_000;

type Cleanup = () => Promise<void> | void;

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-server-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

let ids = 0;

/** Unique in this process, also over restarts of a bench, and in order. */
function nextId(): string {
  ids += 1;
  return `id-${String(ids).padStart(8, "0")}`;
}

/** Time as a test has it. */
export interface VirtualClock {
  now(): number;
  elapsed(): number;
  /** Passes time. */
  pass(ms: number): void;
  /** Moves the wall clock alone, as a step or a machine that slept. */
  step(ms: number): void;
}

export function createVirtualClock(start: number): VirtualClock {
  let [wall, elapsed] = [start, 0];
  return {
    now: () => wall,
    elapsed: () => elapsed,
    pass(ms) {
      wall += ms;
      elapsed += ms;
    },
    step(ms) {
      wall += ms;
    },
  };
}

const databases = new Map<string, string>();

/** The store of a file. With a PostgreSQL server, a database there stands in for the file. */
async function openStore(
  file: string,
  now: () => number,
  defer: (cleanup: Cleanup) => void,
): Promise<Store> {
  if (!process.env.MESH_TEST_POSTGRES_URL) return migratedSqliteStore(file, now);
  let connectionString = file === ":memory:" ? undefined : databases.get(file);
  if (connectionString === undefined) {
    const { url, release } = await copyMigratedDatabase();
    connectionString = url;
    databases.set(file, url);
    defer(() => {
      databases.delete(file);
      release();
    });
  }
  const pool = new pg.Pool({ connectionString, max: 5 });
  defer(() => pool.end());
  return postgresStore(pool, { now });
}

/** A server without a socket, on a virtual clock. */
export interface Bench {
  readonly fleet: Fleet;
  /** Bypass the control-plane interface, to inspect or damage the scheduler's data. */
  readonly store: SqlStore;
  readonly database: SqlStore["database"];
  readonly clock: VirtualClock;
  readonly app: FastifyInstance;
  readonly mesh: MeshClient;
  /** Passes time; everything is done at the time when it comes due. */
  advance(ms: number): Promise<void>;
  /** Does what is due now. */
  settle(): Promise<void>;
  /** Ends it; another may go on with the same file. */
  stop(): Promise<void>;
}

interface BenchOptions {
  now?: number;
  file?: string;
  /** Replaces the new, empty store. */
  store?: Store;
  clock?: VirtualClock;
  auth?: AuthOptions;
  settings?: Partial<FleetSettings>;
  ceilings?: Ceilings;
  notify?: readonly Receiver[];
  output?: OutputLimits;
  log?: ReturnType<typeof createLog>;
  watch?: (store: SqlStore) => SqlStore;
}

/** Starts a server that stops when the current test ends. */
export function startBench(options: BenchOptions = {}): Promise<Bench> {
  return openBench(options, onTestFinished);
}

/** Starts one server for a whole file or suite, whose tests must not depend on each other's changes. */
export function sharedBench(options: BenchOptions = {}): Promise<Bench> {
  const cleanups: Cleanup[] = [];
  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });
  return openBench(options, (cleanup) => cleanups.push(cleanup));
}

async function openBench(options: BenchOptions, defer: (cleanup: Cleanup) => void): Promise<Bench> {
  const clock = options.clock ?? createVirtualClock(options.now ?? NOON);
  const zones = engineZones({ version: process.versions.tz });
  const { ceilings = {}, file = ":memory:", notify, watch = (store: SqlStore) => store } = options;
  const { log = createLog(process.env.TEST_LOG ?? "silent", process.stdout) } = options;
  const store = watch((options.store ?? (await openStore(file, clock.now, defer))) as SqlStore);
  const fleet = await openFleet({
    store,
    settings: { leaseSeconds: 30, ceilings, output: options.output, ...options.settings },
    receivers: notify,
    zones,
    elapsed: clock.elapsed,
    onEvent: eventLogger(log),
  });
  const auth = options.auth ?? { devMode: true, nodeTokens: {} };
  const app = buildApp({ fleet, devMode: auth.devMode, zoneData: zones.version }, auth, log);
  let running = true;
  const stop = async (): Promise<void> => {
    if (!running) return;
    running = false;
    fleet.waits.close();
    await app.close();
    await fleet.stop();
  };
  defer(stop);
  const untilIdle = async (): Promise<number | undefined> => {
    for (let passes = 0; passes < 10_000; passes += 1) {
      const next = await fleet.pass();
      if (next !== undefined && next <= clock.now()) continue;
      await fleet.feed.settled();
      return next;
    }
    throw new Error("it never settles");
  };
  await untilIdle();
  return {
    fleet,
    store,
    database: store.database,
    clock,
    app,
    mesh: createClient({ baseUrl: "http://127.0.0.1", fetch: injecting(app) }),
    settle: async () => void (await untilIdle()),
    async advance(ms) {
      const end = clock.elapsed() + ms;
      for (;;) {
        const next = await untilIdle();
        const left = end - clock.elapsed();
        const wait = next === undefined ? left : Math.min(left, next - clock.now());
        if (left <= 0) return;
        clock.pass(Math.max(1, wait));
      }
    },
    stop,
  };
}

/** The client's `fetch` over the server's own entry, without a socket. */
export function injecting(app: FastifyInstance): Fetch {
  return async (url, { method, headers, body }) => {
    const response = await app.inject({
      method: method as "GET",
      url: url.replace("http://127.0.0.1", ""),
      headers: { host: "127.0.0.1", ...headers },
      ...(body === undefined ? {} : { payload: body }),
    });
    return { status: response.statusCode, text: async () => response.body };
  };
}

export const DIGEST = `sha256:${"0123456789abcdef".repeat(4)}`;
export const IMAGE = `docker.io/library/busybox@${DIGEST}`;

export function nodeRequest(node: string, labels: Record<string, string> = {}): RegisterRequest {
  return {
    node,
    protocol: AGENT_PROTOCOL,
    labels,
    capacity: { cpuMillicores: 4_000, memoryBytes: 8 * 1024 ** 3 },
    engine: { kind: "simulated", version: "1" },
    agentVersion: "0.0.0",
    zoneData: "2026f",
  };
}

/** An agent's part, played by hand. */
export interface Host {
  readonly node: string;
  join(): Promise<void>;
  beat(): Promise<void>;
  tasks(): Promise<readonly TaskAssignment[]>;
  report(taskId: string, report: TaskReport, output?: string): Promise<void>;
  send(...reports: Report[]): Promise<void>;
}

export function hostOf(bench: Bench, node = "a", labels: Record<string, string> = {}): Host {
  const { mesh, clock, settle } = bench;
  const send = async (...reports: Report[]): Promise<void> => {
    await mesh.report({ node, reports });
    await settle();
  };
  return {
    node,
    send,
    async join() {
      await mesh.register(nodeRequest(node, labels));
      await settle();
    },
    async beat() {
      const status = { generation: 1, applied: true, current: true, problems: [] };
      await mesh.heartbeat({ node, status });
      await settle();
    },
    tasks: async () => (await mesh.poll({ node })).tasks,
    report: (taskId, report, output) =>
      send({
        kind: "task",
        id: nextId(),
        at: clock.now(),
        taskId,
        report,
        ...(output === undefined ? {} : { output }),
      }),
  };
}

/** A bench with one host on it. */
export async function withHost(options: BenchOptions = {}): Promise<Bench & { host: Host }> {
  const bench = await startBench(options);
  const host = hostOf(bench);
  await host.join();
  return { ...bench, host };
}

/** Passes time in pieces short enough for the host's lease to hold. */
export async function advanceWith(bench: Bench, host: Host, ms: number): Promise<void> {
  let left = ms;
  while (left > 0) {
    const piece = Math.min(left, 20 * SECOND);
    await bench.advance(piece);
    await host.beat();
    left -= piece;
  }
}

/** Like `advanceWith`, but does due work only at each heartbeat, which is much cheaper. */
export async function skipWith(bench: Bench, host: Host, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 20 * SECOND) {
    bench.clock.pass(Math.min(left, 20 * SECOND));
    await host.beat();
  }
}

export async function eventTypes(bench: Bench): Promise<string[]> {
  return (await bench.mesh.events({ after: 0, limit: 1000 })).map(({ type }) => type);
}

/**
 * Resolves once the next long poll has read the state and waits for a change. Call it right after
 * sending the request, with no `await` in between.
 */
export function untilWaiting({ waits }: Fleet): Promise<void> {
  const { until } = waits;
  return new Promise((resolve) => {
    waits.until = (options) => {
      waits.until = until;
      return until({ ...options, read: () => options.read().finally(resolve) });
    };
  });
}

/** The refusal that a call meets; a call that is accepted fails the test. */
export async function refusalOf(call: Promise<unknown>): Promise<ApiError> {
  const outcome = await call.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (!isApiError(outcome)) throw new Error(`expected a refusal, got ${String(outcome)}`);
  return outcome;
}

/** The one task that the node holds. */
export async function onlyTask(host: Host): Promise<string> {
  const tasks = await host.tasks();
  expect(tasks).toHaveLength(1);
  return tasks[0]?.taskId as string;
}
