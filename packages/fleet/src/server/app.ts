import Fastify, { type FastifyBaseLogger, type FastifyInstance, LogController } from "fastify";
import type { Logger } from "pino";
import { actingAs } from "../http/actor.ts";
import { type AuthOptions, actorOf, authenticate, isRead, requireOperator } from "../http/auth.ts";
import type { HttpParts } from "../http/context.ts";
import { handleErrors, REQUEST_ID, requestIdOf, sendError } from "../http/error-handler.ts";
import { checkUrl, duplicateKeyRefusal, noBody, parseInput } from "../http/schemas.ts";
import { tokenReader } from "../nodes/tokens.ts";
import { agentRoutes } from "../routes/agent.ts";
import { claimRoutes } from "../routes/claims.ts";
import { dashboardApiRoutes, dashboardAssetRoutes } from "../routes/dashboard.ts";
import { cronJobRoutes, jobRoutes } from "../routes/jobs.ts";
import { moduleRoutes, namespaceRoutes, recordRoutes } from "../routes/modules.ts";
import { joinRoute, nodeRoutes } from "../routes/nodes.ts";
import { recoveryRoutes } from "../routes/recovery.ts";

/** The largest manifest or request, but for reports. */
const BODY_BYTES = 1024 * 1024;

const operatorRoutes = [
  jobRoutes,
  cronJobRoutes,
  moduleRoutes,
  nodeRoutes,
  recordRoutes,
  namespaceRoutes,
  claimRoutes,
  recoveryRoutes,
];

/** The whole HTTP API (docs/reference/openapi.json), not yet listening. */
export function buildApp(
  parts: HttpParts,
  auth: AuthOptions,
  log: Logger,
  tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined,
): FastifyInstance {
  const app = Fastify({
    ...(tls === undefined ? {} : { https: tls }),
    loggerInstance: warningsOnly(log) as FastifyBaseLogger,
    logController: new LogController({
      disableRequestLogging: true,
      requestIdLogLabel: "requestId",
    }),
    requestIdHeader: false,
    genReqId: requestIdOf,
    bodyLimit: BODY_BYTES,
    requestTimeout: 60_000,
    frameworkErrors: sendError as never,
    // A client's open connection that never sent a request would hold up a stop for a minute.
    forceCloseConnections: true,
    routerOptions: { maxParamLength: 253 },
  }) as unknown as FastifyInstance;
  // Accept only JSON, which a cross-site form cannot send.
  app.removeAllContentTypeParsers();
  const parse = app.getDefaultJsonParser("error", "error");
  app.addContentTypeParser<string>(
    "application/json",
    { parseAs: "string" },
    (request, body, done) => {
      parse(request, body, (error, value) => {
        const refused = error ?? duplicateKeyRefusal(body);
        done(refused, refused === null ? value : undefined);
      });
    },
  );
  const open = new Set<unknown>();
  requests.set(app.server, open);
  // Synchronous hooks call `done`, which saves a promise per request.
  app.addHook("onRequest", ({ raw, id, routeOptions }, reply, done) => {
    reply.header(REQUEST_ID, id);
    if (!routeOptions.config.isEndless) {
      open.add(raw);
      reply.raw.once("close", () => open.delete(raw));
    }
    done();
  });
  app.addHook("onResponse", ({ method, routeOptions: { url } }, { statusCode: status }, done) => {
    parts.fleet.metrics.recordRequest({ method, route: url ?? "unknown", status });
    done();
  });
  handleErrors(app, parts.fleet.metrics.recordError);
  authenticate(app, auth, tokenReader(parts.fleet));
  app.addHook("onSend", (_, reply, payload, done) => {
    reply.header("cache-control", "no-store").header("x-content-type-options", "nosniff");
    done(null, payload);
  });
  app.addHook("preHandler", async ({ method, url, body }) => {
    if (url.startsWith("/v1/")) checkUrl(url);
    if (method === "DELETE") parseInput(noBody, body);
  });
  app.register(async (operators) => serveOperators(operators, parts));
  app.register(async (agents) => agentRoutes(agents, parts));
  dashboardAssetRoutes(app, parts);
  joinRoute(app, parts.fleet, auth.nodeTokens);
  return app;
}

function serveOperators(app: FastifyInstance, parts: HttpParts): void {
  app.decorateRequest("fleet");
  app.addHook("onRequest", requireOperator);
  app.addHook("onRequest", (request, _, done) => {
    request.fleet = isRead(request) ? parts.fleet : actingAs(parts.fleet, actorOf(request.caller));
    done();
  });
  for (const routes of operatorRoutes) routes(app, parts);
  dashboardApiRoutes(app, parts);
}

/** Hides Fastify's info lines: requests are not logged, and `startServer` logs the address. */
function warningsOnly(log: Logger): Logger {
  return log.isLevelEnabled("warn") ? log.child({}, { level: "warn" }) : log;
}

const DRAIN_TIMEOUT_MS = 5_000;

/** Waits for open requests, up to a timeout, and then closes every connection. */
export async function stopServing(app: FastifyInstance): Promise<void> {
  const deadline = performance.now() + DRAIN_TIMEOUT_MS;
  while (requests.get(app.server)?.size && performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await app.close();
}

/** The open requests of each server. */
const requests = new WeakMap<object, Set<unknown>>();
