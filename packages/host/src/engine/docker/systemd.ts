import { existsSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import type * as Dbus from "@homebridge/dbus-native";
import type { Clock } from "../../runtime/clock.ts";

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

type Interface = "Manager" | "Service" | "Unit";
type Command = readonly [path: string, words: readonly string[]];

/** The system's systemd, or a user's. */
export interface Systemd {
  /** Absent for the system's. */
  readonly uid: string | undefined;
  /** Needs no bus, but admits only root and the user whom this systemd serves. */
  readonly privateSocket: string;
  readonly busSocket: string;
  readonly isRunning: boolean;
}

/** Times are 0 for what has not happened since systemd loaded the unit. */
export interface UnitState {
  readonly stopCommands: readonly Command[];
  readonly startedAt: number;
  readonly stopBeganAt: number;
  readonly stopEndedAt: number;
  /** When this systemd started. It has no records from before then. */
  readonly systemdStartedAt: number;
}

/** The systemd of the user with this uid, or else the system's, under a folder such as `/run`. */
export function systemdAt(run: string, uid: string | undefined): Systemd {
  const folder = uid === undefined ? run : `${run}/user/${uid}`;
  const privateSocket = `${folder}/systemd/private`;
  return {
    uid,
    privateSocket,
    busSocket: uid === undefined ? `${run}/dbus/system_bus_socket` : `${folder}/bus`,
    isRunning: existsSync(privateSocket) || existsSync(`${folder}/systemd/system`),
  };
}

/**
 * Reads the state of the unit at this D-Bus path. Returns `undefined` if this process has no access
 * to systemd, and rejects if systemd may answer later.
 */
export async function readUnit(
  { privateSocket, busSocket, isRunning }: Systemd,
  unitPath: string,
  clock: Clock,
): Promise<UnitState | undefined> {
  const { default: dbus } = await import("@homebridge/dbus-native");
  let outage: Error | undefined;
  for (const path of [privateSocket, busSocket]) {
    const stream = createConnection(path);
    const direct = path === privateSocket;
    const bus = dbus.sessionBus({ stream, authMethods: ["EXTERNAL"], direct });
    const cancel = clock.after(TIMEOUT_MS, () => stream.destroy(new Error("Timeout")));
    let hasAnswered = false;
    try {
      return await requestState(bus, unitPath, clock, () => {
        hasAnswered = true;
      });
    } catch (error) {
      const text = `${(error as Error).name}: ${(error as Error).message}`;
      if (hasAnswered || BUSY.test(text) || (isRunning && AWAY.test(text))) {
        outage ??= new Error(`systemd does not answer on ${path} (${text})`);
      }
    } finally {
      cancel();
      stream.destroy();
    }
  }
  if (outage !== undefined) throw outage;
  return undefined;
}

async function requestState(
  bus: Dbus.MessageBus,
  unitPath: string,
  clock: Clock,
  onAnswer: () => void,
): Promise<UnitState> {
  const closed = new Promise<never>((_, reject) => {
    // A user's bus closes the connection of any other user.
    bus.connection.on("error", reject).on("end", () => reject(new Error("the bus has closed")));
  });
  const get = async <T>(interfaceName: Interface, name: string): Promise<T> => {
    const path = interfaceName === "Manager" ? "/org/freedesktop/systemd1" : unitPath;
    const body = [`org.freedesktop.systemd1.${interfaceName}`, name];
    const [, [value]] = await new Promise<[signature: unknown, values: [T]]>((resolve, reject) => {
      bus.invoke({ ...GET_PROPERTY, path, body }, (error, variant) =>
        error ? reject(error) : resolve(variant),
      );
    });
    onAnswer();
    return value;
  };
  const getMs = async (interfaceName: Interface, name: string): Promise<number> =>
    (await get<number>(interfaceName, name)) / 1000;
  // On its private socket, systemd 252 leaves a short request unanswered if it has read all of it
  // together with the handshake. Several requests at once are too long for that read.
  const answers = Promise.all([
    get<Command[]>("Service", "ExecStop"),
    getMs("Unit", "ActiveEnterTimestamp"),
    getMs("Unit", "ActiveExitTimestamp"),
    getMs("Unit", "InactiveEnterTimestamp"),
    getMs("Manager", "UserspaceTimestamp"),
    getMs("Manager", "UserspaceTimestampMonotonic"),
  ]);
  const [stopCommands, startedAt, stopBeganAt, stopEndedAt, wallMs, monotonicMs] =
    await Promise.race([answers, closed]);
  // The wall time is too late if the clock was set back, and the monotonic one after a suspend.
  const ageMs = Number(process.hrtime.bigint()) / 1e6 - monotonicMs;
  const systemdStartedAt = Math.min(wallMs, clock.now() - ageMs);
  return { stopCommands, startedAt, stopBeganAt, stopEndedAt, systemdStartedAt };
}
