import Fastify, { type FastifyBaseLogger, type FastifyInstance, LogController } from "fastify";
import type { Logger } from "pino";
import { actingAs } from "../http/actor.ts";
import { type AuthOptions, actorOf, authenticate, isRead, requireOperator } from "../http/auth.ts";
import type { HttpParts } from "../http/context.ts";
import { answerError, answerErrors, REQUEST_ID, requestIdOf } from "../http/error-handler.ts";
import { checkUrl, duplicateKeyRefusal, noBody, parseInput } from "../http/schemas.ts";
import { tokenReader } from "../nodes/tokens.ts";
import { agentRoutes } from "../routes/agent.ts";
import { pageApiRoutes, pageRoutes } from "../routes/dashboard.ts";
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
  recoveryRoutes,
];

/** The whole HTTP API (docs/reference/http-api.md), not yet listening. */
export function buildApp(
  parts: HttpParts,
  auth: AuthOptions,
  log: Logger,
  tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined,
): FastifyInstance {
  const app = Fastify({
    ...(tls === undefined ? {} : { https: tls }),
    loggerInstance: quieter(log) as FastifyBaseLogger,
    logController: new LogController({
      disableRequestLogging: true,
      requestIdLogLabel: "requestId",
    }),
    requestIdHeader: false,
    genReqId: requestIdOf,
    bodyLimit: BODY_BYTES,
    requestTimeout: 60_000,
    frameworkErrors: answerError as never,
    // A client's open connection that never sent a request would hold up a stop for a minute.
    forceCloseConnections: true,
    routerOptions: { maxParamLength: 253 },
  }) as unknown as FastifyInstance;
  // Only JSON: what a form or a plain text of a foreign page could send is refused.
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
  // Hooks that wait for nothing call `done`: for each request a promise less.
  app.addHook("onRequest", ({ raw, id, routeOptions }, reply, done) => {
    reply.header(REQUEST_ID, id);
    if (!routeOptions.config.isEndless) {
      open.add(raw);
      reply.raw.once("close", () => open.delete(raw));
    }
    done();
  });
  app.addHook("onResponse", ({ method, routeOptions: { url } }, { statusCode: status }, done) => {
    parts.fleet.metrics.answered({ method, route: url ?? "unknown", status });
    done();
  });
  answerErrors(app, parts.fleet.metrics.failed);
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
  pageRoutes(app, parts);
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
  pageApiRoutes(app, parts);
}

/** Requests are not logged one by one, and the address is told by whoever listens. */
function quieter(log: Logger): Logger {
  return log.isLevelEnabled("warn") ? log.child({}, { level: "warn" }) : log;
}

const LATE_MS = 5_000;

/** Answers what is asked already, and then closes every connection. */
export async function stopServing(app: FastifyInstance): Promise<void> {
  const late = performance.now() + LATE_MS;
  while (requests.get(app.server)?.size && performance.now() < late) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await app.close();
}

/** The requests of each server that have no answer yet. */
const requests = new WeakMap<object, Set<unknown>>();
