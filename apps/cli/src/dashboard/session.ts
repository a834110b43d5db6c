import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createScheduler, type Scheduler, toExpress } from "@mesh/scheduler";
import type { InternalStore } from "@mesh/scheduler/internal";
import { cannot } from "../errors/command-error.ts";
import { paintFor } from "../output/paint.ts";
import { fieldLines } from "../output/table.ts";
import type { Surroundings } from "../runtime/surroundings.ts";
import type { DatabaseAddress } from "./database-url.ts";
import { checkingFlag, type Source } from "./source.ts";

interface DashboardOptions {
  readonly database: DatabaseAddress;
  readonly port: number;
  readonly isReadOnly: boolean;
  readonly redact: readonly string[];
  /** The user's own token. */
  readonly token: string | undefined;
  readonly isJson: boolean;
}

interface Dashboard {
  readonly scheduler: Pick<Scheduler, "handler" | "stop">;
  readonly readOnlyReason: string | undefined;
  readonly token: string;
}

/** An unresponsive database must not delay the exit for longer. */
const CLOSE_MS = 2_000;

/** Serves the dashboard until a signal arrives. */
export async function runDashboard(
  surroundings: Surroundings,
  options: DashboardOptions,
): Promise<void> {
  const stopped = surroundings.stopAsked().then(() => undefined);
  const source = await sourceOf(options.database);
  let dashboard: Dashboard | undefined;
  try {
    dashboard = await Promise.race([openDashboard(source, surroundings, options), stopped]);
    if (dashboard === undefined) return;
    const server = await serveOnLoopback(dashboard.scheduler.handler, options.port);
    announce(surroundings, { ...source, ...options }, server.url, dashboard);
    await stopped;
    server.close();
  } finally {
    const closed = Promise.resolve(dashboard?.scheduler.stop()).then(source.close);
    await Promise.race([closed, sleep(CLOSE_MS, undefined, { ref: false })]);
  }
}

/** Loads only the driver that is needed. */
async function sourceOf(database: DatabaseAddress): Promise<Source> {
  return database.kind === "sqlite"
    ? (await import("./sqlite-file.ts")).sqliteSource(database.file)
    : (await import("./postgres-schema.ts")).postgresSource(database);
}

/** The scheduler is never started, so it runs, decides and prunes nothing. */
async function openDashboard(
  source: Source,
  { zones }: Surroundings,
  { isReadOnly, redact, token = randomBytes(24).toString("hex") }: DashboardOptions,
): Promise<Dashboard> {
  const { store, readOnlyReason } = await source.open(isReadOnly);
  const permission = readOnlyReason === undefined ? true : "read";
  const scheduler = checkingFlag("--redact", "card.number", () =>
    createScheduler({
      store: withoutSharing(store),
      authorize: (request) => hasToken(request, token) && permission,
      // The dashboard shows its own errors, and the store's warnings are advice for workers.
      onEvent: () => undefined,
      redact,
      zones,
    }),
  );
  return { scheduler, readOnlyReason, token };
}

/** The fields of `--redact` apply to this command alone, so they are not stored for others. */
const withoutSharing = (store: InternalStore): InternalStore => ({
  ...store,
  settings: { ...store.settings, save: async () => undefined },
});

function hasToken({ headers, url }: Request, token: string): boolean {
  const given =
    /^Bearer (.+)$/i.exec(headers.get("authorization") ?? "")?.[1] ??
    new URL(url).searchParams.get("token");
  const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
  return given !== null && timingSafeEqual(digest(given), digest(token));
}

function announce(
  { terminal }: Surroundings,
  { label, schema, isJson, token: ownToken }: Source & DashboardOptions,
  url: string,
  { readOnlyReason, token }: Dashboard,
): void {
  // The user's own token outlives this process, so it must not reach a log.
  const access = ownToken === undefined ? { link: `${url}?token=${token}`, token } : { link: url };
  const isReadOnly = readOnlyReason !== undefined;
  const fields = [
    ["dashboard", access.link],
    ["database", schema === undefined ? label : `${label}, schema ${schema}`],
    ["access", isReadOnly ? `read-only (${readOnlyReason})` : "read and write"],
  ] as const;
  const lines = isJson
    ? [JSON.stringify({ url, ...access, database: label, schema, isReadOnly })]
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
