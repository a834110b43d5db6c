import { existsSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import type * as Dbus from "@homebridge/dbus-native";
import type { Connection } from "./connection.ts";

// Since Podman 5.8, podman-restart.service stops all containers with `stop --service`, which leaves
// no reliable record. A package upgrade can restart that unit. Only systemd knows when it did.

declare module "@homebridge/dbus-native" {
  /** Connects to any bus, despite its name. The library's types omit it. */
  export function sessionBus(options: { stream: Socket; authMethods: string[] }): Dbus.MessageBus;
}

const GET_PROPERTY = {
  destination: "org.freedesktop.systemd1",
  path: "/org/freedesktop/systemd1/unit/podman_2drestart_2eservice",
  interface: "org.freedesktop.DBus.Properties",
  member: "Get",
  signature: "ss",
  // NO_AUTO_START: the bus must not start a program to get the answer.
  flags: 2,
};
const TIMEOUT_MS = 10_000;
const BUSY = /\b(EAGAIN|EMFILE|ENFILE|ENOMEM|LimitsExceeded|NoMemory|NoReply|TimedOut|Timeout)\b/;
/** The bus is stopped, or systemd has left it for an upgrade. Both come back. */
const AWAY = /\b(ECONNREFUSED|NameHasNoOwner|ServiceUnknown)\b/;

type Machine = Pick<Connection, "clock" | "socketPath">;
type Command = readonly [path: string, words: readonly string[]];
type GetProperty = <T>(interfaceName: "Service" | "Unit", name: string) => Promise<T>;

/**
 * Whether Podman's unit stopped this exited container, or may have. systemd records only the last
 * stop, so a container that exited before it also counts: an earlier stop may have ended it.
 * Rejects if systemd cannot answer now.
 */
export async function wasStoppedByUnit(
  machine: Machine,
  { StartedAt, FinishedAt }: { readonly StartedAt: string; readonly FinishedAt: string },
): Promise<boolean> {
  return askSystemd(machine, async (get) => {
    const commands = await get<Command[]>("Service", "ExecStop");
    if (!commands.some(([, words]) => words.includes("--service"))) return false;
    // systemd gives microseconds, and 0 for what has not happened.
    const beganAt = (await get<number>("Unit", "ActiveExitTimestamp")) / 1000;
    const endedAt = (await get<number>("Unit", "InactiveEnterTimestamp")) / 1000;
    if (beganAt === 0) return false;
    const isUnderWay = endedAt < beganAt;
    // Podman lists the containers after the stop has begun, so it can also stop a newer one.
    return isUnderWay || Date.parse(StartedAt) < beganAt || Date.parse(FinishedAt) <= endedAt;
  });
}

/** Returns `false` if there is no systemd that this process may ask. */
async function askSystemd(
  { clock, socketPath }: Machine,
  ask: (get: GetProperty) => Promise<boolean>,
): Promise<boolean> {
  const { default: dbus } = await import("@homebridge/dbus-native");
  const { busPath, hasSystemd } = locateSystemd(socketPath);
  const stream = createConnection(busPath);
  const bus = dbus.sessionBus({ stream, authMethods: ["EXTERNAL"] });
  const cancel = clock.after(TIMEOUT_MS, () => stream.destroy(new Error("Timeout")));
  let hasAnswered = false;
  try {
    return await new Promise<boolean>((resolve, reject) => {
      // A user's bus closes the connection of any other user.
      bus.connection.on("error", reject).on("end", () => reject(new Error("the bus has closed")));
      ask(async <T>(interfaceName: string, name: string) => {
        const value = await getProperty<T>(bus, interfaceName, name);
        hasAnswered = true;
        return value;
      }).then(resolve, reject);
    });
  } catch (error) {
    const text = `${(error as Error).name}: ${(error as Error).message}`;
    if (!hasAnswered && !BUSY.test(text) && !(hasSystemd && AWAY.test(text))) return false;
    throw new Error(`systemd does not answer on ${busPath} (${text})`);
  } finally {
    cancel();
    stream.destroy();
  }
}

async function getProperty<T>(
  bus: Dbus.MessageBus,
  interfaceName: string,
  name: string,
): Promise<T> {
  const message = { ...GET_PROPERTY, body: [`org.freedesktop.systemd1.${interfaceName}`, name] };
  const [, [value]] = await new Promise<[signature: unknown, values: [T]]>((resolve, reject) => {
    bus.invoke(message, (error, variant) => (error ? reject(error) : resolve(variant)));
  });
  return value;
}

/**
 * Looks in the `run` folder that holds Podman's socket, such as `/var/run`, or else in `/run`.
 * A rootless Podman has its socket in a user's runtime folder, beside that user's bus.
 */
function locateSystemd(socketPath: string): { busPath: string; hasSystemd: boolean } {
  const [, run = "/run", user] = /^(.*\/run)\/(user\/\d+\/)?/.exec(socketPath) ?? [];
  return {
    busPath: user === undefined ? `${run}/dbus/system_bus_socket` : `${run}/${user}bus`,
    hasSystemd: existsSync(`${run}/systemd/system`),
  };
}
