import { rmSync, statSync } from "node:fs";
import { connect as connectSocket, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Dockerode from "dockerode";
import { afterAll, describe, expect, it } from "vitest";
import { startAgent } from "../src/agent/start-agent.ts";
import { taskEndOf } from "../src/containers/exit-status.ts";
import { TIMEOUT_MS } from "../src/engine/docker/connection.ts";
import { findEngine } from "../src/engine/docker/detect.ts";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import type { ContainerSpec, Engine, Printed } from "../src/engine/engine.ts";
import { containerName, hostLabels, type Owner, writeLabels } from "../src/engine/labels.ts";
import { type Clock, systemClock } from "../src/runtime/clock.ts";
import { isStartError } from "../src/runtime/start-error.ts";
import { engineContract } from "../test/contracts/engine.ts";
import { POLL, shellCommand, untilPrinted } from "../test/support/shell-programs.ts";

const socketPath = process.env.MESH_TEST_DOCKER_SOCKET ?? "";
const image = process.env.MESH_TEST_IMAGE ?? "";
const isThere = socketPath !== "" && image !== "";
const HOST = "docker-test-host";
const MiB = 1024 * 1024;
const forever = new AbortController().signal;

if (!isThere) {
  describe("Docker Engine", () => {
    it.skipIf(true)(
      "NO DOCKER ENGINE: MESH_TEST_DOCKER_SOCKET, MESH_TEST_IMAGE are not set",
      () => {
        expect(isThere).toBe(true);
      },
    );
  });
}

function connect(socket = socketPath, clock = systemClock()): Engine {
  return dockerEngine({ kind: "docker", socketPath: socket, version: "test", clock, host: HOST });
}

/** The system's clock, which counts an adapter's pauses between two tries. */
function countingClock(): Clock & { pauses(): number } {
  const clock = systemClock();
  let pauses = 0;
  return {
    ...clock,
    pauses: () => pauses,
    after(delayMs, run) {
      if (delayMs < TIMEOUT_MS) pauses += 1;
      return clock.after(delayMs, run);
    },
  };
}

if (isThere) {
  engineContract("docker", async () => {
    await connect().ensureImage(image);
    return {
      connect: async () => connect(),
      command: shellCommand,
      image,
      uid: 100_000,
      ready: untilPrinted,
      pass: async () => undefined,
      close: async () => undefined,
    };
  });
}

let count = 0;
function specOf(command: readonly string[], more: Partial<ContainerSpec> = {}): ContainerSpec {
  count += 1;
  const owner: Owner = { kind: "task", taskId: `docker-${process.pid}-${count}` };
  return {
    name: containerName(HOST, owner),
    labels: writeLabels(HOST, owner),
    image,
    command,
    environment: {},
    uid: 100_000,
    gid: 100_000,
    mounts: [],
    memoryBytes: 32 * MiB,
    cpuMillicores: 500,
    pids: 64,
    ...more,
  };
}

/** A socket before the engine's that can be cut, as when the engine is restarted. */
async function cuttable(): Promise<{
  path: string;
  /** Everything that clients have sent. */
  sent(): string;
  cut(): void;
  restore(): Promise<void>;
  close(): void;
}> {
  const path = join(tmpdir(), `mesh-cut-${process.pid}-${Date.now()}.sock`);
  const open = new Set<Socket>();
  let sent = "";
  const make = (): Server =>
    createServer((client) => {
      const engine = connectSocket(socketPath);
      for (const one of [client, engine]) {
        open.add(one);
        one.on("error", () => undefined).on("close", () => open.delete(one));
      }
      client.pipe(engine).pipe(client);
      client.on("data", (chunk) => (sent += chunk));
    });
  let server = make();
  const listen = () => new Promise<void>((resolve) => server.listen(path, resolve));
  await listen();
  const cut = (): void => {
    server.close();
    for (const one of open) one.destroy();
    rmSync(path, { force: true });
  };
  return {
    path,
    sent: () => sent,
    cut,
    restore: async () => {
      server = make();
      await listen();
    },
    close: cut,
  };
}

describe.runIf(isThere)("the Docker adapter", () => {
  const engine = connect();

  afterAll(async () => {
    for (const { id } of await engine.list(hostLabels(HOST))) await engine.remove(id);
  });

  const endOf = async (spec: ContainerSpec) => {
    const id = await engine.create(spec);
    await engine.start(id);
    const state = await engine.wait(id, forever);
    if (state.phase !== "exited") throw new Error(`expected an end, found ${state.phase}`);
    return state.exit;
  };

  it("a child killed for memory hides behind exit 0: failed, outOfMemory (A8)", async () => {
    const exit = await endOf(
      specOf(["sh", "-c", "tail /dev/zero; exit 0"], { memoryBytes: 16 * MiB }),
    );
    expect(exit).toEqual({ kind: "code", exitCode: 0, outOfMemory: true });
    expect(taskEndOf(exit)).toMatchObject({ status: "failed", reason: "outOfMemory" });
  });

  it("the engine goes away during a wait: reconnected, and the code is reported (A8)", async () => {
    const line = await cuttable();
    const clock = countingClock();
    const far = connect(line.path, clock);
    const id = await far.create(specOf(shellCommand({ does: "runUntilAsked", code: 4 })));
    await far.start(id);
    await untilPrinted(engine, id);
    const waiting = far.wait(id, forever);
    await expect.poll(line.sent, POLL).toContain(`/${id}/wait`);
    line.cut();
    await expect(far.inspect(id)).rejects.toMatchObject({ code: "unavailable" });
    await expect.poll(clock.pauses, POLL).toBeGreaterThan(0);
    await engine.stop(id, 60);
    await line.restore();
    expect(await waiting).toMatchObject({ phase: "exited", exit: { kind: "code", exitCode: 4 } });
    line.close();
  });

  it("a container gets no more than R7 allows", async () => {
    const id = await engine.create(specOf(["sh", "-c", "sleep 30"]));
    await engine.start(id);
    const found = await new Dockerode({ socketPath }).getContainer(id).inspect();
    expect(found.Config.User).toBe("100000:100000");
    expect(found.HostConfig).toMatchObject({
      Privileged: false,
      CapDrop: ["ALL"],
      CapAdd: null,
      SecurityOpt: ["no-new-privileges"],
      NetworkMode: "default",
      PidMode: "",
      UTSMode: "",
      UsernsMode: "",
      IpcMode: "private",
      CgroupnsMode: "private",
      Memory: 32 * MiB,
      MemorySwap: 32 * MiB,
      NanoCpus: 500_000_000,
      PidsLimit: 64,
      PortBindings: {},
      RestartPolicy: { Name: "no" },
    });
    expect(found.HostConfig.Devices ?? []).toEqual([]);
    expect(found.Mounts).toEqual([]);
    await engine.remove(id);
  });

  it("its process is the account's, without a capability, and can gain none", async () => {
    const id = await engine.create(
      specOf(["sh", "-c", "id -u; grep -E 'Cap(Eff|Prm|Bnd)|NoNewPrivs' /proc/self/status"]),
    );
    await engine.start(id);
    await engine.wait(id, forever);
    const [uid, ...lines] = (await engine.outputTail(id, 4096)).trim().split("\n");
    expect(uid).toBe("100000");
    expect(lines.map((line) => line.split(/\s+/))).toEqual([
      ["CapPrm:", "0000000000000000"],
      ["CapEff:", "0000000000000000"],
      ["CapBnd:", "0000000000000000"],
      ["NoNewPrivs:", "1"],
    ]);
  });

  it("a memory limit of 1Mi is raised to what the engine takes", async () => {
    const exit = await endOf(
      specOf(["sh", "-c", "printf 'atlas report\\n'"], { memoryBytes: MiB }),
    );
    expect(exit).toEqual({ kind: "code", exitCode: 0, outOfMemory: false });
  });

  it("one thousandth of a core is raised to what the kernel takes", async () => {
    const exit = await endOf(specOf(["sh", "-c", "exit 0"], { cpuMillicores: 1 }));
    expect(exit).toEqual({ kind: "code", exitCode: 0, outOfMemory: false });
  });

  it("gigabytes of output without a line's end leave an end of it, soon, and a full log", async () => {
    const print = "head -c 300000000 /dev/zero | tr '\\0' x; printf 'the end'; exit 3";
    const id = await engine.create(specOf(["sh", "-c", print]));
    await engine.start(id);
    expect(await engine.wait(id, forever)).toMatchObject({ exit: { exitCode: 3 } });
    const tail = await engine.outputTail(id, 4096);
    expect(tail).toHaveLength(4096);
    expect(tail).toMatch(/x{1000}the end$/);
    // Reading the end is quick because the engine keeps only a bounded log.
    const { LogPath } = await new Dockerode({ socketPath }).getContainer(id).inspect();
    expect(statSync(LogPath).size).toBeLessThan(101 * MiB);
    await engine.remove(id);
  });

  /** Reads output until `isEnough`, and returns the position at which a later read resumes. */
  const read = async (
    from: Engine,
    id: string,
    place?: string,
    isEnough?: (length: number) => boolean,
  ) => {
    const enough = new AbortController();
    const found = { length: 0, end: "", next: place };
    const take = ({ bytes, next }: Printed): void => {
      if (enough.signal.aborted) return;
      found.length += bytes.length;
      found.end = (found.end + bytes.toString("latin1")).slice(-20);
      found.next = next;
      if (isEnough?.(found.length) === true) enough.abort();
    };
    await from.follow(id, take, { from: place, signal: enough.signal }).catch(() => undefined);
    return found;
  };
  /** Prints so many lines of eight bytes. */
  const lines = (count: number): string => `seq 1000000 ${1_000_000 + count - 1}`;

  it("megabytes of lines are read whole, also in two parts and over a connection that breaks", async () => {
    const line = await cuttable();
    const clock = countingClock();
    const far = connect(line.path, clock);
    const id = await far.create(specOf(["sh", "-c", lines(150_000)]));
    await far.start(id);
    const first = await read(far, id, undefined, (length) => length > 100_000);
    let isCut = false;
    let pausesAtCut = Number.POSITIVE_INFINITY;
    const reading = read(far, id, first.next, (length) => {
      if (length > 300_000 && !isCut) {
        isCut = true;
        pausesAtCut = clock.pauses();
        line.cut();
      }
      return false;
    });
    let isRead = false;
    void reading.then(() => (isRead = true));
    // The second pause follows a failed reconnection. There is none if the rest had arrived.
    await expect.poll(() => isRead || clock.pauses() >= pausesAtCut + 2, POLL).toBe(true);
    await line.restore();
    const second = await reading;
    expect(second.end).toMatch(/1149999\n$/);
    expect(first.length + second.length).toBe(150_000 * 8);
    line.close();
    await engine.remove(id);
  });

  /** The log of a service is rotated after a tenth as much output as a task's. */
  const service = { kind: "service", module: "m", container: "c", hash: "0" } as const;
  const smallLog = { labels: writeLabels(HOST, service) };

  it("no line is repeated when the engine rotates a log that is being followed", async () => {
    const script = `for i in $(seq 100); do ${lines(2000)}; sleep 0.1; done; sleep 1; echo end`;
    const id = await engine.create(specOf(["sh", "-c", script], smallLog));
    await engine.start(id);
    expect((await read(engine, id)).length).toBe(200_000 * 8 + "end\n".length);
    await engine.remove(id);
  });

  it("a log whose beginning the engine has dropped is read on by its times", async () => {
    const begin = `trap 'go=1' USR1; echo first; until [ "$go" ]; do sleep 0.05; done`;
    const id = await engine.create(
      specOf(["sh", "-c", `${begin}; ${lines(900_000)}; sleep 1; echo last`], smallLog),
    );
    await engine.start(id);
    const first = await read(engine, id, undefined, () => true);
    expect(first.end).toBe("first\n");
    await new Dockerode({ socketPath }).getContainer(id).kill({ signal: "SIGUSR1" });
    await engine.wait(id, forever);
    const second = await read(engine, id, first.next);
    expect(second.end).toMatch(/last\n$/);
    // Only the newest part was kept, which no reading has seen yet.
    expect(second.length).toBeLessThan(900_000 * 8);
    expect(await read(engine, id, second.next)).toMatchObject({ length: 0 });
    await engine.remove(id);
  });

  it("one that was paused by hand, takes no notice of a stop and has children ends in time", async () => {
    const script =
      "trap '' TERM; (trap '' TERM; while :; do sleep 1; done) & while :; do sleep 1; done";
    const id = await engine.create(specOf(["sh", "-c", script]));
    await engine.start(id);
    await new Dockerode({ socketPath }).getContainer(id).pause();
    expect(await engine.inspect(id)).toMatchObject({ phase: "running" });
    await engine.stop(id, 2);
    expect(await engine.inspect(id)).toMatchObject({ phase: "exited", exit: { exitCode: 137 } });
    await engine.remove(id);
  });

  it("an image that cannot be pulled is a failed start with the engine's reason", async () => {
    const missing = `${image.slice(0, image.indexOf("@"))}@sha256:${"0".repeat(64)}`;
    expect(await engine.hasImage(image)).toBe(true);
    expect(await engine.hasImage(missing)).toBe(false);
    await expect(engine.ensureImage(missing)).rejects.toMatchObject({
      code: "neverStarted",
      message: expect.stringContaining("cannot be pulled"),
    });
  });

  it("is found on its socket, and nothing else is", async () => {
    expect(await findEngine({ socketPaths: ["/nowhere.sock", socketPath] })).toMatchObject({
      kind: "docker",
      socketPath,
      version: expect.stringMatching(/^[0-9]+\./),
    });
    expect(await findEngine({ socketPaths: ["/nowhere.sock"] })).toBeUndefined();
  });

  it("an engine that does not respond is one clear line at the start", async () => {
    const error: unknown = await startAgent({
      node: "n1",
      serverUrl: "http://127.0.0.1:9",
      dataDir: join(tmpdir(), `mesh-none-${process.pid}`),
      engine: { kind: "docker", socketPath: "/nowhere.sock" },
      log: "silent",
    }).catch((thrown: unknown) => thrown);
    expect(isStartError(error) && error.code).toBe("engine.unreachable");
    rmSync(join(tmpdir(), `mesh-none-${process.pid}`), { recursive: true, force: true });
  });
});
