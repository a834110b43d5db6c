import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { ErrorAnswer } from "@mesh/protocol";
import { isCallError, isStoreError } from "@mesh/scheduler";
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { isRefusal } from "../errors/api-error.ts";
import { actorOf } from "./auth.ts";

type ErrorTable = Readonly<Record<string, { code: string; message: string; help?: string }>>;

/** Our codes and messages for Fastify's own errors. */
const framework: ErrorTable = {
  FST_ERR_CTP_INVALID_MEDIA_TYPE: {
    code: "body.content-type",
    message: "the body must be JSON",
    help: "send it with content-type: application/json",
  },
  FST_ERR_CTP_BODY_TOO_LARGE: {
    code: "body.too-large",
    message: "the body is too large",
    help: "send less at a time",
  },
  FST_ERR_CTP_EMPTY_JSON_BODY: {
    code: "body.empty",
    message: "the body is empty",
    help: "send JSON, or no content-type",
  },
  FST_ERR_CTP_INVALID_JSON_BODY: {
    code: "body.syntax",
    message: "the body is not valid JSON",
    help: "correct it; a key named __proto__ is refused, too",
  },
  FST_ERR_BAD_URL: {
    code: "path.syntax",
    message: "the path is not valid",
    help: "encode what is not a letter or digit, such as % as %25",
  },
};

/** Gives every error response one shape. Internal errors are logged, and their details not sent. */
export function handleErrors(app: FastifyInstance, onError: (error: unknown) => void): void {
  app.setErrorHandler((error: FastifyError, request, reply) => {
    onError(error);
    return sendError(error, request, reply);
  });
  app.setNotFoundHandler((request, reply) => {
    const message = `there is no route ${request.method} ${pathOf(request)}`;
    const help = "see GET /openapi.json for all routes";
    return refuse(request, reply, 404, { code: "route.unknown", message, help });
  });
}

const pathOf = ({ url }: FastifyRequest): string => url.split("?", 1)[0] as string;

/** Sends and logs an error. The request's content is not logged, because it may hold a secret. */
function refuse(
  request: FastifyRequest,
  reply: FastifyReply,
  status: number,
  error: ErrorAnswer["error"],
  err?: unknown,
): FastifyReply {
  const { method, id, log, caller } = request;
  const actor = caller ? actorOf(caller) : undefined;
  const line = { method, path: pathOf(request).slice(0, 200), status, code: error.code, actor };
  if (status < 500) log.warn(line, "request rejected");
  else log.error({ ...line, err }, "request failed");
  const response: ErrorAnswer = { error };
  return reply.code(status).header(REQUEST_ID, id).send(response);
}

/** The header that links a response to its log line. */
export const REQUEST_ID = "x-request-id";

/** Returns the caller's request id if it is valid, or else a new one. */
export function requestIdOf({ headers }: { readonly headers: IncomingHttpHeaders }): string {
  const given = headers[REQUEST_ID];
  return typeof given === "string" && /^[\w.:/+=-]{1,100}$/.test(given) ? given : randomUUID();
}

/** Sends an error response, also for errors before routing, such as a malformed path. */
export function sendError(
  error: FastifyError,
  request: FastifyRequest,
  reply: FastifyReply,
): FastifyReply {
  if (isRefusal(error)) return refuse(request, reply, error.status, error.error);
  if (isCallError(error as unknown)) {
    const { code, message } = error;
    return code === "notFound"
      ? refuse(request, reply, 404, { code: "not-found", message })
      : refuse(request, reply, 400, { code: "request.invalid", message });
  }
  const status = error.statusCode ?? 500;
  if (status >= 400 && status < 500) {
    const known = framework[error.code] ?? { code: "request.invalid", message: error.message };
    return refuse(request, reply, status, known);
  }
  if (isStoreError(error)) {
    const { reason: message, help } = error;
    return refuse(request, reply, 503, { code: "database.unusable", message, help }, error);
  }
  const message = "internal error; see the server log";
  return refuse(request, reply, 500, { code: "internal", message }, error);
}
