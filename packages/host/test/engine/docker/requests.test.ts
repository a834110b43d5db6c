import { chmodSync, chownSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { reachEngine } from "../../../src/agent/known-engine.ts";
import { queryVersion } from "../../../src/engine/docker/detect.ts";
import { dockerEngine } from "../../../src/engine/docker/engine.ts";
import { type Owner, writeLabels } from "../../../src/engine/labels.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const Env = ["TOKEN=made-up\nvalue", "PIN=42"];
const spec = {
  name: "report",
  labels: {},
  image: "app:1",
  environment: { TOKEN: "made-up\nvalue", PIN: "42" },
  uid: 1,
  gid: 1,
  mounts: [],
  memoryBytes: 2 ** 27,
  cpuMillicores: 100,
  pids: 10,
};

/** An engine on a socket of its own. While `error` is set, every POST fails with it. */
async function serve(
  state: { hasImage?: boolean; error?: string | undefined; info?: object } = {},
) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-requests-"));
  const socketPath = join(folder, "socket");
  const clock = virtualClock(0);
  const posts: { url: string; body: string; at: number }[] = [];
  const server = createServer(async (request, response) => {
    const { url = "", method } = request;
    const body = await text(request);
    if (method === "POST") posts.push({ url, body, at: clock.now() });
    if (method === "POST" && state.error) response.statusCode = 500;
    if (method === "GET" && url.startsWith("/images") && !state.hasImage) response.statusCode = 404;
    const json = { Id: "c1", Version: "29", Config: { Env }, State: {}, message: state.error };
    response.end(`${JSON.stringify({ ...json, ...state.info })}\n`);
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
    vi.unstubAllEnvs();
  });
  const connect = (more = {}) =>
    dockerEngine({ kind: "docker", socketPath, version: "29", clock, ...more });
  return { engine: connect(), connect, socketPath, folder, posts, clock, state };
}

it("Docker names the limits that it cannot enforce, at the start and later", async () => {
  const { engine, socketPath, folder } = await serve({ info: { MemoryLimit: false } });
  const { unenforced } = await reachEngine({ kind: "docker", socketPath }, folder);
  expect([unenforced, await engine.unenforcedLimits?.()]).toEqual([["memory"], ["memory"]]);
});

it.each(["tcp://127.0.0.1:0", "tcp://["])("the socket wins over DOCKER_HOST=%s", async (host) => {
  const { connect, socketPath, folder } = await serve();
  vi.stubEnv("DOCKER_HOST", host);
  vi.stubEnv("DOCKER_TLS_VERIFY", "1");
  vi.stubEnv("DOCKER_CERT_PATH", folder);
  expect(await queryVersion(socketPath)).toMatchObject({ version: "29" });
  expect(await connect().create(spec)).toBe("c1");
  expect(process.env.DOCKER_HOST).toBe(host);
});

describe("environment values", () => {
  it("are sent in the body only", async () => {
    const { engine, posts } = await serve();
    await engine.create(spec);
    expect(posts[0]?.url).toBe("/containers/create?name=report");
    expect(JSON.parse(posts[0]?.body ?? "")).toMatchObject({ Env });
  });

  it("are removed from the engine's errors", async () => {
    const { engine } = await serve({ error: `error 42: ${JSON.stringify(Env)}, made-up\nvalue` });
    const message = 'error 42: ["TOKEN=$TOKEN","PIN=$PIN"], $TOKEN';
    await expect(engine.create(spec)).rejects.toMatchObject({ message });
    await expect(engine.start("c1")).rejects.toMatchObject({ message });
  });
});

describe("a container's options", () => {
  const offered = { source: "/srv", target: "/srv", readOnly: false };
  const secrets = { source: "/secrets", target: "/run/secrets", readOnly: true, isManaged: true };

  async function optionsOf(engine: object, more: object, Rootless = false) {
    const { connect, posts } = await serve({ hasImage: true, info: { Rootless } });
    await connect(engine).create({ ...spec, ...more });
    return JSON.parse(posts[0]?.body ?? "").HostConfig;
  }

  it.each([
    [true, ["/secrets:/run/secrets:ro,z"], ["/srv", "/a:rw"]],
    [false, undefined, ["/srv", "/run/secrets", "/a:rw"]],
  ])("with SELinux %s ask for the labels %j", async (usesSelinux, labelled, plain) => {
    const mounts = [offered, secrets, { ...secrets, target: "/a:rw" }];
    const { Binds, Mounts } = await optionsOf({ needsLabels: () => usesSelinux }, { mounts });
    expect(Binds).toEqual(labelled);
    expect(Mounts).toMatchObject(plain.map((Target) => ({ Target })));
  });

  it.each([
    ["rootless Podman", "keep-id", "podman", true, {}],
    ["rootless Podman without mounts", undefined, "podman", true, { mounts: [] }],
    ["rootless Podman with another uid", undefined, "podman", true, { uid: 200_000 }],
    ["Podman as root", undefined, "podman", false, {}],
    ["rootless Docker", undefined, "docker", true, {}],
  ])("on %s have the user namespace %s", async (_, mode, kind, isRootless, more) => {
    const own = { uid: userInfo().uid, mounts: [offered], ...more };
    expect((await optionsOf({ kind }, own, isRootless)).UsernsMode).toBe(mode);
  });

  it.each([
    ["a private folder", true, "700", {}, true],
    ["a folder that only its owner can write to", true, "755", { readOnly: false }, true],
    ["a folder that only its owner can enter", true, "744", {}, true],
    ["a folder that all can read", false, "755", {}, true],
    ["a folder that all can write to", false, "777", { readOnly: false }, true],
    ["an offered folder", false, "700", { isManaged: false }, true],
    ["a private folder and an engine that runs as root", false, "700", {}, false],
  ])("on Docker with %s have uid 0: %s", async (_, isZero, mode, more, isRootless) => {
    const info = { SecurityOptions: isRootless ? ["name=rootless"] : null };
    const { engine, posts, folder, socketPath } = await serve({ hasImage: true, info });
    const uid = userInfo().uid || 1000;
    chownSync(socketPath, uid, -1);
    chmodSync(folder, mode);
    await engine.create({ ...spec, uid, mounts: [{ ...secrets, source: folder, ...more }] });
    expect(JSON.parse(posts[0]?.body ?? "").User).toBe(isZero ? "0:0" : `${uid}:1`);
  });

  it.each([
    ["podman", "5.8.2", ["k8s-file", undefined]],
    ["docker", "20.10.24", ["json-file", "json-file"]],
    ["docker", "26.1.5", ["local", "json-file"]],
  ] as const)("on %s %s give a Job and a service the logs %j", async (kind, version, drivers) => {
    const driverOf = async (owner: Owner) => {
      const labels = writeLabels("h", owner);
      return (await optionsOf({ kind, version, host: "h" }, { labels })).LogConfig?.Type;
    };
    const service = { kind: "service", module: "m", container: "c", hash: "0" } as const;
    expect([await driverOf({ kind: "task", taskId: "t" }), await driverOf(service)]).toEqual(
      drivers,
    );
  });
});

describe("image pulls", () => {
  it.each([
    ["app:latest", undefined, 1],
    ["app", undefined, 1],
    ["app:1", undefined, 0],
    [`app:latest@sha256:${"0".repeat(64)}`, undefined, 0],
    ["app:1", "Always", 1],
    ["app:latest", "IfNotPresent", 0],
    ["app:latest", "Never", 0],
  ] as const)("a local %s with the policy %s is pulled %i times", async (image, policy, pulls) => {
    const { engine, posts } = await serve({ hasImage: true });
    await engine.ensureImage(image, { policy });
    expect(posts).toHaveLength(pulls);
  });

  it("Never fails without a local copy", async () => {
    const { engine, posts } = await serve();
    await expect(engine.ensureImage("app:1", { policy: "Never" })).rejects.toThrow("is Never");
    expect(posts).toEqual([]);
  });

  it(":latest falls back to the local copy, and is not pulled during the backoff", async () => {
    const { engine, posts, clock } = await serve({ hasImage: true, error: "rate limit" });
    const reasons: string[] = [];
    for (const ms of [0, 999, 1]) {
      await clock.advance(ms);
      await engine.ensureImage("app:latest", { onFallback: (reason) => reasons.push(reason) });
    }
    expect(posts.map(({ at }) => at)).toEqual([0, 1000]);
    expect(reasons).toEqual(Array(3).fill(expect.stringContaining("rate limit")));
  });

  it("the delay doubles after each failure, and a success resets it", async () => {
    const { engine, posts, clock, state } = await serve({ hasImage: true });
    for (const [i, delayMs] of [0, 1000, 2000, 4000, 0, 1000].entries()) {
      state.error = i === 3 ? undefined : "rate limit";
      const pull = () => engine.ensureImage("app:1", { policy: "Always" });
      const both = Promise.allSettled([pull(), pull()]);
      if (delayMs > 0) {
        await clock.advance(delayMs - 1);
        // A round trip, in which a pull that did not wait would arrive.
        await engine.hasImage("app:1");
        await clock.advance(1);
      }
      expect((await both)[0].status).toBe(i === 3 ? "fulfilled" : "rejected");
    }
    expect(posts.map(({ at }) => at)).toEqual([0, 1000, 3000, 7000, 7000, 8000]);
  });
});
