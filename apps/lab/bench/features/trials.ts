// The program that measures features, and that is also the caller in another process. It serves
// one request at a time. An error ends the process, which fails the measurement.
import assert from "node:assert/strict";
import { runInThisContext } from "node:vm";
// Loaded now, so that a cold start does not directly follow the loading of its store.
import "@mesh/scheduler/postgres";
import "@mesh/scheduler/sqlite";
import type { Pool } from "pg";
import { type Child, startProcess } from "../base/processes.ts";
import { libraryNamed } from "../libraries/catalog.ts";
import type { Target } from "../libraries/library.ts";
import { poolOf } from "../libraries/mesh.ts";
import { type Caller, countTraffic, runTrial, timeCall, usage } from "../libraries/trial.ts";
import { FEATURES } from "./catalog.ts";
import { measureOf } from "./rows/feature.ts";

export type Request =
  | { readonly kind: "measure"; readonly target: Target; feature: string; size: number }
  | { readonly kind: "call"; readonly target: Target; source: string; args: readonly unknown[] }
  | { readonly kind: "sql"; readonly target: Target; readonly text: string }
  | { readonly kind: "install"; readonly target: Target }
  | { readonly kind: "usage" | "close" };

/** What a caller keeps open during one measurement. */
interface Connections {
  readonly client: unknown;
  readonly pool: Pool;
  readonly cleanup: AsyncDisposableStack;
}

const [postgresPort = ""] = process.argv.slice(2);
let other: Child | undefined;
let opened: Connections | undefined;

async function serve(request: Request): Promise<unknown> {
  switch (request.kind) {
    case "install": {
      await using cleanup = new AsyncDisposableStack();
      const { client, install = client } = libraryNamed(request.target.library);
      await install?.({ ...request.target, cleanup });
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
  opened ??= {
    client: await libraryNamed(target.library).client?.(place),
    pool: poolOf(place),
    cleanup,
  };
  return opened;
}

async function measure(target: Target, name: string, size: number): Promise<unknown> {
  const feature = FEATURES.find((one) => one.name === name);
  const run = feature && measureOf(feature, target.library);
  assert(run, `${target.library} has no row ${name}`);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => ask({ kind: "close" }));
  const caller: Caller = {
    call: (source, args) => ask({ kind: "call", target, source, args }),
    sql: (text) => ask({ kind: "sql", target, text }),
    usage: () => ask({ kind: "usage" }),
  };
  // Waits until the caller has loaded, which would otherwise take a core from the measurement.
  await caller.usage();
  return await runTrial({ ...target, size, cleanup }, caller, run);
}

/** Sends a request to the caller's process. */
async function ask<T>(request: Request): Promise<T> {
  other ??= startProcess(import.meta.filename, [postgresPort]);
  return (await other.ask<{ result: T }>(request)).result;
}

countTraffic(Number(postgresPort));
process.on("message", async (request: Request) => process.send?.({ result: await serve(request) }));
process.on("disconnect", () => process.exit());
