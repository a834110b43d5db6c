import { mkdtempSync, rmSync, utimesSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir, uptime, userInfo } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { reachEngine, rememberEngine } from "../../../src/agent/known-engine.ts";
import { runEndOfError } from "../../../src/containers/exit-status.ts";
import { storageFoldersOf } from "../../../src/engine/docker/detect.ts";
import { dockerEngine } from "../../../src/engine/docker/engine.ts";
import { writeLabels } from "../../../src/engine/labels.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

type Reply = readonly [status: number, ...lines: unknown[]];

const SPEC = {
  name: "one",
  image: "app",
  labels: {},
  environment: {},
  uid: 7,
  gid: 7,
  mounts: [],
  memoryBytes: 1,
  cpuMillicores: 1,
  pids: 1,
};

/** An engine that replies by path, without its version and query, and otherwise with `{}`. */
async function serve(
  replies: Record<string, Reply | ((url: string) => Reply)>,
  { kind = "docker" as "docker" | "podman", now = 0 } = {},
) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-faults-"));
  const socketPath = join(folder, "socket");
  const requests: string[] = [];
  const server = createServer((request, response) => {
    const { url = "", method } = request;
    requests.push(`${method} ${url.replace(/\?.*/, "")}`);
    const reply = replies[url.replace(/^\/v1\.\d+|\?.*/g, "")] ?? [200, {}];
    const [status, ...lines] = typeof reply === "function" ? reply(url) : reply;
    const body = lines
      .map((line) => (Buffer.isBuffer(line) ? line : `${JSON.stringify(line)}\n`))
      .join("");
    request.resume().on("end", () => response.writeHead(status).end(body));
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  });
  const clock = virtualClock(now);
  const accountsFolder = join(folder, "accounts");
  const own = { clock, host: "h", accountsFolder, isAccount: (uid: number) => uid === 200_003 };
  const engine = dockerEngine({ kind, socketPath, version: "29", ...own });
  return { engine, requests, socketPath, accountsFolder };
}

it.each([
  [{ errorDetail: { message: "unexpected EOF" } }, "unexpected EOF"],
  [{ errorDetail: { code: 502 } }, "502"],
  [{ error: "denied" }, "denied"],
])("a pull that ends with %j fails", async (entry, text) => {
  const { engine } = await serve({ "/images/create": [200, { status: "Pulling" }, entry] });
  await expect(engine.ensureImage("app:1", { policy: "Always" })).rejects.toThrow(text);
});

it("the engine's folders are remembered while it does not name them", async () => {
  const replies: Reply[] = [[200, { DockerRootDir: "/images" }]];
  const { socketPath } = await serve({
    "/version": [200, { Version: "29" }],
    "/info": () => replies.shift() ?? [500, {}],
  });
  const reach = () => reachEngine({ kind: "docker", socketPath }, dirname(socketPath));
  rememberEngine((await reach()).known, dirname(socketPath));
  expect((await reach()).known.storageFolders).toEqual(["/images"]);
});

it("reading a log that a proxy forbids fails after the exit", async () => {
  const { engine } = await serve({
    "/containers/c/json": [200, { State: { StartedAt: "2026-01-01" } }],
    "/containers/c/logs": [403, {}],
  });
  const reading = engine.follow("c", () => undefined, new AbortController());
  await expect(reading).rejects.toThrow("refuses to return the log");
});

it("a rotated log resumes within a millisecond", async () => {
  const at = (fraction: string) => `2026-01-01T00:00:00.${fraction}Z`;
  const parts = ["0001", "0002", "00021"].map((fraction) => {
    const line = Buffer.from(`${at(fraction)} ${fraction}`);
    return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]), line]);
  });
  const { engine } = await serve({
    "/containers/c/json": [200, { State: { StartedAt: "2026-01-01" } }],
    "/containers/c/logs": [200, ...parts],
  });
  const read: Buffer[] = [];
  const options = { from: `99 ${at("0")} ${at("0002")}`, signal: new AbortController().signal };
  await engine.follow("c", ({ bytes }) => read.push(bytes), options);
  expect(read.join("")).toBe("00021");
});

it("a container with mounts is created on a Podman whose proxy forbids /info", async () => {
  const replies = { "/info": [403, {}], "/containers/create": [201, { Id: "c" }] } as const;
  const { engine } = await serve(replies, { kind: "podman" });
  const mounts = [{ source: "/a", target: "/a", readOnly: true }];
  expect(await engine.create({ ...SPEC, uid: userInfo().uid, mounts })).toBe("c");
});

describe("the API version", () => {
  it.each([
    ["1.12", "1.41", "/v1.41"],
    ["1.44", "1.52", "/v1.47"],
    ["1.100", "1.102", "/v1.100"],
    [undefined, undefined, ""],
  ])("of an engine from %s to %s is %j", async (MinAPIVersion, ApiVersion, prefix) => {
    const { engine, requests } = await serve({ "/version": [200, { MinAPIVersion, ApiVersion }] });
    await Promise.all([engine.start("c"), engine.start("c")]);
    const start = `POST ${prefix}/containers/c/start`;
    expect(requests).toEqual(["GET /version", start, start]);
  });

  it("is negotiated again after an upgrade of the engine", async () => {
    let version = "1.41";
    const { engine, requests } = await serve({
      "/version": () => [200, { MinAPIVersion: version, ApiVersion: version }],
      "/containers/c/start": (url) =>
        url.includes(version) ? [204] : [400, { message: "client version 1.41 is too old" }],
    });
    await engine.start("c");
    version = "1.52";
    await engine.start("c");
    expect(requests.at(-1)).toBe("POST /v1.52/containers/c/start");
  });
});

const RUNC = "OCI runtime create failed: runc create failed: unable to start container process:";
const NO_RUNTIME = 'failed to create task for container: exec: "runc": executable file not found';
const NO_COMMAND = `${RUNC} exec: "nope": executable file not found in $PATH: unknown`;

const NO_DISK = `${RUNC} error mounting "/var/lib/docker/resolv.conf": input/output error`;

const failingStart = (status: number, message: string, State = {}) =>
  ({
    "/containers/create": [201, { Id: "c" }],
    "/containers/c/start": [status, { message }],
    "/containers/c/json": [200, { Config: {}, State }],
  }) as const;

describe("a failed start", () => {
  it.each([
    ["neverStarted", 400, NO_COMMAND],
    ["neverStarted", 400, `${RUNC} exec: "no space left on device": permission denied: unknown`],
    ["neverStarted", 400, `${RUNC} exec: ${JSON.stringify(NO_RUNTIME)}: permission denied`],
    ["neverStarted", 500, `${RUNC} error during container init: error mounting "/a" to rootfs`],
    ["neverStarted", 500, `${RUNC} environment variable value can't contain null`],
    ["neverStarted", 500, "uids and gids must be in range 0-2147483647"],
    ["neverStarted", 404, "network shop not found"],
    ["engineError", 400, NO_RUNTIME],
    ["engineError", 500, 'fstype: overlay, data: "workdir=/w,upperdir=/u", err: invalid argument'],
    ["engineError", 500, `${RUNC} unable to apply cgroup configuration: read-only file system`],
    ["engineError", 500, "failed to create endpoint: adding interface to bridge docker0 failed"],
  ])("is %s for %i %s", async (reason, status, message) => {
    const { engine } = await serve(failingStart(status, message));
    expect(await engine.start("c").catch(runEndOfError)).toMatchObject({ reason, message });
  });

  it("uses a retry if the container has run", async () => {
    const { engine } = await serve(failingStart(500, NO_RUNTIME, { StartedAt: "2026-01-01" }));
    expect(await engine.start("c").catch(runEndOfError)).toMatchObject({ reason: "neverStarted" });
  });
});

it("a task runs without an account if the engine cannot see the agent's data", async () => {
  const replies: Reply[] = [];
  const { engine, accountsFolder } = await serve({
    "/containers/create": () => replies.shift() ?? [500, {}],
    "/containers/reader/archive": [404, {}],
  });
  const message = `bind source path does not exist: ${accountsFolder}/1`;
  replies.push([201, { Id: "reader" }], [400, { message }], [201, { Id: "task" }]);
  const labels = writeLabels("h", { kind: "task", taskId: "one" });
  expect(await engine.create({ ...SPEC, labels })).toBe("task");
});

describe("the start probe", () => {
  it.each([
    [NO_COMMAND, undefined],
    ['error finding executable "/absent"', undefined],
    [NO_RUNTIME, NO_RUNTIME],
    [NO_DISK, NO_DISK],
  ])("removes its container and image before and after %s", async (message, problem) => {
    const { engine, requests } = await serve(failingStart(400, message));
    expect(await engine.probeStart?.().catch((error) => error.message)).toBe(problem);
    expect(requests.filter((request) => request.startsWith("DELETE"))).toHaveLength(4);
  });

  it("removes the image that Podman has imported, without a tag", async () => {
    let imported = "";
    const { engine, requests } = await serve({
      "/images/create": (url) => {
        imported = new URLSearchParams(url.split("?")[1]).get("repo") ?? "";
        return [200, {}];
      },
    });
    await engine.probeStart?.();
    expect(requests.at(-1)).toBe(`DELETE /images/${imported}`);
  });

  it("fails on Podman if the init cannot be copied", async () => {
    const replies = {
      "/containers/create": [201, { Id: "c" }],
      "/containers/c/json": [200, { Id: "c", Path: "/.mesh-init", State: {}, Config: {} }],
      "/containers/c/archive": [500, { message: "input/output error" }],
    } as const;
    const { engine, requests } = await serve(replies, { kind: "podman" });
    await expect(engine.probeStart?.()).rejects.toThrow("input/output error");
    // Only a container that gets the init needs its image's command.
    expect(requests).toContain("GET /images/localhost/mesh-probe-h/json");
  });

  it.each([
    "crun: setgroups: Invalid argument: OCI runtime error",
    `${RUNC} unable to setup user: cannot set uid to unmapped user in user namespace`,
  ])("uses an account's uid once a container had one, and explains %s", async (message) => {
    const { engine } = await serve(failingStart(500, message));
    await engine.create({ ...SPEC, uid: 1000 });
    await expect(engine.probeStart?.()).rejects.toThrow(/uid 65534.*subuid/);
    await engine.create({ ...SPEC, uid: 200_003 });
    await expect(engine.probeStart?.()).rejects.toThrow(/uid 200003.*bound.accountRange/);
  });

  it("passes if the import is forbidden", async () => {
    const { engine } = await serve({ "/images/create": [403, { message: "denied" }] });
    await expect(engine.probeStart?.()).resolves.toBeUndefined();
  });
});

describe("an exit with code 0", () => {
  const at = (seconds: number) => new Date(seconds * 1000);
  const kill = (signal: string) => ({ Action: "kill", Actor: { Attributes: { signal } } });
  const die = { Action: "die" };

  it.each([
    ["by itself", false, { events: [die] }],
    ["after SIGTERM", true, { events: [kill("15"), die] }],
    ["after SIGHUP", false, { events: [kill("1"), die] }],
    ["after the image's stop signal", true, { events: [kill("28"), die], StopSignal: "SIGWINCH" }],
    [
      "after SIGHUP with a usual stop signal",
      false,
      { events: [kill("1"), die], StopSignal: "TERM" },
    ],
    ["whose events were displaced", false, {}],
    ["before a new socket", true, { socketAt: 30 }],
    ["before a new default network", true, { bridgeAt: 30 }],
    ["before a restart of only a proxy", false, { events: [die], socketAt: 30 }],
    ["before a restart with live restore", false, { socketAt: 30, LiveRestoreEnabled: true }],
  ])("%s is an interruption: %s", async (_, expected, given) => {
    const usual = { events: [], socketAt: 1, bridgeAt: 1, LiveRestoreEnabled: false };
    const facts = { ...usual, StopSignal: "", ...given };
    const State = { StartedAt: at(10), FinishedAt: at(20), ExitCode: 0 };
    const { engine, socketPath } = await serve({
      "/containers/c/json": [200, { State, Config: { StopSignal: facts.StopSignal } }],
      "/events": [200, ...facts.events],
      "/networks/bridge": [200, { Created: at(facts.bridgeAt) }],
      "/info": [200, { LiveRestoreEnabled: facts.LiveRestoreEnabled }],
    });
    utimesSync(socketPath, facts.socketAt, facts.socketAt);
    expect(await engine.wasInterrupted?.("c")).toBe(expected);
  });

  const [now, bootedAt] = [1e9, 1e9 - uptime()];

  it.each([
    ["by itself", false, { startedAt: now - 9, finishedAt: now - 1 }],
    ["by itself before a boot", false, { startedAt: bootedAt - 99, finishedAt: bootedAt - 90 }],
    [
      "so soon that its end is recorded first",
      false,
      { startedAt: now - 1, finishedAt: now - 1.1 },
    ],
    [
      "as soon, after the clock was set back",
      false,
      { startedAt: now - 1, finishedAt: now - 1.1, socketAt: now + 3600 },
    ],
    ["with no end time", true, { startedAt: now - 9, finishedAt: Date.parse("0001-01-01") / 1000 }],
    ["in a second run at a boot", true, { startedAt: bootedAt - 9, finishedAt: bootedAt - 10 }],
    [
      "in a second run at a logout",
      true,
      { startedAt: now - 9, finishedAt: now - 10, socketAt: now },
    ],
  ])("on Podman, %s, is an interruption: %s", async (_, expected, given) => {
    const { startedAt, finishedAt, socketAt } = { socketAt: 0, ...given };
    const State = { StartedAt: at(startedAt), FinishedAt: at(finishedAt), ExitCode: 0 };
    const podman = { kind: "podman", now: now * 1000 } as const;
    const replies = { "/containers/c/json": [200, { Path: "/.mesh-init", State }] } as const;
    const { engine, socketPath } = await serve(replies, podman);
    utimesSync(socketPath, socketAt, socketAt);
    expect(await engine.wasInterrupted?.("c")).toBe(expected);
  });

  it.each([
    ["by itself", false, {}],
    ["after a recorded stop", true, { details: [200, { State: { StoppedByUser: true } }] }],
    ["just before a restart", true, { details: [200, { State: { Running: true } }] }],
    ["just before a removal", true, { details: [404, {}] }],
    ["before a boot", true, { finishedAt: bootedAt - 90 }],
    ["before a logout", true, { socketAt: now }],
    ["after the clock was set back", false, { socketAt: now + 3600 }],
  ] as const)(
    "on Podman without the init, %s, is an interruption: %s",
    async (_, expected, given) => {
      const usual = { finishedAt: now - 1, socketAt: 0, details: [200, { State: {} }] } as const;
      const { finishedAt, socketAt, details } = { ...usual, ...given };
      const State = { StartedAt: at(finishedAt - 5), FinishedAt: at(finishedAt), ExitCode: 0 };
      const replies = {
        "/containers/c/json": [200, { Id: "c", Path: "sh", State }],
        "/v4.0.0/libpod/containers/c/json": details,
      } as const;
      const { engine, socketPath } = await serve(replies, { kind: "podman", now: now * 1000 });
      utimesSync(socketPath, socketAt, socketAt);
      expect(await engine.wasInterrupted?.("c")).toBe(expected);
    },
  );

  it("stays undecided while Podman cannot read its record of stops", async () => {
    const State = { StartedAt: at(now - 9), FinishedAt: at(now - 1), ExitCode: 0 };
    const replies = {
      "/containers/c/json": [200, { Id: "c", Path: "sh", State }],
      "/v4.0.0/libpod/containers/c/json": [500, { message: "database is locked" }],
    } as const;
    const { engine } = await serve(replies, { kind: "podman", now: now * 1000 });
    await expect(engine.wasInterrupted?.("c")).rejects.toMatchObject({ code: "unavailable" });
  });

  it.each(["docker", "podman"] as const)("is an interruption if %s removed it", async (kind) => {
    const { engine } = await serve({ "/containers/c/json": [404, { message: "no" }] }, { kind });
    expect(await engine.wasInterrupted?.("c")).toBe(true);
  });
});

it("a failed copy of the init starts nothing, and is the node's fault", async () => {
  const replies = {
    "/containers/c/json": [200, { Id: "c", Path: "/.mesh-init", State: {}, Config: { Env: [] } }],
    "/containers/c/archive": [500, { message: "input/output error" }],
  } as const;
  const { engine, requests } = await serve(replies, { kind: "podman" });
  const end = await engine.start("c").catch(runEndOfError);
  expect(end).toMatchObject({ reason: "engineError", message: expect.stringMatching(/output/) });
  expect(requests).not.toContain("POST /containers/c/start");
});

describe("the engine's storage", () => {
  const classic = { DockerRootDir: "/docker", Driver: "overlayfs" };

  it("is its root with a classic driver", () => {
    expect(storageFoldersOf(classic, "")).toEqual(["/docker"]);
  });

  it.each([
    ["/run/containerd/containerd.sock", "", "/var/lib/containerd"],
    ["/run/containerd/containerd.sock", '#root = "/a"\nroot = "/big"', "/big"],
    ["/run/containerd/containerd.sock", '[plugins]\n  root = "/a"', "/var/lib/containerd"],
    ["/run/own.sock", 'root = "/big"\n[grpc]\naddress = "/run/own.sock"', "/big"],
    ["/run/docker/containerd/containerd.sock", 'root = "/big"', "/docker/containerd/daemon"],
  ])("with containerd at %s and the settings %j includes %s", (Address, config, root) => {
    const DriverStatus = [["driver-type", "io.containerd.snapshotter.v1"]];
    const info = { ...classic, DriverStatus, Containerd: { Address } };
    const snapshots = `${root}/io.containerd.snapshotter.v1.overlayfs`;
    expect(storageFoldersOf(info, config)).toEqual(["/docker", root, snapshots]);
  });
});
