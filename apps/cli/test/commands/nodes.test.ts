import { AGENT_PROTOCOL, createClient, UNENFORCED_LABEL } from "@mesh/protocol";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { mesh } from "../support/mesh.ts";
import { registerNode, runNextTask, startTestServer, type TestServer } from "../support/server.ts";

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600 });
});
afterAll(() => server.stop());

describe("mesh node", () => {
  it("prints the line with which a machine joins, and the token in it works", async () => {
    const { out, exitCode } = await server.mesh(["node", "token", "--expires", "1h"]);
    expect(exitCode).toBe(0);
    const [, token = ""] =
      /^ {2}MESH_SERVER=\S+ MESH_JOIN_TOKEN=(\S+) MESH_NODE=\S+ -s\) mesh-agent$/m.exec(out) ?? [];
    expect(out).toMatch(/it expires in (1h|59m 59s)/);
    expect(out).toContain("use the server's network address instead");
    expect(out).toContain("A root agent runs Jobs as an unprivileged user.");
    expect(out).toContain("use npx mesh-agent");
    const own = await server.client.join({ node: "n2", joinToken: token });
    await registerNode(createClient({ baseUrl: server.url, fetch, token: own.token }), "n2");
  });

  it("removes a node once its lease has ended, and reports before what to do", async () => {
    const early = await server.mesh(["node", "remove", "n2"]);
    expect(early).toMatchObject({ exitCode: 1, out: "" });
    expect(early.err).toMatch(
      /^error: the agent of node n2 is still connected\nhelp: .*mesh drain n2/,
    );
    // A lease short enough to wait for could end before the refusal above.
    const brief = await startTestServer({ leaseSeconds: 2 });
    onTestFinished(brief.stop);
    const { out } = await brief.mesh(["node", "token"]);
    const joinToken = /MESH_JOIN_TOKEN=(\S+)/.exec(out)?.[1] ?? "";
    const { token } = await brief.client.join({ node: "n2", joinToken });
    await registerNode(createClient({ baseUrl: brief.url, fetch, token }), "n2");
    await expect
      .poll(() => brief.mesh(["node", "remove", "n2"]), { timeout: 30_000 })
      .toMatchObject({ exitCode: 0, out: "node/n2 removed" });
    expect((await brief.mesh(["node", "revoke", "n2"])).err).toContain("there is no token");
  });
});

describe("mesh describe node", () => {
  it("reports as which user Jobs run where there is no container engine", async () => {
    await server.client.register({
      node: "plain",
      labels: {},
      agentVersion: "test",
      protocol: AGENT_PROTOCOL,
      zoneData: "test",
      capacity: { cpuMillicores: 1000, memoryBytes: 2 ** 30 },
      engine: { kind: "raw-exec", version: "1" },
    });
    const { out } = await server.mesh(["describe", "node", "plain"]);
    expect(out).toMatch(/^Jobs run as +the agent's user; an unprivileged user if that is root/m);
  });

  it("names the limits that the engine cannot enforce, as the list does", async () => {
    await server.client.register({
      node: "pi",
      labels: { [UNENFORCED_LABEL]: "memory" },
      agentVersion: "test",
      protocol: AGENT_PROTOCOL,
      zoneData: "test",
      capacity: { cpuMillicores: 1000, memoryBytes: 2 ** 30 },
      engine: { kind: "docker", version: "29" },
    });
    expect((await server.mesh(["describe", "node", "pi"])).out).toMatch(/^cannot limit +memory$/m);
    expect((await server.mesh(["get", "nodes"])).out).toContain("docker 29, no memory limits");
  });
});

describe("mesh cordon and mesh drain", () => {
  it("a cordoned node reports it in the list, until it is uncordoned", async () => {
    await registerNode(server.client, "n1");
    expect((await server.mesh(["cordon", "n1"])).out).toBe(
      "node/n1 cordoned: it gets no new tasks",
    );
    expect((await server.mesh(["get", "nodes"])).out).toMatch(/^n1 +yes, cordoned /m);
    expect((await server.mesh(["describe", "node", "n1"])).out).toMatch(/^cordoned +yes/m);
    expect((await server.mesh(["uncordon", "n1"])).out).toBe("node/n1 uncordoned");
    expect((await server.mesh(["get", "nodes"])).out).toMatch(/^n1 +yes {2}/m);
  });

  it("drain waits for tasks, and leaves the node cordoned when it gives up", async () => {
    await registerNode(server.client, "n1");
    const manifest = `name: long\nimage: ${image}\n`;
    expect(await server.mesh(["apply", "-f", "-"], manifest)).toMatchObject({ exitCode: 0 });
    await expect
      .poll(async () => (await server.client.poll({ node: "n1" })).tasks, { timeout: 30_000 })
      .toHaveLength(1);
    let elapsedMs = 0;
    const hurried = { env: { MESH_SERVER: server.url }, now: () => (elapsedMs += 1000) };
    const late = await mesh(["drain", "n1", "--timeout", "1s"], hurried);
    expect(late.out).toBe("node/n1 cordoned; it still has a task: default/long");
    expect(late.err).toMatch(/^error: after 1s node n1 still has a task: default\/long\nhelp: /);
    const options = { stopAsked: async () => "SIGINT", now: Date.now };
    const stopped = await mesh(["drain", "n1", "--server", server.url], options);
    expect(stopped).toMatchObject({ exitCode: 1 });
    expect(stopped.err).toContain("it stays cordoned");
    const draining = server.mesh(["drain", "n1"]);
    await runNextTask(server.client, { node: "n1", exitCode: 0 });
    expect((await draining).out).toMatch(/node\/n1 drained$/);
    expect((await server.client.node("n1")).cordoned).toBe(true);
  });
});
