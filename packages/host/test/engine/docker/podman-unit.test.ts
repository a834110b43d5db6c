import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { wasStoppedByUnit } from "../../../src/engine/docker/podman-unit.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const require = createRequire(import.meta.url);
const { marshall, unmarshalMessages } = require("@homebridge/dbus-native/lib/message");

const SYSTEM = { podman: "run/podman/podman.sock", bus: "run/dbus/system_bus_socket" };
const START = Date.UTC(2026, 0);
/** The container runs from second 10 to second 20. */
const STATE = {
  StartedAt: new Date(START + 10_000).toISOString(),
  FinishedAt: new Date(START + 20_000).toISOString(),
};

/** Asks about the container on a machine whose bus treats each connection in this way. */
async function ask(onConnection: (socket: Socket) => void, paths = SYSTEM, clock = virtualClock()) {
  const root = mkdtempSync(join(tmpdir(), "mesh-bus-"));
  const server = createServer((socket) => onConnection(socket.on("error", () => undefined)));
  onTestFinished(async () => {
    // This waits until the agent has closed its connection.
    await once(server.close(), "close");
    rmSync(root, { recursive: true });
  });
  mkdirSync(dirname(join(root, paths.bus)), { recursive: true });
  await once(server.listen(join(root, paths.bus)), "listening");
  return wasStoppedByUnit({ clock, socketPath: join(root, paths.podman) }, STATE);
}

/** A bus that admits the client, and has this reply to the request for a property. */
const bus = (reply: (property: string) => object) => async (socket: Socket) => {
  socket.write("OK 1\r\n");
  for (let text = ""; !text.endsWith("BEGIN\r\n"); ) {
    text += socket.read(1) ?? (await once(socket, "readable").then(() => ""));
  }
  unmarshalMessages(socket, ({ serial, member, body }: Record<string, never>) => {
    const rest = member === "Hello" ? { signature: "s", body: [":1.1"] } : reply(body?.[1] ?? "");
    socket.write(marshall({ type: 2, serial, replySerial: serial, ...rest }));
  });
};

/** The seconds at which the unit last began and ended a stop; 0 is never. */
function systemd(began: number, ended: number, command = "podman stop --service --all") {
  const time = (second: number) => ["t", String(second && (START + second * 1000) * 1000)];
  const commands = command ? [["/usr/bin/podman", command.split(" "), false]] : [];
  const properties: Record<string, unknown> = {
    ExecStop: ["a(sasb)", commands],
    ActiveExitTimestamp: time(began),
    InactiveEnterTimestamp: time(ended),
  };
  return bus((name) => ({ signature: "v", body: [properties[name]] }));
}

const failing = (name: string) =>
  bus(() => ({ type: 3, errorName: `org.freedesktop.DBus.Error.${name}` }));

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
  ["spares our containers", false, systemd(15, 21, "podman stop --all --filter x=y")],
  ["does not exist", false, systemd(0, 0, "")],
])("a unit that %s counts as an interruption: %s", async (_, expected, machine) => {
  expect(await ask(machine)).toBe(expected);
});

it.each([
  ["var/run/docker.sock", "var/run/dbus/system_bus_socket"],
  ["run/user/1000/podman/podman.sock", "run/user/1000/bus"],
])("the Podman at /%s has its unit on /%s", async (podman, bus) => {
  expect(await ask(systemd(15, 21), { podman, bus })).toBe(true);
});

it.each([
  ["has no bus", systemd(15, 21), { ...SYSTEM, bus: "other" }],
  ["has a bus without systemd", failing("ServiceUnknown"), SYSTEM],
  ["denies the request", failing("AccessDenied"), SYSTEM],
  ["rejects the user", (socket: Socket) => void socket.resume().write("REJECTED\r\n"), SYSTEM],
  ["closes the connection", (socket: Socket) => void socket.resume().end("OK 1\r\n"), SYSTEM],
])("the exit code counts on a machine that %s", async (_, machine, paths) => {
  expect(await ask(machine, paths)).toBe(false);
});

it.each(["LimitsExceeded", "NoReply"])("the error %s decides nothing", async (name) => {
  await expect(ask(failing(name))).rejects.toThrow(name);
});

it("a bus that does not respond decides nothing", async () => {
  const clock = virtualClock();
  const hang = (socket: Socket) => void socket.on("data", () => clock.advance(10_000));
  await expect(ask(hang, SYSTEM, clock)).rejects.toMatchObject({ code: "unavailable" });
});
