import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Fetch, RegisterRequest } from "@mesh/protocol";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type NodeAccess, nodeClient } from "../../src/server/client.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-join-"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

const REQUEST = {} as RegisterRequest;

/** A server that knows one join token and the tokens that it gave away with it. */
function server() {
  const tokens = new Set<string>();
  const joins: unknown[] = [];
  const fetch: Fetch = async (url, { headers, body }) => {
    const response = (status: number, value: unknown) => ({
      status,
      text: async () => JSON.stringify(value),
    });
    const refused = response(401, { error: { code: "auth.token", message: "not known" } });
    if (url.endsWith("/agent/join")) {
      const request = JSON.parse(body ?? "") as { joinToken: string };
      joins.push(request);
      if (request.joinToken !== "for new nodes") return refused;
      tokens.add(`own-${joins.length}`);
      return response(200, { token: `own-${joins.length}` });
    }
    const token = headers.authorization?.replace("Bearer ", "") ?? "";
    return tokens.has(token) ? response(200, { leaseSeconds: 30, serverVersion: "1" }) : refused;
  };
  const agent = (more: Partial<NodeAccess> = {}) =>
    nodeClient({
      node: "n1",
      baseUrl: "http://server",
      fetch,
      joinToken: "for new nodes",
      tokenFile: join(folder, "n1.token"),
      ...more,
    });
  return { agent, joins, tokens };
}

describe("a node with a join token", () => {
  it("gets a token of its own once, for all its calls and after a restart", async () => {
    const { agent, joins } = server();
    const client = agent();
    await Promise.all([client.register(REQUEST), client.register(REQUEST)]);
    await agent().register(REQUEST);
    await agent({ joinToken: undefined }).register(REQUEST);
    expect(joins).toEqual([{ node: "n1", joinToken: "for new nodes" }]);
  });

  it("keeps its token in a file that only its own user can read", async () => {
    await server().agent().register(REQUEST);
    expect(readdirSync(folder)).toEqual(["n1.token"]);
    expect(readFileSync(join(folder, "n1.token"), "utf8")).toBe("own-1\n");
    expect(statSync(join(folder, "n1.token")).mode & 0o777).toBe(0o600);
  });

  it("gets another token when the server refuses the one it has, also while it runs", async () => {
    const { agent, joins, tokens } = server();
    const client = agent();
    await client.register(REQUEST);
    tokens.clear();
    await Promise.all([client.register(REQUEST), client.register(REQUEST)]);
    tokens.clear();
    await agent().register(REQUEST);
    expect(joins).toHaveLength(3);
  });

  it("says that the server refuses a join token that is not known", async () => {
    const client = server().agent({ joinToken: "wrong" });
    await expect(client.register(REQUEST)).rejects.toMatchObject({ status: 401 });
    expect(readdirSync(folder)).toEqual([]);
  });

  it("does not join if its settings have a token", async () => {
    const { agent, joins } = server();
    await expect(agent({ token: "old" }).register(REQUEST)).rejects.toMatchObject({ status: 401 });
    expect(joins).toEqual([]);
  });
});
