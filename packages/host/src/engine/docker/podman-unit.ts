import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { createConnection, type Socket } from "node:net";
import type * as Dbus from "@homebridge/dbus-native";
import { type Connection, query } from "./connection.ts";

// Since Podman 5.8, podman-restart.service stops all containers with `stop --service`, which leaves
// no reliable record. A package upgrade can restart that unit. Only systemd knows when it did.

declare module "@homebridge/dbus-native" {
  /** Connects to any bus, despite its name. The library's types omit it. */
  export function sessionBus(options: {
    stream: Socket;
    authMethods: string[];
    direct: boolean;
  }): Dbus.MessageBus;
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
/** The bus is stopped, or systemd is restarting for an upgrade. Both come back. */
const AWAY = /\b(ECONNREFUSED|NameHasNoOwner|ServiceUnknown)\b/;
const BEFORE_5_8 = /^([0-4]|5\.[0-7])\./;

export const UNIT_ACCESS_HELP =
  "run the agent as root or as the user who runs Podman, or install D-Bus; " +
  "if the agent runs in a container, mount /run/systemd into it";

type Machine = Pick<Connection, "clock" | "socketPath">;
type Command = readonly [path: string, words: readonly string[]];

interface Unit {
  readonly stopsAll: boolean;
  /** When its last stop began and ended; 0 for what has not happened. */
  readonly beganAt: number;
  readonly endedAt: number;
}

interface Systemd {
  /** Its own socket, for root and for the user who runs it, and then its bus. */
  readonly sockets: readonly { readonly path: string; readonly direct: boolean }[];
  readonly isRunning: boolean;
}

/**
 * Whether Podman's unit stopped this exited container, or may have. systemd records only the last
 * stop, so a container that exited before it also counts: an earlier stop may have ended it.
 * Rejects if systemd cannot answer now.
 */
export async function wasStoppedByUnit(
  machine: Machine,
  { StartedAt, FinishedAt }: { readonly StartedAt: string; readonly FinishedAt: string },
): Promise<boolean> {
  const systemd = await locateSystemd(machine);
  const unit = await readUnit(machine, systemd);
  if (unit === undefined) {
    // Podman may have been upgraded since the agent's start.
    if (systemd.isRunning && (await mayHaveUnit(machine, systemd))) {
      throw new Error(`systemd does not let the agent ask about Podman: ${UNIT_ACCESS_HELP}`);
    }
    return false;
  }
  const { stopsAll, beganAt, endedAt } = unit;
  if (!stopsAll || beganAt === 0) return false;
  const isUnderWay = endedAt < beganAt;
  // Podman lists the containers after the stop has begun, so it can also stop a newer one.
  return isUnderWay || Date.parse(StartedAt) < beganAt || Date.parse(FinishedAt) <= endedAt;
}

/**
 * Whether the unit could stop containers without the agent ever learning of it. Rejects if systemd
 * or Podman cannot answer now.
 */
export async function isUnitHidden(machine: Machine): Promise<boolean> {
  const systemd = await locateSystemd(machine);
  return (await readUnit(machine, systemd)) === undefined && mayHaveUnit(machine, systemd);
}

async function mayHaveUnit({ socketPath }: Machine, { isRunning }: Systemd): Promise<boolean> {
  type Info = { readonly ServerVersion?: string; readonly CgroupDriver?: string };
  const [info] = await query<Info>({ socketPath, rejectsServerErrors: true }, "/info");
  // An agent in a container does not see systemd's files. Outside Linux, Podman runs in a virtual
  // machine of its own.
  const isOutside = info?.CgroupDriver === "systemd" && process.platform === "linux";
  return (isRunning || isOutside) && !BEFORE_5_8.test(info?.ServerVersion ?? "");
}

/** Returns `undefined` if there is no systemd that this process may ask. */
async function readUnit({ clock }: Machine, systemd: Systemd): Promise<Unit | undefined> {
  const { default: dbus } = await import("@homebridge/dbus-native");
  for (const { path, direct } of systemd.sockets) {
    const stream = createConnection(path);
    const bus = dbus.sessionBus({ stream, authMethods: ["EXTERNAL"], direct });
    const cancel = clock.after(TIMEOUT_MS, () => stream.destroy(new Error("Timeout")));
    let hasAnswered = false;
    try {
      return await requestUnit(bus, () => {
        hasAnswered = true;
      });
    } catch (error) {
      const text = `${(error as Error).name}: ${(error as Error).message}`;
      const mayAnswerLater =
        hasAnswered || BUSY.test(text) || (systemd.isRunning && AWAY.test(text));
      if (mayAnswerLater) throw new Error(`systemd does not answer on ${path} (${text})`);
    } finally {
      cancel();
      stream.destroy();
    }
  }
  return undefined;
}

async function requestUnit(bus: Dbus.MessageBus, onAnswer: () => void): Promise<Unit> {
  const closed = new Promise<never>((_, reject) => {
    // A user's bus closes the connection of any other user.
    bus.connection.on("error", reject).on("end", () => reject(new Error("the bus has closed")));
  });
  const get = async <T>(interfaceName: "Service" | "Unit", name: string): Promise<T> => {
    const message = { ...GET_PROPERTY, body: [`org.freedesktop.systemd1.${interfaceName}`, name] };
    const [, [value]] = await new Promise<[signature: unknown, values: [T]]>((resolve, reject) => {
      bus.invoke(message, (error, variant) => (error ? reject(error) : resolve(variant)));
    });
    onAnswer();
    return value;
  };
  // All at once: systemd's own socket overlooks one short request that arrives with the handshake.
  const answers = Promise.all([
    get<Command[]>("Service", "ExecStop"),
    get<number>("Unit", "ActiveExitTimestamp"),
    get<number>("Unit", "InactiveEnterTimestamp"),
  ]);
  const [commands, beganUs, endedUs] = await Promise.race([answers, closed]);
  const stopsAll = commands.some(([, words]) => words.includes("--service"));
  return { stopsAll, beganAt: beganUs / 1000, endedAt: endedUs / 1000 };
}

/**
 * Looks in the `run` folder that holds Podman's socket, or else in `/run`. A rootless Podman has
 * its socket in a user's runtime folder, as that user's systemd does.
 */
async function locateSystemd({ socketPath }: Machine): Promise<Systemd> {
  const target = await realpath(socketPath).catch(() => socketPath);
  const [, run = "/run", user = ""] = /^(.*\/run)\/(user\/\d+\/)?/.exec(target) ?? [];
  const own = `${run}/${user}systemd/private`;
  const bus = user === "" ? `${run}/dbus/system_bus_socket` : `${run}/${user}bus`;
  return {
    sockets: [
      { path: own, direct: true },
      { path: bus, direct: false },
    ],
    isRunning: existsSync(own) || existsSync(`${run}/${user}systemd/system`),
  };
}
