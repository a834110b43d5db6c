import { isCallError, isStoreError } from "../model/errors.ts";

const CODE_OF_STATUS: Readonly<Record<number, string>> = {
  400: "invalidArgument",
  401: "unauthorized",
  403: "forbidden",
  404: "notFound",
  405: "methodNotAllowed",
  415: "unsupportedMediaType",
};

const STATUS_OF_CODE: Readonly<Record<string, number>> = { notFound: 404, conflict: 409 };

export function respond(status: number, body: unknown): Response {
  const headers = {
    "content-type": "application/json; charset=utf-8",
    "cache-control": "no-store",
  };
  return new Response(JSON.stringify(body), { status, headers });
}

export function refuse(
  status: number,
  message: string,
  code: string = CODE_OF_STATUS[status] ?? "internal",
): Response {
  return respond(status, { error: { code, message } });
}

/** The response for an error. Only a refused call is the client's mistake. */
export function refusalOf(error: unknown): Response {
  if (isStoreError(error)) return refuse(503, error.message, error.code);
  if (isCallError(error))
    return refuse(STATUS_OF_CODE[error.code] ?? 400, error.message, error.code);
  return refuse(500, String((error as Error | undefined)?.message ?? error));
}
