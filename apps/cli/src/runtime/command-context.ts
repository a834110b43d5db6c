import type { MeshClient } from "@mesh/protocol";
import { createClient } from "@mesh/protocol";
import type { Command } from "commander";
import { badInput } from "../errors/command-error.ts";
import type { Paint } from "../output/paint.ts";
import { jsonText, paintFor } from "../output/paint.ts";
import type { Clockface } from "../output/times.ts";
import { type NamedServer, namedContext, readContexts } from "./contexts-file.ts";
import type { Surroundings } from "./surroundings.ts";

export const defaultServer = "http://127.0.0.1:7373";

/** What a command needs to print its result. An offline command needs nothing else. */
export interface Output {
  readonly surroundings: Surroundings;
  readonly json: boolean;
  readonly paint: Paint;
  /** The user's time zone. */
  readonly reader: Clockface;
}

/** What the commands for a server share: their surroundings and the global options. */
export interface Context extends Output {
  readonly namespace: string;
  /** Whether the namespace was set explicitly, and is not just the default. */
  readonly namespaceGiven: boolean;
  readonly serverUrl: string;
  /** The name under which `mesh context` keeps this server, if it was found there. */
  readonly contextName: string | undefined;
  readonly client: MeshClient;
  /** The authorization header, for requests that the client does not offer. */
  readonly headers: Readonly<Record<string, string>>;
  /** A suggested command line for the same server, in this namespace or another. */
  readonly lineFor: (words: string, namespace?: string) => string;
}

interface SharedOptions {
  readonly context?: string;
  readonly server?: string;
  readonly token?: string;
  readonly namespace?: string;
  readonly output?: string;
}

export function outputOf(command: Command, surroundings: Surroundings): Output {
  return {
    surroundings,
    json: command.optsWithGlobals<SharedOptions>().output === "json",
    paint: paintFor(surroundings.terminal),
    reader: { timeZone: surroundings.localZone, zones: surroundings.zones },
  };
}

/** Reads the global options, with the environment as a fallback. */
export function contextOf(command: Command, surroundings: Surroundings): Context {
  const options = command.optsWithGlobals<SharedOptions>();
  const { name, server, ...kept } = serverOf(options, surroundings);
  const serverUrl = checkedUrl(server);
  const inEnvironment = {
    token: nonEmpty(surroundings.env.MESH_TOKEN),
    namespace: nonEmpty(surroundings.env.MESH_NAMESPACE),
  };
  // `--context` takes precedence over the environment, and the environment over the current
  // context.
  const [first, second] =
    options.context === undefined ? [inEnvironment, kept] : [kept, inEnvironment];
  const token = checkedToken(options.token ?? first.token ?? second.token);
  const asked = options.namespace ?? first.namespace ?? second.namespace;
  const given = checkedNamespace(asked?.replace(/^namespace\//, ""));
  const namespace = given ?? "default";
  return {
    ...outputOf(command, surroundings),
    namespace,
    namespaceGiven: given !== undefined,
    serverUrl,
    contextName: name,
    client: createClient({
      baseUrl: serverUrl,
      fetch: surroundings.fetch,
      ...(token === undefined ? {} : { token }),
    }),
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
    lineFor(words, of = namespace) {
      const usual = first.namespace ?? second.namespace ?? "default";
      const { server: url, context } = options;
      const where = url === undefined ? context && ` --context ${context}` : ` --server ${url}`;
      return `mesh ${words}${of === usual ? "" : ` -n ${of}`}${where ?? ""}`;
    },
  };
}

/**
 * Options take precedence over the environment, and the environment over the current context. A
 * context's token is sent only to its own server.
 */
function serverOf(
  options: SharedOptions,
  surroundings: Surroundings,
): NamedServer & { name?: string } {
  const { server, context } = options;
  if (server !== undefined) return { server };
  const inEnvironment = nonEmpty(surroundings.env.MESH_SERVER);
  if (context === undefined && inEnvironment !== undefined) return { server: inEnvironment };
  const known = readContexts(surroundings);
  const name = context ?? nonEmpty(surroundings.env.MESH_CONTEXT) ?? known.current;
  return name === undefined ? { server: defaultServer } : { name, ...namedContext(known, name) };
}

/** Prints a result: `data` with `-o json`, otherwise the lines. */
export function show(context: Output, data: unknown, lines: () => readonly string[]): void {
  const { out } = context.surroundings.terminal;
  if (context.json) out(jsonText(data ?? null, 2));
  else for (const line of lines()) out(line);
}

function nonEmpty(text: string | undefined): string | undefined {
  return text === undefined || text === "" ? undefined : text;
}

export function checkedUrl(text: string): string {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return text;
  throw badInput(
    "usage.server",
    `"${text}" is not a valid server URL`,
    `write it with its scheme, for example --server ${defaultServer}`,
  );
}

/** Validates the token without quoting it, which the error of `fetch` would do. */
export function checkedToken(token: string | undefined): string | undefined {
  if (token === undefined || /^[!-~]+$/.test(token)) return token;
  const help = "check --token or MESH_TOKEN for spaces and line breaks";
  throw badInput("usage.token", "the token must be printable ASCII without spaces", help);
}

function checkedNamespace(namespace: string | undefined): string | undefined {
  if (namespace === undefined || /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(namespace)) {
    return namespace;
  }
  const help = "use lower-case letters, digits and inner hyphens, at most 63";
  throw badInput("usage.namespace", `"${namespace}" is not a valid namespace name`, help);
}
