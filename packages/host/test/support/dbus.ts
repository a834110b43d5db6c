import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { onTestFinished } from "vitest";

const require = createRequire(import.meta.url);
const { marshall, unmarshalMessages } = require("@homebridge/dbus-native/lib/message");

/** What a bus does with a new connection. */
export type Bus = (socket: Socket, path: string) => unknown;

/** Serves the bus until the test ends. The test then waits until each connection is closed. */
export async function serveBus(path: string, bus: Bus): Promise<void> {
  const server = createServer((socket) =>
    bus(
      socket.on("error", () => undefined),
      path,
    ),
  );
  mkdirSync(dirname(path), { recursive: true });
  await once(server.listen(path), "listening");
  onTestFinished(async () => void (await once(server.close(), "close")));
}

export const errorReply = (name: string) => ({
  type: 3,
  errorName: `org.freedesktop.DBus.Error.${name}`,
});

/** A bus that admits the client, and replies to each request for a property or else closes. */
export function replying(reply: (property: string) => object | undefined): Bus {
  return async (socket, path) => {
    // systemd's private socket is no bus, and gives out no names.
    const greeting = path.endsWith("/private")
      ? errorReply("UnknownObject")
      : { signature: "s", body: [":1.1"] };
    socket.write("OK 1\r\n");
    for (let text = ""; !text.endsWith("BEGIN\r\n"); ) {
      text += socket.read(1) ?? (await once(socket, "readable").then(() => ""));
    }
    unmarshalMessages(socket, ({ serial, member, body }: Record<string, never>) => {
      const rest = member === "Hello" ? greeting : reply(body?.[1] ?? "");
      if (rest === undefined) socket.end();
      else if (socket.writable)
        socket.write(marshall({ type: 2, serial, replySerial: serial, ...rest }));
    });
  };
}

/** systemd's replies about a unit that last began and ended a stop at these times; 0 is never. */
export function unitReplies(
  beganAt: number,
  endedAt: number,
  command = "stop --service --all",
  { startedAt = 0, systemdAt = 0, systemdAgeMs = 0 } = {},
) {
  const monotonicUs = process.hrtime.bigint() / 1000n - BigInt(systemdAgeMs * 1000);
  const commands = command ? [["/usr/bin/podman", `podman ${command}`.split(" "), false]] : [];
  const properties: Record<string, unknown> = {
    ExecStop: ["a(sasb)", commands],
    UserspaceTimestamp: ["t", String(systemdAt * 1000)],
    UserspaceTimestampMonotonic: ["t", String(monotonicUs)],
    ActiveEnterTimestamp: ["t", String(startedAt * 1000)],
    ActiveExitTimestamp: ["t", String(beganAt * 1000)],
    InactiveEnterTimestamp: ["t", String(endedAt * 1000)],
  };
  return (name: string) => ({ signature: "v", body: [properties[name]] });
}
