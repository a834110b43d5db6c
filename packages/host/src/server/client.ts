import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createClient, type Fetch, isApiError, type MeshClient } from "@mesh/protocol";
import type { AgentClient } from "./context.ts";

export interface NodeAccess {
  readonly node: string;
  readonly baseUrl: string;
  readonly fetch: Fetch;
  /** From the host's settings; it takes precedence. */
  readonly token?: string | undefined;
  /** Lets the node get a token of its own. */
  readonly joinToken?: string | undefined;
  /** Where the node's own token is kept. */
  readonly tokenFile: string;
}

/**
 * The server, as this node may use it. A node that has only a join token gets a token of its own
 * with it, once, and uses that from then on. It gets another one if the server refuses the first.
 */
export function nodeClient(access: NodeAccess): AgentClient {
  const { node, joinToken, tokenFile } = access;
  const withToken = (token: string | undefined): MeshClient => createClient({ ...access, token });
  const known = access.token ?? readToken(tokenFile);
  if (access.token !== undefined || joinToken === undefined) return withToken(known);
  let client = known === undefined ? undefined : withToken(known);
  let joining: Promise<MeshClient> | undefined;
  const join = async (): Promise<MeshClient> => {
    const { token } = await withToken(undefined).join({ node, joinToken });
    writeToken(tokenFile, token);
    client = withToken(token);
    return client;
  };
  /** Several calls may need a new token at once: they get the same one. */
  const joinOnce = (): Promise<MeshClient> => {
    joining ??= join().finally(() => {
      joining = undefined;
    });
    return joining;
  };
  const call = async <T>(send: (by: MeshClient) => Promise<T>): Promise<T> => {
    const first = client ?? (await joinOnce());
    try {
      return await send(first);
    } catch (error) {
      if (!isApiError(error) || error.status !== 401) throw error;
      return send(client === first ? await joinOnce() : (client ?? first));
    }
  };
  return {
    register: (request) => call((by) => by.register(request)),
    heartbeat: (request) => call((by) => by.heartbeat(request)),
    poll: (request, options) => call((by) => by.poll(request, options)),
    report: (request) => call((by) => by.report(request)),
    sendOutput: (request) => call((by) => by.sendOutput(request)),
  };
}

function readToken(file: string): string | undefined {
  try {
    const token = readFileSync(file, "utf8").trim();
    return token === "" ? undefined : token;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Written whole or not at all, and for the agent's user alone. */
function writeToken(file: string, token: string): void {
  writeFileSync(`${file}.new`, `${token}\n`, { mode: 0o600, flush: true });
  renameSync(`${file}.new`, file);
}
