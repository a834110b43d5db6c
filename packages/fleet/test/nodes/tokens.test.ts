import { createClient, type MeshClient } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  eventTypes,
  IMAGE,
  injecting,
  MINUTE,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
  untilWaiting,
} from "../support/harness.ts";

const OPERATOR = "operator-token-0123456789";
const auth = {
  devMode: false,
  operatorToken: OPERATOR,
  nodeTokens: { fixed: "fixed-token-0123456789" },
};

interface Secured extends Bench {
  as(token?: string): MeshClient;
  /** Makes a join token. */
  invite(): Promise<string>;
  /** Joins, and becomes known. */
  join(node: string, joinToken: string): Promise<MeshClient>;
}

async function secured(): Promise<Secured> {
  const bench = await startBench({ auth });
  const as = (token?: string) =>
    createClient({ baseUrl: "http://127.0.0.1", fetch: injecting(bench.app), token });
  return {
    ...bench,
    mesh: as(OPERATOR),
    as,
    invite: async () => (await as(OPERATOR).createJoinToken()).token,
    async join(node, joinToken) {
      const agent = as((await as().join({ node, joinToken })).token);
      await agent.register(nodeRequest(node));
      return agent;
    },
  };
}

const errorOf = async (call: Promise<unknown>): Promise<[number, string]> => {
  const { status, error } = await refusalOf(call);
  return [status, error.code];
};

describe("joining (S5)", () => {
  it("a join token gives each new node a token of its own, which opens only its own routes", async () => {
    const bench = await secured();
    const joinToken = await bench.invite();
    const a = await bench.join("a", joinToken);
    await bench.join("b", joinToken);
    expect(await errorOf(a.register(nodeRequest("b")))).toEqual([403, "auth.node"]);
    expect(await errorOf(a.nodes())).toEqual([403, "auth.operator"]);
    expect((await bench.mesh.nodes()).map(({ node }) => node)).toEqual(["a", "b"]);
  });

  it("a join token opens no other route", async () => {
    const bench = await secured();
    const guest = bench.as(await bench.invite());
    expect(await errorOf(guest.register(nodeRequest("a")))).toEqual([401, "auth.token"]);
    expect(await errorOf(guest.health())).toEqual([401, "auth.token"]);
  });

  it("a node's own token lets nobody join", async () => {
    const bench = await secured();
    const { token } = await bench.as().join({ node: "a", joinToken: await bench.invite() });
    const again = bench.as().join({ node: "b", joinToken: token });
    expect(await errorOf(again)).toEqual([401, "join.token"]);
  });

  it("a join token lasts as long as it says", async () => {
    const bench = await secured();
    const { token, expiresAt } = await bench.mesh.createJoinToken({ expiresSeconds: 60 });
    expect(expiresAt).toBe(bench.clock.now() + MINUTE);
    bench.clock.pass(MINUTE - 1);
    await bench.join("a", token);
    bench.clock.pass(1);
    expect(await errorOf(bench.join("b", token))).toEqual([401, "join.token"]);
    expect((await refusalOf(bench.mesh.createJoinToken({ expiresSeconds: 1 }))).status).toBe(400);
  });

  it("nobody takes over a node that has a token", async () => {
    const bench = await secured();
    const joinToken = await bench.invite();
    const a = await bench.join("a", joinToken);
    const refused = await refusalOf(bench.as().join({ node: "a", joinToken }));
    expect([refused.status, refused.error.code]).toEqual([409, "join.taken"]);
    expect(refused.error.help).toContain("mesh node revoke a");
    expect(await errorOf(bench.join("fixed", joinToken))).toEqual([409, "join.taken"]);
    await a.register(nodeRequest("a"));
  });

  it("a node whose response was lost joins again, and its first token is void", async () => {
    const bench = await secured();
    const joinToken = await bench.invite();
    const lost = await bench.as().join({ node: "a", joinToken });
    await bench.join("a", joinToken);
    expect(await errorOf(bench.as(lost.token).register(nodeRequest("a")))).toEqual([
      401,
      "auth.token",
    ]);
  });

  it("pages of other sites cannot join", async () => {
    const bench = await secured();
    const response = await bench.app.inject({
      method: "POST",
      url: "/v1/agent/join",
      headers: { host: "127.0.0.1", origin: "https://evil.example" },
      payload: { node: "a", joinToken: await bench.invite() },
    });
    expect(response.json().error.code).toBe("auth.origin");
  });

  it("the database has no token in clear text", async () => {
    const bench = await secured();
    const { token } = await bench.as().join({ node: "a", joinToken: await bench.invite() });
    const { database } = bench.fleet;
    const rows = await database.exec(`select * from ${database.table("tokens")}`, []);
    expect(rows).toHaveLength(2);
    expect(JSON.stringify(rows)).not.toMatch(/mesh-(join|node)-/);
    expect(token).toMatch(/^mesh-node-/);
  });
});

describe("revoking", () => {
  it("a revoked token stops working within 10 s, and neither does its join token work", async () => {
    const bench = await secured();
    const joinToken = await bench.invite();
    const a = await bench.join("a", joinToken);
    await bench.mesh.revokeNode("a");
    bench.clock.pass(10 * SECOND);
    expect(await errorOf(a.register(nodeRequest("a")))).toEqual([401, "auth.token"]);
    expect(await errorOf(bench.join("a", joinToken))).toEqual([401, "join.token"]);
    expect(await errorOf(bench.mesh.revokeNode("a"))).toEqual([404, "not-found"]);
    await bench.join("a", await bench.invite());
  });

  it("a poll that was open meanwhile gets no work", async () => {
    const bench = await secured();
    const a = await bench.join("a", await bench.invite());
    const whole = await a.poll({ node: "a" });
    const { generation } = whole.declaration ?? {};
    const pending = a.poll({ node: "a", generation, isCurrent: true });
    await untilWaiting(bench.fleet);
    await bench.mesh.revokeNode("a");
    bench.clock.pass(10 * SECOND);
    await bench.mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await bench.settle();
    expect((await pending).tasks).toEqual([]);
    expect((await bench.mesh.job("default", "x")).state.tasks[0]?.nodeId).toBeUndefined();
  });
});

describe("removing a node", () => {
  it("is refused while it is ready, and then takes its token and modules with it", async () => {
    const bench = await secured();
    const a = await bench.join("a", await bench.invite());
    await bench.mesh.applyModule({ kind: "Module", module: "m", version: 1, resources: [] });
    await bench.mesh.assignModule("m", "a");
    const refused = await refusalOf(bench.mesh.removeNode("a"));
    expect([refused.status, refused.error.code]).toEqual([409, "node.ready"]);
    expect(refused.error.help).toContain("mesh drain a");
    await bench.advance(31 * SECOND);
    await bench.mesh.removeNode("a");
    expect(await bench.mesh.nodes()).toEqual([]);
    expect((await bench.mesh.module("m")).nodes).toEqual([]);
    expect(await errorOf(a.register(nodeRequest("a")))).toEqual([401, "auth.token"]);
    expect(await errorOf(bench.mesh.removeNode("a"))).toEqual([404, "not-found"]);
    expect((await eventTypes(bench)).at(-1)).toBe("node.removed");
  });

  it("frees its volume claims, so that their Jobs can run elsewhere", async () => {
    const bench = await secured();
    const a = await bench.join("a", await bench.invite());
    const job = { kind: "Job", image: IMAGE, volumeClaims: [{ claim: "data", target: "/data" }] };
    await bench.mesh.createJob("default", { ...job, name: "x" } as never);
    await bench.settle();
    expect((await a.poll({ node: "a" })).tasks).toHaveLength(1);
    await bench.advance(31 * SECOND);
    await bench.mesh.removeNode("a");
    const b = await bench.join("b", await bench.invite());
    await bench.mesh.createJob("default", { ...job, name: "y" } as never);
    await bench.settle();
    expect((await b.poll({ node: "b" })).tasks.map(({ jobName }) => jobName)).toEqual(["y"]);
  });
});
