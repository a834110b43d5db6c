import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { startAgent } from "../../../src/agent/start-agent.ts";
import { podmanUnit } from "../../../src/engine/docker/podman-unit.ts";
import { type Bus, errorReply, replying, serveBus, unitReplies } from "../../support/dbus.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const at = (second: number): number => second && Date.UTC(2026, 0, 1, 0, 0, second);
const STATE = {
  StartedAt: new Date(at(10)).toISOString(),
  FinishedAt: new Date(at(20)).toISOString(),
};

/** A machine with this bus, and a Podman that reports `info`. */
async function machine(
  bus: Bus,
  {
    podmanPath = "run/podman/podman.sock",
    busPath = "run/dbus/system_bus_socket",
    hasSystemd = true,
    clock = virtualClock(0),
    info = { Version: "5.8.0" } as object,
  } = {},
) {
  const root = mkdtempSync(join(tmpdir(), "mesh-bus-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  if (hasSystemd) mkdirSync(join(root, "run/systemd/system"), { recursive: true });
  await serveBus(join(root, busPath), bus);
  const socketPath = join(root, podmanPath);
  const podman = createServer((_, response) => {
    response.setHeader("connection", "close").end(JSON.stringify(info));
  });
  await serveBus(socketPath, (socket) => podman.emit("connection", socket));
  return { clock, socketPath, root };
}

type Machine = Parameters<typeof podmanUnit>[0];
/** Asks about a container that ran from second 10 to second 20. */
const hasStopped = (given: Machine, Labels = {}) =>
  podmanUnit(given).hasStopped({ State: STATE, Config: { Labels } });
const ask = async (...given: Parameters<typeof machine>) => hasStopped(await machine(...given));

const systemd = (began: number, ended: number, command?: string) =>
  replying(unitReplies(at(began), at(ended), command));
const failing = (name: string) => replying(() => errorReply(name));
/** Shows that the unit stops all containers, and then gives this reply. */
const afterCommand = (reply?: object) =>
  replying((name) => (name === "ExecStop" ? unitReplies(0, 0)(name) : reply));

it.each([
  ["never stopped", false, systemd(0, 0)],
  ["only failed to start", false, systemd(0, 25)],
  ["stopped before the container's start", false, systemd(1, 5)],
  ["stopped as the container started, which outlasted that", false, systemd(9, 15)],
  ["stopped as the container started, which ended meanwhile", true, systemd(9, 21)],
  ["stopped while the container ran", true, systemd(15, 21)],
  ["gave up its stop before the container's exit", true, systemd(15, 18)],
  ["is still in its first stop", true, systemd(9, 0)],
  ["is still in a later stop", true, systemd(9, 5)],
  ["stopped after the exit, which hides an earlier stop", true, systemd(30, 31)],
  ["is older than Podman 5.8", false, systemd(15, 21, "stop --all --filter restart-policy=always")],
  ["does not exist", false, systemd(0, 0, "")],
])("a unit that %s counts as an interruption: %s", async (_, expected, bus) => {
  expect(await ask(bus)).toBe(expected);
});

it.each([
  ["run/podman/podman.sock", "run/systemd/private"],
  ["run/user/1000/podman/podman.sock", "run/user/1000/systemd/private"],
  ["var/run/docker.sock", "var/run/dbus/system_bus_socket"],
  ["run/user/1000/podman/podman.sock", "run/user/1000/bus"],
])("the Podman at /%s has its unit on /%s", async (podmanPath, busPath) => {
  expect(await ask(systemd(15, 21), { podmanPath, busPath })).toBe(true);
});

it.each([
  ["is still active", false, 5, 5],
  ["was stopped and unloaded", true, 5, 0],
  ["was unloaded and started again", true, 5, 18],
  ["was never active", false, 0, 0],
  ["started later", false, 0, 18],
])("a unit without a recorded stop that %s interrupts: %s", async (_, expected, before, after) => {
  const since = (second: number) =>
    machine(replying(unitReplies(0, 0, undefined, { startedAt: at(second) })));
  const labels = await podmanUnit(await since(before)).labels();
  expect(await hasStopped(await since(after), labels)).toBe(expected);
});

it.each(["is busy", "hangs"])("a container gets the last label if systemd %s", async (state) => {
  const clock = virtualClock(0);
  const hang = (socket: Socket) => socket.on("data", () => clock.advance(2_000));
  let bus = replying(unitReplies(0, 0, undefined, { startedAt: at(5) }));
  const unit = podmanUnit(await machine((...given) => bus(...given), { clock }));
  const labels = await unit.labels();
  bus = state === "hangs" ? hang : failing("NoReply");
  expect([Object.values(labels), await unit.labels()]).toEqual([[`${at(5)}`], labels]);
  clock.advance(10_000);
});

it.each([
  ["systemd", true],
  ["cgroupfs", false],
])("a login interrupts a rootless Podman elsewhere, on %s: %s", async (CgroupDriver, expected) => {
  const info = { SecurityOptions: ["name=rootless"], CgroupDriver };
  const busPath = `run/user/${process.getuid?.()}/systemd/private`;
  const bus = replying(unitReplies(0, 0, "", { systemdAt: at(15) }));
  expect(await ask(bus, { info, busPath, clock: virtualClock(at(20)) })).toBe(expected);
});

it.each([
  ["before the container", false, 5, 5],
  ["after the container", true, 15, 15],
  ["before the container and a clock that was set back", false, 15, 5],
  ["before the container and a suspend", false, 5, 15],
])("a systemd that started %s interrupts: %s", async (_, expected, wall, monotonic) => {
  const times = { systemdAt: at(wall), systemdAgeMs: at(20) - at(monotonic) };
  const bus = replying((name) => unitReplies(0, 0, "", times)(name));
  expect(await ask(bus, { clock: virtualClock(at(20)) })).toBe(expected);
});

it("a link to a rootless Podman leads to that user's systemd", async () => {
  const paths = { podmanPath: "run/user/7/podman.sock", busPath: "run/user/7/systemd/private" };
  const { clock, root, socketPath: target } = await machine(systemd(15, 21), paths);
  const socketPath = join(root, "run/docker.sock");
  symlinkSync(target, socketPath);
  expect(await hasStopped({ clock, socketPath })).toBe(true);
});

it("a rootless Podman with its socket elsewhere has its unit in its owner's systemd", async () => {
  const info = { SecurityOptions: ["name=seccomp", "name=rootless"] };
  const busPath = `run/user/${process.getuid?.()}/systemd/private`;
  expect(await ask(systemd(15, 21), { info, busPath, podmanPath: "run/docker.sock" })).toBe(true);
});

it("a refused agent says which sockets it tried, and what to do", async () => {
  const info = { Version: "5.8.0", Components: [{ Name: "Podman Engine" }] };
  const { root, socketPath } = await machine(failing("AccessDenied"), { info });
  const config = { node: "n1", serverUrl: "http://127.0.0.1:7373", dataDir: join(root, "data") };
  const engine = { kind: "docker", socketPath } as const;
  const run = join(realpathSync(root), "run");
  await expect(startAgent({ ...config, engine, log: "silent" })).rejects.toMatchObject({
    code: "engine.systemd",
    message:
      `no access to systemd on ${run}/systemd/private or ${run}/dbus/system_bus_socket, ` +
      "so a Job that podman-restart.service stops would look like a success",
    help:
      "run the agent as root or as the user who runs Podman, or install D-Bus; " +
      `if the agent runs in a container, mount ${run}/systemd into it at the same path`,
  });
});

const REFUSALS = [
  ["denies the request", failing("AccessDenied")],
  ["rejects the user", (socket: Socket) => socket.resume().write("REJECTED\r\n")],
  ["closes the connection", (socket: Socket) => socket.resume().end("OK 1\r\n")],
  ["replies without a value", replying(() => ({}))],
] as const;

it.each(REFUSALS)("the bus is asked if systemd's own socket %s", async (_, own) => {
  const given = await machine(systemd(15, 21));
  await serveBus(join(given.root, "run/systemd/private"), own);
  expect(await hasStopped(given)).toBe(true);
});

it("the bus is asked if systemd's own socket is busy", async () => {
  const given = await machine(systemd(15, 21));
  await serveBus(join(given.root, "run/systemd/private"), failing("NoReply"));
  expect(await hasStopped(given)).toBe(true);
});

const start = (given: Machine) =>
  podmanUnit(given)
    .checkAccess()
    .then(
      () => "starts",
      ({ code }) => code,
    );

describe.each([
  ...REFUSALS.map(([name, bus]) => [`whose bus ${name}`, bus, {}] as const),
  ["without a bus", systemd(15, 21), { busPath: "other" }] as const,
])("on a machine %s", (_, bus, options) => {
  it.each(["5.8.0", "5.10.1", "6.0.0", "10.0.0"])("Podman %s is refused", async (Version) => {
    const given = await machine(bus, { ...options, info: { Version } });
    expect(await start(given)).toBe("engine.systemd");
    await expect(hasStopped(given)).rejects.toThrow("no access to systemd");
  });

  it.each([
    ["on Podman 4", { info: { Version: "4.9.3" } }],
    ["on Podman 5.7", { info: { Version: "5.7.1" } }],
    ["without systemd", { hasSystemd: false }],
  ])("the exit code counts %s", async (_, more) => {
    const given = await machine(bus, { ...options, ...more });
    expect([await start(given), await hasStopped(given)]).toEqual(["starts", false]);
  });
});

it("the exit code counts on a machine with a bus but no systemd", async () => {
  expect(await ask(failing("ServiceUnknown"), { hasSystemd: false })).toBe(false);
});

it.runIf(process.platform === "linux")(
  "an agent that sees no systemd of its Podman is refused",
  async () => {
    const info = { Version: "5.8.0", CgroupDriver: "systemd" };
    const given = await machine(systemd(0, 0), { info, hasSystemd: false, busPath: "other" });
    expect(await start(given)).toBe("engine.systemd");
    await expect(hasStopped(given)).rejects.toThrow("no access to systemd");
  },
);

it.each([
  ["answers", systemd(0, 0)],
  ["is busy", failing("NoReply")],
])("the agent starts if systemd %s", async (_, bus) => {
  expect(await start(await machine(bus))).toBe("starts");
});

it.each([
  ...["LimitsExceeded", "NoMemory", "NoReply", "TimedOut", "NameHasNoOwner", "ServiceUnknown"].map(
    (name) => [name, failing(name)] as const,
  ),
  ["any error after the first answer", afterCommand(errorReply("Failed"))] as const,
  ["a bus that closes after the first answer", afterCommand()] as const,
])("%s rejects, so that the check is retried", async (_, bus) => {
  await expect(ask(bus)).rejects.toThrow("systemd does not answer");
});

it("a bus that does not respond rejects after a timeout", async () => {
  const clock = virtualClock(0);
  const hang = (socket: Socket) => socket.on("data", () => clock.advance(10_000));
  await expect(ask(hang, { clock })).rejects.toThrow("Timeout");
});
