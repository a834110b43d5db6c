import { readFileSync } from "node:fs";
import { delimiter } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import { hidesKills } from "../src/engine/docker/podman-setup.ts";
import type { Engine } from "../src/engine/engine.ts";
import { containerName, type Owner, writeLabels } from "../src/engine/labels.ts";
import { systemClock } from "../src/runtime/clock.ts";
import { SHIPPED_DROP_IN, systemdFolderWith } from "../test/support/podman-drop-ins.ts";
import { POLL, untilPrinted } from "../test/support/shell-programs.ts";
import { IMAGE, startPodman } from "./podman-service.ts";

const { MESH_TEST_PODMAN } = process.env;
const programs = (MESH_TEST_PODMAN || "Podman").split(delimiter);
const forever = new AbortController().signal;
const HOST = "podman-test-host";

/** Prints each signal that it gets, and exits with 0 a second after the first. */
const POLITE = `for name in TERM USR1; do trap "echo $name; left=20" $name; done
  echo ready; while [ "$left" != 0 ]; do sleep 0.05; left=\${left:+$((left - 1))}; done`;

const setups = programs.flatMap((program) => [
  { program, events: "file", dropIns: [] } as const,
  { program, events: "none", dropIns: [] } as const,
  { program, events: "none", dropIns: ["system", "user"] } as const,
]);

describe.skipIf(!MESH_TEST_PODMAN).each(setups)("%j", ({ program, events, dropIns }) => {
  let service: Awaited<ReturnType<typeof startPodman>>;
  beforeAll(async () => {
    service = await startPodman(program, events);
    return service.stop;
  });

  const connect = (): Engine => {
    const systemdFolder = systemdFolderWith(dropIns);
    return dockerEngine({ ...service.found, clock: systemClock(), host: HOST, systemdFolder });
  };
  const isPrepared = () => dropIns.length > 0 && !/^4\.[0-6]\./.test(service.found.version);

  let count = 0;
  async function run(script: string, more: { image?: string; isService?: boolean } = {}) {
    const name = `c${++count}`;
    const owner: Owner = more.isService
      ? { kind: "service", module: "m", container: name, hash: "0" }
      : { kind: "task", taskId: name };
    const engine = connect();
    const id = await engine.create({
      name: containerName(HOST, owner),
      labels: writeLabels(HOST, owner),
      image: more.image ?? IMAGE,
      command: ["/bin/sh", "-c", script],
      environment: {},
      uid: 1000,
      gid: 1000,
      mounts: [],
      memoryBytes: "none",
      cpuMillicores: "none",
      pids: 64,
    });
    await engine.start(id);
    await untilPrinted(engine, id);
    return { engine, id };
  }

  /** The exit code, whether it counts, and what the program printed after `ready`. */
  async function endOf(engine: Engine, id: string) {
    const state = await engine.wait(id, forever);
    const isInterrupted = await engine.wasInterrupted?.(id);
    const code = state.phase === "exited" && state.exit.kind === "code" && state.exit.exitCode;
    const signals = (await engine.outputTail(id, 100)).split(/\s+/).slice(1).join("");
    return { code, isInterrupted, signals };
  }

  it("a container that finishes is not interrupted", async () => {
    const { engine, id } = await run("echo ready; sleep 1");
    expect(await endOf(engine, id)).toEqual({ code: 0, isInterrupted: false, signals: "" });
  });

  it("podman stop interrupts it gently", async () => {
    const { engine, id } = await run(POLITE);
    const [end] = await Promise.all([endOf(engine, id), service.podman("stop", id)]);
    expect(end).toEqual({ code: 0, isInterrupted: true, signals: "TERM" });
  });

  it("podman kill interrupts it without an agent, unless Podman is known to hide that", async () => {
    const isHidden = await hidesKills(service.found);
    const { id } = await run(POLITE);
    await service.podman("kill", "--signal", "TERM", id);
    const end = await endOf(connect(), id);
    expect(end).toEqual({ code: 0, isInterrupted: !isHidden, signals: "TERM" });
    if (events === "file") expect(isHidden).toBe(false);
  });

  it("the stop command of Podman's own unit interrupts it gently", async ({ skip }) => {
    skip(
      /^(4\.|5\.[0-7]\.|5\.8\.[01]\b)/.test(service.found.version),
      "the unit stops all containers since 5.8.2",
    );
    skip(isPrepared(), "the drop-in exempts Mesh's containers from that command");
    const { engine, id } = await run(`trap "exit 0" TERM; echo ready; sleep 600 & wait`);
    const [end] = await Promise.all([endOf(engine, id), service.podman("stop", "--service", id)]);
    expect(end).toMatchObject({ code: 0, isInterrupted: true });
  });

  it("the drop-in's command stops a container that starts at boot, but no Job", async () => {
    const { engine, id } = await run(POLITE);
    const always = ["--detach", "--restart=always", "--stop-timeout=0"];
    const other = await service.podman("run", ...always, IMAGE, "sh", "-c", "sleep 600");
    const [, script = ""] = /sh -c '(.*)'/s.exec(readFileSync(SHIPPED_DROP_IN, "utf8")) ?? [];
    await service.shell(`systemctl() { echo running; }; ${script}`);
    expect(await engine.inspect(other.trim())).toMatchObject({ phase: "exited" });
    expect(await engine.inspect(id)).toMatchObject({ phase: "running" });
    await engine.stop(id, 0);
  });

  it("podman rm --force is no success", async () => {
    const { engine, id } = await run(`trap "exit 0" TERM; echo ready; sleep 600 & wait`);
    const ending = engine.wait(id, forever);
    await Promise.all([ending, service.podman("rm", "--force", id)]);
    expect(await engine.wasInterrupted?.(id)).toBe(true);
  });

  it("a program that exits at once on podman stop is interrupted too", async () => {
    const { engine, id } = await run(`trap "exit 0" TERM; echo ready; sleep 600 & wait`);
    const [end] = await Promise.all([endOf(engine, id), service.podman("stop", id)]);
    expect(end).toMatchObject({ code: 0, isInterrupted: true });
  });

  it("a container that podman restart has started again gets another signal", async () => {
    const { engine, id } = await run(POLITE);
    // As the agent does, this waits from the start. It may see the exit between the two runs.
    const ending = engine.wait(id, forever);
    await service.podman("restart", id);
    await expect.poll(() => engine.outputTail(id, 100), POLL).toMatch(/TERM\s+ready/);
    await Promise.all([ending.then(() => engine.wait(id, forever)), service.podman("stop", id)]);
    const signals = "TERMreadyTERM";
    expect(await endOf(engine, id)).toEqual({ code: 0, isInterrupted: true, signals });
  });

  it("a stop sends the image's own signal", async () => {
    const image = await service.imageWith("STOPSIGNAL SIGUSR1");
    const { engine, id } = await run(POLITE, { image });
    const [end] = await Promise.all([endOf(engine, id), service.podman("stop", id)]);
    expect(end).toEqual({ code: 0, isInterrupted: true, signals: "USR1" });
  });

  it("podman stop while no agent waits is no success, and gentle if Podman records it", async () => {
    const { id } = await run(POLITE);
    await service.podman("stop", "--time", isPrepared() ? "60" : "2", id);
    const gentle = { code: 0, isInterrupted: true, signals: "TERM" };
    const expected = isPrepared() ? gentle : { code: 137, signals: "" };
    expect(await endOf(connect(), id)).toMatchObject(expected);
  });

  it("a service gets its signal from Podman", async () => {
    const { engine, id } = await run(POLITE, { isService: true });
    await service.podman("stop", id);
    expect(await endOf(engine, id)).toMatchObject({ code: 0, signals: "TERM" });
  });

  it.each([true, false])("the agent's stop sends one signal (it waits: %s)", async (isWaiting) => {
    const { engine, id } = await run(POLITE);
    await Promise.all([isWaiting && engine.wait(id, forever), engine.stop(id, 30)]);
    expect(await endOf(engine, id)).toMatchObject({ code: 0, signals: "TERM" });
  });

  it("a container that is being stopped still runs", async () => {
    const { engine, id } = await run("echo ready; sleep 600", { isService: true });
    const stopping = service.podman("stop", "--time", "600", id);
    const status = () => service.podman("inspect", "--format", "{{.State.Status}}", id);
    await expect.poll(status, POLL).toContain("stopping");
    expect(await engine.inspect(id)).toMatchObject({ phase: "running" });
    await Promise.all([service.podman("kill", id), stopping]);
  });

  it("a container that ran when the power failed is interrupted", async () => {
    const { engine, id } = await run(POLITE);
    await service.crash();
    expect(await endOf(engine, id)).toMatchObject({ code: 0, isInterrupted: true });
  });
});
