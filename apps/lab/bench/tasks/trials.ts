// Serves the requests of `processes.ts`. An error ends the process, which fails the measurement.
import assert from "node:assert/strict";
import { runInThisContext } from "node:vm";
import type { Pool } from "pg";
import { FEATURES } from "../features/catalog.ts";
import { PEER_TITLES, type Peer, type System } from "../features/feature.ts";
import {
  type Caller,
  countTraffic,
  runTrial,
  type Target,
  timeCall,
  usage,
} from "../features/trial.ts";
import * as dbos from "../libraries/dbos.ts";
import { type Child, type Request, startChild } from "../processes.ts";
import * as bullmq from "../systems/bullmq.ts";
import * as graphile from "../systems/graphile.ts";
import * as mesh from "../systems/mesh.ts";
import * as pgBoss from "../systems/pg-boss.ts";

type Open = (target: Target & { cleanup: AsyncDisposableStack }) => Promise<unknown>;

/** What a caller keeps open during one measurement. */
interface Connections {
  readonly client: unknown;
  readonly pool: Pool;
  readonly cleanup: AsyncDisposableStack;
}

const CLIENTS: Readonly<Record<System, Open>> = {
  postgres: mesh.client,
  sqlite: mesh.client,
  memory: async () => {},
  bullmq: bullmq.client,
  pgBoss: pgBoss.client,
  graphile: graphile.client,
  dbos: dbos.client,
};

const [postgresPort = ""] = process.argv.slice(2);
let other: Child | undefined;
let opened: Connections | undefined;

async function serve(request: Request): Promise<unknown> {
  switch (request.kind) {
    case "install": {
      await using cleanup = new AsyncDisposableStack();
      const target = { ...request.target, cleanup };
      await (target.system === "dbos" ? dbos.install : CLIENTS[target.system])(target);
      return undefined;
    }
    case "measure":
      return measure(request.target, request.feature, request.size);
    case "call": {
      const [{ client }, run] = [await connect(request.target), runInThisContext(request.source)];
      return timeCall(() => run(client, ...request.args));
    }
    case "sql": {
      const { pool } = await connect(request.target);
      return timeCall(async () => void (await pool.query(request.text)));
    }
    case "usage":
      return usage();
    case "close":
      await opened?.cleanup.disposeAsync();
      opened = undefined;
      return undefined;
  }
}

async function connect(target: Target): Promise<Connections> {
  const cleanup = new AsyncDisposableStack();
  const place = { ...target, cleanup };
  opened ??= { client: await CLIENTS[target.system](place), pool: mesh.poolOf(place), cleanup };
  return opened;
}

async function measure(target: Target, name: string, size: number): Promise<unknown> {
  const feature = FEATURES.find((one) => one.name === name);
  const run = feature?.[target.system in PEER_TITLES ? (target.system as Peer) : "mesh"];
  assert(run, `${target.system} has no row ${name}`);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => other?.ask({ kind: "close" }));
  other ??= startChild(postgresPort);
  const { ask } = other;
  const caller: Caller = {
    call: (source, args) => ask({ kind: "call", target, source, args }),
    sql: (text) => ask({ kind: "sql", target, text }),
    usage: () => ask({ kind: "usage" }),
  };
  // Waits until the caller has loaded, which would otherwise take a core from the measurement.
  await caller.usage();
  return await runTrial({ ...target, size, cleanup }, caller, run);
}

countTraffic(Number(postgresPort));
process.on("message", async (request: Request) => process.send?.({ result: await serve(request) }));
process.on("disconnect", () => process.exit());
