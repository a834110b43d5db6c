import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import {
  createScheduler,
  isCallError,
  type Scheduler,
  type Store,
  toExpress,
} from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { badInput, cannot } from "../errors/command-error.ts";
import { hideDatabaseUrl } from "../errors/report.ts";
import { paintFor } from "../output/paint.ts";
import { fieldLines } from "../output/table.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import type { DatabaseAddress } from "./database-url.ts";
import { preflight } from "./preflight.ts";

interface DashboardOptions {
  readonly database: DatabaseAddress;
  readonly schema: string;
  readonly port: number;
  readonly isReadOnly: boolean;
  readonly redact: readonly string[] | undefined;
  readonly isJson: boolean;
}

interface Dashboard {
  readonly scheduler: Pick<Scheduler, "handler" | "stop">;
  readonly readOnlyReason: string | undefined;
}

/** An unresponsive database must not delay the exit for longer. */
const CLOSE_MS = 2_000;

/** Serves the dashboard until a signal arrives. */
export async function runDashboard(s: Surroundings, options: DashboardOptions): Promise<void> {
  const stopped = s.stopAsked().then(() => undefined);
  const pool = new pg.Pool({
    connectionString: options.database.connectionString,
    application_name: "mesh-dashboard",
    max: 6,
    connectionTimeoutMillis: 5_000,
    query_timeout: 15_000,
    keepAlive: true,
  });
  let dashboard: Dashboard | undefined;
  try {
    dashboard = await Promise.race([openDashboard(pool, s, options), stopped]);
    if (dashboard === undefined) return;
    const server = await serveOnLoopback(dashboard.scheduler.handler, options.port);
    announce(s, options, server.url, dashboard);
    await stopped;
    server.close();
  } finally {
    const closed = Promise.resolve(dashboard?.scheduler.stop()).then(() => pool.end());
    await Promise.race([closed, sleep(CLOSE_MS, undefined, { ref: false })]);
  }
}

/** The scheduler is never started, so it runs, decides and prunes nothing. */
async function openDashboard(
  pool: pg.Pool,
  { zones }: Surroundings,
  { database, schema, isReadOnly, redact }: DashboardOptions,
): Promise<Dashboard> {
  const store = checkingFlag("--schema", "shop_jobs", () =>
    postgresStore(pool, { schema, migrate: false }),
  );
  const found = await preflight(pool, store, { schema, label: database.label });
  let readOnlyReason: string | undefined;
  if (isReadOnly) readOnlyReason = "--read-only";
  else if (found.isSessionReadOnly) readOnlyReason = "a standby or read-only session";
  else if (!found.canWrite) readOnlyReason = "the role may not write";
  const scheduler = checkingFlag("--redact", "card.number", () =>
    createScheduler({
      store: readOnlyReason === undefined ? store : forReading(store, pool),
      authorize: () => (readOnlyReason === undefined ? true : "read"),
      // The dashboard shows its own errors, and the store's warnings are advice for workers.
      onEvent: () => undefined,
      redact,
      zones,
    }),
  );
  return { scheduler, readOnlyReason };
}

/** A reader may be unable to lock rows or LISTEN. Without notifications, the dashboard polls. */
function forReading(store: Store, pool: pg.Pool): Store {
  const connection = { query: (text: string, values: unknown[]) => pool.query(text, values) };
  return {
    ...store,
    // `why` is an edit that changes nothing, which takes no lock on a caller's connection.
    editSchedule: (key, edit) => store.editSchedule(key, edit, connection),
    onNews: () => () => undefined,
  };
}

/** Reports an option that the library refuses as an error in the flag that supplied it. */
function checkingFlag<T>(flag: string, example: string, create: () => T): T {
  try {
    return create();
  } catch (error) {
    if (!isCallError(error)) throw error;
    const message = `${flag}: ${hideDatabaseUrl(error.message)}`;
    throw badInput("usage.dashboard", message, `for example ${flag} ${example}`);
  }
}

function announce(
  { terminal }: Surroundings,
  { database, schema, isJson }: DashboardOptions,
  url: string,
  { readOnlyReason }: Dashboard,
): void {
  const isReadOnly = readOnlyReason !== undefined;
  const fields = [
    ["dashboard", url],
    ["database", `${database.label}, schema ${schema}`],
    ["access", isReadOnly ? `read-only (${readOnlyReason})` : "read and write"],
  ] as const;
  const lines = isJson
    ? [JSON.stringify({ url, database: database.label, schema, isReadOnly })]
    : [...fieldLines(fields, paintFor(terminal)), "Press Ctrl-C to stop."];
  for (const line of lines) terminal.out(line);
}

export interface LoopbackServer {
  readonly url: string;
  /** Stops listening and drops all connections. */
  readonly close: () => void;
}

/** Any port matches, because an SSH tunnel may forward another one. */
const LOOPBACK_HOST = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?$/i;

/** Serves `handler` on 127.0.0.1, except to other sites that are open in the user's browser. */
export async function serveOnLoopback(
  handler: (request: Request) => Promise<Response>,
  port: number,
): Promise<LoopbackServer> {
  const server = createServer(toExpress(async (request) => refusal(request) ?? handler(request)));
  await once(server.listen(port, "127.0.0.1"), "listening").catch((error) => {
    const help = "choose another --port, or --port 0 for any free one";
    throw error.code === "EADDRINUSE"
      ? cannot("listen.in-use", `port ${port} is in use by another program`, help)
      : cannot("listen.refused", `cannot listen on port ${port}: ${error.message}`, help);
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    close: () => server.close().closeAllConnections(),
  };
}

function refusal({ headers, method, url }: Request): Response | undefined {
  const host = headers.get("host") ?? "";
  // With DNS rebinding, another site's name resolves to loopback.
  if (!LOOPBACK_HOST.test(host)) return forbidden("open the dashboard at 127.0.0.1 or localhost");
  // Other sites may link to the document, which holds no data and cannot be framed.
  if (method === "GET" && new URL(url).pathname === "/") return undefined;
  const origin = headers.get("origin")?.replace(/^https?:\/\//, "") ?? host;
  const isForeign = origin !== host || headers.get("sec-fetch-site")?.endsWith("-site");
  return isForeign ? forbidden("cross-origin requests are not allowed") : undefined;
}

function forbidden(message: string): Response {
  return Response.json({ error: { code: "forbidden", message } }, { status: 403 });
}
