import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import { Readable } from "node:stream";
import { clearCache } from "../inspect/cache.ts";
import type { Runtime } from "../runtime/context.ts";
import { NOT_FOR_ROUTES, refuseSignedOut } from "./messages.ts";
import type { ApiParts, Authorize, Permission } from "./routes.ts";
import { handleApi, pathsIn, ROUTES, refusalOf, refuse } from "./routes.ts";

/** Serves the dashboard and its API under any path. */
export interface PageHandler {
  (request: Request): Promise<Response>;
  /** Ends the event streams of open dashboards and refuses new ones, so that a server can close. */
  close(): void;
  /** Serves event streams again after `close`. */
  reopen(): void;
}

/** Allows no external or inline content. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

/** The dashboard's document, script or stylesheet; undefined for any other path. */
export async function pageFile(path: string): Promise<Response | undefined> {
  // The build bundles the dashboard, because a separate package could differ from the API it calls.
  const { document, script, style } = await import("@mesh/dashboard");
  const [type, text] = path.endsWith("/page.js")
    ? ["text/javascript", script]
    : path.endsWith("/page.css")
      ? ["text/css", style]
      : path.endsWith("/")
        ? ["text/html", document]
        : [];
  if (text === undefined) return undefined;
  const headers = {
    "content-type": `${type}; charset=utf-8`,
    "content-security-policy": POLICY,
    // A cached dashboard of an earlier release must not call the API of the next.
    "cache-control": "no-cache",
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
  };
  return new Response(text, { headers });
}

/** `writer` serves the POST routes. */
export function pageHandler(
  parts: ApiParts,
  authorize?: Authorize,
  writer: ApiParts = parts,
): PageHandler {
  const live = liveStreams(parts.ready, STREAM_LIFETIME_MS);
  const respond = async (request: Request, method: string): Promise<Response> => {
    const type = request.headers.get("content-type") ?? "";
    // A page of another site can send the user's cookies, but not this type.
    if (method !== "GET" && !/^application\/json\b/.test(type)) {
      return refuse(415, "send the header content-type: application/json");
    }
    if (authorize === undefined) {
      return refuse(403, "access is disabled: pass `authorize` to createScheduler");
    }
    const { pathname } = new URL(request.url);
    // Open to everybody, since it holds no data. Its path may have an `/api/` of the service in it.
    const file = method === "GET" ? await pageFile(pathname) : undefined;
    if (file !== undefined) return file;
    if (method === "GET" && asksForPage(request, pathname)) {
      // The document's relative URLs need the trailing slash.
      const last = pathname.slice(pathname.lastIndexOf("/") + 1);
      return new Response(null, { status: 307, headers: { location: `${last}/` } });
    }
    const permission = await permissionOf(request, authorize);
    if (permission === false) return refuseSignedOut(parts.loginUrl);
    if (pathname.endsWith("/api/live")) return live.open().catch(refusalOf);
    if (pathname.includes("/api/")) {
      const { headers, body } = request;
      const paths = pathsIn(new URL(request.url));
      const own = parts.more?.find(({ path }) => paths.some((one) => path.test(one)))?.parameters;
      const url = await (own === undefined
        ? withoutCredentials(request, authorize, permission)
        : withoutEachCredential(request, authorize, permission, own));
      if (method === "GET") return handleApi(parts, { method, url, headers, body }, permission);
      const response = await handleApi(writer, { method, url, headers, body }, permission);
      if (response.ok) clearCache(await parts.ready());
      return response;
    }
    return refuse(404, `no route matches ${pathname}`);
  };
  const handler = async (request: Request): Promise<Response> => {
    if (request.method !== "HEAD") return respond(request, request.method);
    const { status, headers, body } = await respond(request, "GET");
    // Releases the timers and listeners of a live stream.
    await body?.cancel();
    return new Response(null, { status, headers });
  };
  return Object.assign(handler, { close: live.close, reopen: live.reopen });
}

/**
 * Whether a browser is opening this path. The handler does not know where it is mounted, and
 * `/api/jobs` can be the mount as well as a route, so only `accept` tells them apart. Some HTTP
 * clients accept HTML by default, but only a browser names XHTML.
 */
function asksForPage({ headers }: Request, pathname: string): boolean {
  const accept = headers.get("accept") ?? "";
  if (!accept.includes("text/html")) return false;
  if (!pathname.includes("/api/")) return true;
  return accept.includes("application/xhtml+xml") && !accept.includes("application/json");
}

/**
 * The URL without the query parameters that `authorize` depends on, which a route would refuse as
 * unknown. They are recognised by asking again without those that no route takes.
 */
async function withoutCredentials(
  { url, method, headers }: Request,
  authorize: Authorize,
  permission: Permission,
): Promise<string> {
  const bare = new URL(url);
  const unknown = [...bare.searchParams.keys()].filter(
    (name) =>
      !NOT_FOR_ROUTES.includes(name) &&
      !ROUTES.some(({ parameters }) => parameters?.includes(name)),
  );
  if (unknown.length === 0) return url;
  for (const name of unknown) bare.searchParams.delete(name);
  const without = await permissionOf(new Request(bare, { method, headers }), authorize);
  return without === permission ? url : bare.href;
}

/** Asks about each parameter alone: dropping a misspelled filter would select every Job. */
async function withoutEachCredential(
  { url, method, headers }: Request,
  authorize: Authorize,
  permission: Permission,
  parameters: readonly string[],
): Promise<string> {
  const bare = new URL(url);
  for (const name of new Set(bare.searchParams.keys())) {
    if (parameters.includes(name) || NOT_FOR_ROUTES.includes(name)) continue;
    const probe = new URL(url);
    probe.searchParams.delete(name);
    const without = await permissionOf(new Request(probe, { method, headers }), authorize);
    if (without === permission) break;
    bare.searchParams.delete(name);
  }
  return bare.href;
}

/** An error of `authorize` denies access. */
async function permissionOf(request: Request, authorize: Authorize): Promise<Permission> {
  try {
    const permission = await authorize(request);
    return permission === true || permission === "read" ? permission : false;
  } catch {
    return false;
  }
}

/** The bounds of the time between reloads. Not every change in another process is notified. */
const SOONEST_MS = 1_000;
const LATEST_MS = 5_000;

/**
 * A closing server waits for its responses, and a request does not show that its server is closing.
 * So a stream in the user's server ends by itself, and the dashboard opens the next. It lasts
 * longer than `LATEST_MS`, and less than the 10 seconds that Docker gives a stopping process.
 */
const STREAM_LIFETIME_MS = 8_000;

/** A dashboard could reconnect over a connection that is kept alive, even to a closing server. */
function endingConnection(response: Response): Response {
  response.headers.set("connection", "close");
  return response;
}

const refuseStopped = (): Response =>
  endingConnection(refuse(503, "the scheduler has stopped: start it for live updates", "stopped"));

/** Event streams that notify open dashboards of a possible change, each for `lifetimeMs`. */
export function liveStreams(ready: () => Promise<Runtime>, lifetimeMs?: number) {
  const open = new Set<() => void>();
  let isClosed = false;
  return {
    async open(): Promise<Response> {
      if (isClosed) return refuseStopped();
      const { store, watchers } = await ready();
      // `close` may have been called while the store opened.
      if (isClosed) return refuseStopped();
      let end = (): void => undefined;
      const body = new ReadableStream<Uint8Array>({
        start(controller) {
          const line = new TextEncoder().encode("data: news\n\n");
          let soon: NodeJS.Timeout | undefined;
          const send = (): void => {
            soon = undefined;
            // Nothing is queued for a client that does not read.
            if ((controller.desiredSize ?? 0) > 0) controller.enqueue(line);
          };
          const sendSoon = (): void => {
            soon ??= setTimeout(send, SOONEST_MS);
          };
          const unsubscribe = store.onNews(sendSoon);
          watchers.add(sendSoon);
          const always = setInterval(send, LATEST_MS);
          const expiry =
            lifetimeMs === undefined ? undefined : setTimeout(() => close(), lifetimeMs);
          end = () => {
            unsubscribe();
            watchers.delete(sendSoon);
            clearInterval(always);
            clearTimeout(soon);
            clearTimeout(expiry);
            open.delete(close);
          };
          const close = (): void => {
            end();
            controller.close();
          };
          open.add(close);
          send();
        },
        cancel: () => end(),
      });
      const headers = {
        "content-type": "text/event-stream",
        // Proxies must neither compress nor buffer the stream.
        "cache-control": "no-store, no-transform",
        "x-accel-buffering": "no",
      };
      return endingConnection(new Response(body, { headers }));
    },
    close(): void {
      isClosed = true;
      for (const close of [...open]) close();
    },
    reopen(): void {
      isClosed = false;
    },
  };
}

/**
 * The handler for Express, Connect, NestJS, Fastify, `node:http` and `node:http2`. It needs no
 * parsed body.
 *
 * @example app.use("/jobs", toExpress(scheduler.handler));
 */
export function toExpress(
  handler: (request: Request) => Promise<Response>,
): (
  request: IncomingMessage | Http2ServerRequest,
  response: ServerResponse | Http2ServerResponse,
  next?: (error: unknown) => void,
) => void {
  return (incoming, outgoing, next) => {
    const forward = async (): Promise<void> => {
      // A web-standard request can have no other method.
      const isKnown = /^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/.test(incoming.method ?? "");
      const response = isKnown
        ? await handler(requestOf(incoming))
        : refuse(405, "use GET or POST");
      // If the client has disconnected meanwhile, nothing else would end a stream.
      const { destroyed, stream } = outgoing as Partial<Http2ServerResponse>;
      if (destroyed || stream?.destroyed) return void (await response.body?.cancel());
      const headers = Object.fromEntries(response.headers);
      // HTTP/2 forbids this header.
      if (incoming.httpVersionMajor === 2) delete headers.connection;
      // Both kinds of response take these arguments, but the compiler cannot unite their overloads.
      (outgoing as ServerResponse).writeHead(response.status, headers);
      if (response.body === null) return void outgoing.end();
      const body = Readable.fromWeb(response.body as Parameters<typeof Readable.fromWeb>[0]);
      outgoing.on("close", () => body.destroy());
      body.on("error", () => outgoing.destroy()).pipe(outgoing);
    };
    forward().catch(next ?? (() => outgoing.destroy()));
  };
}

function requestOf(
  incoming: (IncomingMessage | Http2ServerRequest) & { readonly originalUrl?: string },
): Request {
  const { originalUrl = incoming.url ?? "/", method = "GET" } = incoming;
  const headers = new Headers();
  for (const [name, value] of Object.entries(incoming.headers)) {
    // HTTP/2 pseudo-headers, such as `:path`, are not valid header names.
    if (name.startsWith(":")) continue;
    for (const one of [value ?? []].flat()) headers.append(name, one);
  }
  const authority = incoming.headers[":authority"];
  if (typeof authority === "string") headers.set("host", authority);
  const body = method === "POST" ? bodyOf(incoming) : null;
  const url = new URL(`http://localhost${originalUrl}`);
  return new Request(url, { method, headers, body, duplex: "half" });
}

/** The unread body, or what a middleware has parsed it into. */
function bodyOf(
  incoming: Readable & { readonly body?: unknown },
): AsyncIterable<Uint8Array> | string | null {
  if (incoming.readable && !incoming.readableDidRead)
    return incoming.iterator({ destroyOnReturn: false });
  const { body } = incoming;
  if (typeof body === "string" || Buffer.isBuffer(body)) return body.toString();
  return body === undefined ? null : JSON.stringify(body);
}
