import { describeProblems, quote, unknownName } from "@mesh/input";
import { isCallError, isStoreError, typeError } from "../errors/errors.ts";

export type Query = Readonly<Record<string, string>>;

/** What the API reads of a request. */
export type ApiRequest = Pick<Request, "method" | "url"> &
  Partial<Pick<Request, "body" | "headers">>;

/** Parameters that are meant for `authorize` or for a cache, and not for a route. */
export const NOT_FOR_ROUTES = ["token", "access_token", "key", "api_key", "_"];
const MAX_BODY_LENGTH = 1024;
const SHORTEST_OPTION = '{"a":1}';

/** The query of a request. Throws for a parameter that is repeated or not among `names`. */
export function queryOf({ searchParams }: URL, names: readonly string[] | undefined): Query {
  if (names === undefined) return Object.fromEntries(searchParams);
  const query: Record<string, string> = {};
  for (const [name, value] of searchParams) {
    if (NOT_FOR_ROUTES.includes(name)) continue;
    if (names.length === 0)
      throw typeError("invalidArgument", `this route takes no parameters: remove ${quote(name)}`);
    if (!names.includes(name)) {
      const problems = [unknownName(name, "", names)];
      throw typeError("invalidArgument", describeProblems("this query is not valid", problems));
    }
    if (name in query) throw typeError("invalidArgument", `${name} is repeated: give it once`);
    query[name] = value;
  }
  // In a URL, `key` is reserved for `authorize`.
  const { scheduleKey: key, ...others } = query;
  return key === undefined ? query : { ...others, key };
}

/** The form of a name that no URL parser or proxy changes: `=`, and the name with `=` for `%`. */
const ESCAPED_NAME = /^=(\.\.?$|=3D|.*=2F)/;

export function decodeName(encoded: string): string {
  try {
    const isEscaped = ESCAPED_NAME.test(encoded);
    return decodeURIComponent(isEscaped ? encoded.slice(1).replaceAll("=", "%") : encoded);
  } catch {
    throw typeError("invalidArgument", `${quote(encoded)} is not URL-encoded: write % as %25`);
  }
}

/** Throws for a body with content. No route reads one, so its options would be ignored. */
export async function checkEmptyBody(request: ApiRequest): Promise<void> {
  if (await hasEmptyBody(request)) return;
  const fix = "put options in the query, such as ?namespace=shop";
  throw typeError("invalidArgument", `the body must be empty or {}: ${fix}`);
}

async function hasEmptyBody({ body, headers }: ApiRequest): Promise<boolean> {
  // An adapter or a middleware may have consumed the body. Then only its length is known.
  if (!body || body.locked)
    return Number(headers?.get("content-length") ?? 0) < SHORTEST_OPTION.length;
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of body.values({ preventCancel: true })) {
    text += decoder.decode(chunk, { stream: true });
    if (text.length > MAX_BODY_LENGTH) return false;
  }
  return ["", "{}", "null"].includes(text.replace(/\s/g, ""));
}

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

/** The dashboard links to `loginUrl`. A redirect would loop for a user who lacks only the role. */
export function refuseSignedOut(loginUrl: string | undefined): Response {
  const message = "this request was refused by the scheduler's `authorize` option";
  return respond(401, { error: { code: CODE_OF_STATUS[401], message, loginUrl } });
}

/** The response for an error. Only a refused call is the client's mistake. */
export function refusalOf(error: unknown): Response {
  if (isStoreError(error)) return refuse(503, error.message, error.code);
  if (isCallError(error))
    return refuse(STATUS_OF_CODE[error.code] ?? 400, error.message, error.code);
  return refuse(500, String((error as Error | undefined)?.message ?? error));
}
