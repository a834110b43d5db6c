import { timingSafeEqual } from "node:crypto";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { refusal } from "../errors/api-error.ts";
import { digestOf, type NodeOfToken } from "../nodes/tokens.ts";
import { ANONYMOUS, OPERATOR } from "./actor.ts";

/** Who calls: anybody in dev mode, an operator, or one node's agent. */
export type Caller =
  | { readonly kind: "dev" }
  | { readonly kind: "operator"; readonly name: string; readonly isReadOnly: boolean }
  | {
      readonly kind: "node";
      readonly node: string;
      /** Checks whether a token that the settings do not have is still valid. */
      readonly isStillKnown?: (() => Promise<boolean>) | undefined;
    };

export interface AuthOptions {
  readonly devMode: boolean;
  readonly operatorToken?: string | undefined;
  readonly tokens?: Readonly<Record<string, string>> | undefined;
  readonly readOnlyTokens?: Readonly<Record<string, string>> | undefined;
  readonly nodeTokens: Readonly<Record<string, string>>;
  readonly publicUrl?: string | undefined;
}

declare module "fastify" {
  interface FastifyRequest {
    caller: Caller;
  }
  interface FastifyContextConfig {
    /** The route needs no token, or authenticates the caller itself. */
    isOpen?: boolean;
    /** The response holds secret values, so a read-only token is refused. */
    revealsSecrets?: boolean;
    /** With `preview=true` the route changes nothing, so a read-only token may call it. */
    allowsPreview?: boolean;
    /** The response is a stream that lasts until the server stops. */
    isEndless?: boolean;
  }
}

/**
 * Identifies the caller of each request first. A token is required, except in dev mode without an
 * operator token. `Host` and `Origin` are checked, so that no website can reach the server.
 */
export function authenticate(
  app: FastifyInstance,
  options: AuthOptions,
  nodeOf: NodeOfToken,
): void {
  const { operatorToken, tokens = {}, readOnlyTokens = {} } = options;
  const operators = [
    ...operatorsOf(operatorToken === undefined ? {} : { [OPERATOR]: operatorToken }, "full"),
    ...operatorsOf(tokens, "full"),
    ...operatorsOf(readOnlyTokens, "read"),
  ];
  const known = [
    ...Object.entries(options.nodeTokens).map(([node, token]) => ({
      caller: { kind: "node", node } as const,
      digest: digestOf(token),
    })),
    ...operators,
  ];
  const isOpen = options.devMode && operators.length === 0;
  app.decorateRequest("caller");
  app.addHook("onRequest", async (request) => {
    refuseForeignPages(request, options);
    const { authorization } = request.headers;
    if (authorization === undefined) {
      if (request.routeOptions.config.isOpen) return;
      if (!isOpen) throw unauthorized("a token is required");
      request.caller = { kind: "dev" };
      return;
    }
    const token = /^Bearer ([^\s]+)$/i.exec(authorization)?.[1];
    const caller =
      token === undefined
        ? undefined
        : (callerOf(token, known) ?? (await joinedCaller(token, nodeOf)));
    if (caller === undefined) throw unauthorized("the token is not valid");
    request.caller = caller;
    if (isReadOnly(caller)) requireHarmless(request);
  });
}

interface KnownToken {
  readonly caller: Caller;
  readonly digest: Buffer;
}

function operatorsOf(
  tokens: Readonly<Record<string, string>>,
  access: "full" | "read",
): readonly KnownToken[] {
  return Object.entries(tokens).map(([name, token]) => ({
    caller: { kind: "operator", name, isReadOnly: access === "read" },
    digest: digestOf(token),
  }));
}

export const isReadOnly = (caller: Caller): boolean =>
  caller.kind === "operator" && caller.isReadOnly;

export const isRead = ({ method }: FastifyRequest): boolean =>
  method === "GET" || method === "HEAD";

/** The name under which events record a caller's changes. */
export function actorOf(caller: Caller): string {
  if (caller.kind === "node") return `node:${caller.node}`;
  return caller.kind === "dev" ? ANONYMOUS : caller.name;
}

/** Decided by the method, so that a new route is closed to read-only tokens by default. */
function requireHarmless(request: FastifyRequest): void {
  const { revealsSecrets, allowsPreview } = request.routeOptions.config;
  if (isRead(request) && !revealsSecrets) return;
  if (allowsPreview && (request.query as { preview?: unknown }).preview === "true") return;
  throw readOnlyRefusal(request.caller, isRead(request) ? "read secret values" : "make changes");
}

export function readOnlyRefusal(caller: Caller, action: string): Error {
  const message = `the token of ${actorOf(caller)} is read-only and cannot ${action}`;
  return refusal(403, "auth.read-only", message, "use a token with full access");
}

/** Compares with every token, each in constant time, to prevent timing attacks. */
function callerOf(token: string, known: readonly KnownToken[]): Caller | undefined {
  const digest = digestOf(token);
  let found: Caller | undefined;
  for (const one of known) {
    if (timingSafeEqual(one.digest, digest)) found = one.caller;
  }
  return found;
}

async function joinedCaller(token: string, nodeOf: NodeOfToken): Promise<Caller | undefined> {
  const digest = digestOf(token);
  const node = await nodeOf(digest);
  if (node === undefined) return undefined;
  return { kind: "node", node, isStillKnown: async () => (await nodeOf(digest)) === node };
}

function unauthorized(message: string) {
  return refusal(401, "auth.token", message, "send it as authorization: Bearer TOKEN");
}

const LOOPBACK = /^(localhost|127(\.[0-9]{1,3}){3}|\[::1\])(:[0-9]{1,5})?$/i;

/** Guards against DNS rebinding and cross-site requests. */
function refuseForeignPages(request: FastifyRequest, options: AuthOptions): void {
  const { host = "", "sec-fetch-site": site } = request.headers;
  if (options.devMode && !LOOPBACK.test(host)) {
    const message = "in dev mode only loopback addresses are served";
    throw refusal(403, "auth.host", message, "use 127.0.0.1 or localhost");
  }
  // Allow links to the dashboard: its HTML holds no data, and cannot be framed.
  const isLink = request.method === "GET" && request.headers["sec-fetch-mode"] === "navigate";
  if (isLink && request.routeOptions.config.isOpen) return;
  if (site === "cross-site" || site === "same-site" || !hasOwnOrigin(request, options)) {
    const message = "cross-origin requests are not allowed";
    throw refusal(403, "auth.origin", message, "use the dashboard or a non-browser client");
  }
}

/** A proxy may replace `Host`, so an `Origin` that differs from it can still be the server's. */
function hasOwnOrigin({ headers }: FastifyRequest, { devMode, publicUrl }: AuthOptions): boolean {
  const { host, origin } = headers;
  if (origin === undefined) return true;
  const pageHost = origin.replace(/^https?:\/\//, "");
  if (pageHost === host) return true;
  if (publicUrl !== undefined && origin === new URL(publicUrl).origin) return true;
  // After DNS rebinding, a foreign page is same-origin too, and in dev mode it needs no token.
  if (devMode && !LOOPBACK.test(pageHost)) return false;
  // Browsers omit `sec-fetch-site` over plain HTTP, so the dashboard marks its requests. A foreign
  // page cannot: a custom header needs a preflight request, which the server refuses.
  return headers["sec-fetch-site"] === "same-origin" || "x-mesh-dashboard" in headers;
}

/** The operator's routes. */
export async function requireOperator({ caller }: FastifyRequest): Promise<void> {
  if (caller.kind === "node") {
    const message = "an operator token is required, not a node token";
    throw refusal(403, "auth.operator", message, "use an operator token");
  }
}

/** The agent's routes: an agent acts for its own node only. */
export function requireOwnNode({ caller }: FastifyRequest, node: string): void {
  if (caller.kind === "dev") return;
  const help = `use the token of node ${node}`;
  if (caller.kind === "operator") {
    throw refusal(403, "auth.node", "a node token is required, not an operator token", help);
  }
  if (caller.node !== node) {
    const message = `this token belongs to node ${caller.node}, not node ${node}`;
    throw refusal(403, "auth.node", message, help);
  }
}
