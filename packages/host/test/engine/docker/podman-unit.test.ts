import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { wasStoppedByUnit } from "../../../src/engine/docker/podman-unit.ts";
import { type Bus, errorReply, replying, serveBus, unitReplies } from "../../support/dbus.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const at = (second: number): number => second && Date.UTC(2026, 0, 1, 0, 0, second);
const STATE = {
  StartedAt: new Date(at(10)).toISOString(),
  FinishedAt: new Date(at(20)).toISOString(),
};

/** Asks about a container that ran from second 10 to second 20, on a machine with this bus. */
async function ask(
  bus: Bus,
  {
    podmanPath = "run/podman/podman.sock",
    busPath = "run/dbus/system_bus_socket",
    hasSystemd = true,
    clock = virtualClock(0),
  } = {},
) {
  const root = mkdtempSync(join(tmpdir(), "mesh-bus-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  if (hasSystemd) mkdirSync(join(root, "run/systemd/system"), { recursive: true });
  await serveBus(join(root, busPath), bus);
  return wasStoppedByUnit({ clock, socketPath: join(root, podmanPath) }, STATE);
}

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
  ["var/run/docker.sock", "var/run/dbus/system_bus_socket"],
  ["run/user/1000/podman/podman.sock", "run/user/1000/bus"],
])("the Podman at /%s has its unit on /%s", async (podmanPath, busPath) => {
  expect(await ask(systemd(15, 21), { podmanPath, busPath })).toBe(true);
});

it.each([
  ["has no bus", systemd(15, 21), { busPath: "other" }],
  ["has a bus but no systemd", failing("ServiceUnknown"), { hasSystemd: false }],
  ["denies the request", failing("AccessDenied"), {}],
  ["rejects the user", (socket: Socket) => socket.resume().write("REJECTED\r\n"), {}],
  ["closes the connection", (socket: Socket) => socket.resume().end("OK 1\r\n"), {}],
  ["replies without a value", replying(() => ({})), {}],
])("the exit code counts on a machine that %s", async (_, bus, options) => {
  expect(await ask(bus, options)).toBe(false);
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
