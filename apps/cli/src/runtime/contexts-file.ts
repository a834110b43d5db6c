import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { nearestName } from "@mesh/input";
import { decodeText } from "@mesh/text";
import { badInput, cannot } from "../errors/command-error.ts";
import type { Surroundings } from "./surroundings.ts";

/** A server and its credentials, stored under a name. */
export interface NamedServer {
  readonly server: string;
  readonly token?: string | undefined;
  readonly namespace?: string | undefined;
}

/** What `mesh context` keeps for this user, and which of them is in use. */
export interface Contexts {
  readonly current?: string | undefined;
  readonly contexts: Readonly<Record<string, NamedServer>>;
}

type Env = Pick<Surroundings, "env">;

/** The path of the user's contexts file, or `undefined` without a home directory. */
export function contextsFile({ env }: Env): string | undefined {
  const { XDG_CONFIG_HOME: config, HOME: home } = env;
  if (config) return join(config, "mesh/contexts.json");
  return home ? join(home, ".config/mesh/contexts.json") : undefined;
}

export function readContexts(surroundings: Env): Contexts {
  const file = contextsFile(surroundings);
  if (file === undefined) return { contexts: {} };
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    if ((error as { code?: string }).code === "ENOENT") return { contexts: {} };
    throw cannot("context.file", `${file} cannot be read: ${(error as Error).message}`);
  }
  const text = decodeText(bytes, file, (message, help) => cannot("context.file", message, help));
  if (text === "") return { contexts: {} };
  try {
    const { current, contexts } = JSON.parse(text) as Contexts;
    for (const { server } of Object.values(contexts)) new URL(server);
    return { current, contexts };
  } catch {
    const help = "fix it, or delete it and set the contexts again: mesh context set --help";
    throw cannot("context.file", `${file} is not a valid contexts file`, help);
  }
}

/** Replaces the file atomically. It holds tokens, so only its owner may read it. */
export function writeContexts(surroundings: Env, contexts: Contexts): void {
  const file = contextsFile(surroundings);
  if (file === undefined) {
    throw cannot("context.file", "no home directory to store contexts in", "set HOME");
  }
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(`${file}.new`, `${JSON.stringify(contexts, undefined, 2)}\n`, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}

export function namedContext({ contexts }: Contexts, name: string): NamedServer {
  const found = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (found !== undefined) return found;
  const near = nearestName(name, Object.keys(contexts));
  throw badInput(
    "usage.context",
    `there is no context ${name}`,
    near === undefined ? `mesh context set ${name} --server URL` : `did you mean ${near}?`,
  );
}
