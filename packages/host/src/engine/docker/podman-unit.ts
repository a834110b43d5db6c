import { createConnection } from "node:net";
import type * as Dbus from "@homebridge/dbus-native";
import { type Connection, withTimeout } from "./connection.ts";

// Since Podman 5.8, podman-restart.service stops all containers with `stop --service`, which leaves
// no reliable record. A package upgrade can restart that unit. Only systemd knows when it did.

declare module "@homebridge/dbus-native" {
  /** Connects to any bus, despite its name. The library's types omit it. */
  export function sessionBus(options: object): Dbus.MessageBus;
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
/** The errors of a busy machine. Any other shows that there is no systemd to ask. */
const TEMPORARY = /\b(EAGAIN|EMFILE|ENFILE|LimitsExceeded|NoReply)\b/;

interface Period {
  readonly from: number;
  readonly until: number;
}

type Command = readonly [path: string, words: readonly string[]];
type GetProperty = <T>(type: "Service" | "Unit", name: string) => Promise<T>;

/**
 * Whether Podman's unit stopped this exited container, or may have. systemd keeps only the last
 * stop, so that includes an exit before it. Rejects if systemd does not respond.
 */
export async function wasStoppedByUnit(
  connection: Pick<Connection, "clock" | "socketPath">,
  { StartedAt, FinishedAt }: { readonly StartedAt: string; readonly FinishedAt: string },
): Promise<boolean> {
  const stop = await askSystemd(connection, lastStop);
  if (stop === undefined) return false;
  // Podman lists the containers after the stop has begun, so it can also stop a newer one.
  return Date.parse(StartedAt) < stop.from || Date.parse(FinishedAt) <= stop.until;
}

/** When the unit last stopped all containers. A stop that is under way has no end. */
async function lastStop(get: GetProperty): Promise<Period | undefined> {
  const commands = await get<Command[]>("Service", "ExecStop");
  if (!commands.some(([, words]) => words.includes("--service"))) return undefined;
  const from = (await get<number>("Unit", "ActiveExitTimestamp")) / 1000;
  const until = (await get<number>("Unit", "InactiveEnterTimestamp")) / 1000;
  return from === 0 ? undefined : { from, until: until < from ? Infinity : until };
}

/** Returns `undefined` if there is no systemd that this process may ask. */
async function askSystemd<T>(
  connection: Pick<Connection, "clock" | "socketPath">,
  ask: (get: GetProperty) => Promise<T>,
): Promise<T | undefined> {
  const { default: dbus } = await import("@homebridge/dbus-native");
  const stream = createConnection(busPathOf(connection.socketPath));
  const bus = dbus.sessionBus({ stream, authMethods: ["EXTERNAL"] });
  const asking = new Promise<T | undefined>((resolve, reject) => {
    const fail = ({ name, message }: Error): void => {
      const text = `${name}: ${message}`;
      if (TEMPORARY.test(text)) reject(new Error(`systemd is busy (${text})`));
      else resolve(undefined);
    };
    // A user's bus closes the connection of any other user.
    bus.connection.on("error", fail).on("end", () => resolve(undefined));
    ask((type, name) => getProperty(bus, type, name)).then(resolve, fail);
  });
  return withTimeout(connection, asking, TIMEOUT_MS).finally(() => stream.destroy());
}

function getProperty<T>(bus: Dbus.MessageBus, type: string, name: string): Promise<T> {
  const body = [`org.freedesktop.systemd1.${type}`, name];
  return new Promise((resolve, reject) => {
    bus.invoke({ ...GET_PROPERTY, body }, (error, variant: [signature: unknown, values: [T]]) => {
      if (error) reject(error);
      else resolve(variant[1][0]);
    });
  });
}

/** The socket of a rootless Podman is in a user's runtime folder, beside that user's bus. */
function busPathOf(socketPath: string): string {
  const [, run = "/run", user] = /^(.*\/run)\/(user\/\d+\/)?/.exec(socketPath) ?? [];
  return user === undefined ? `${run}/dbus/system_bus_socket` : `${run}/${user}bus`;
}
