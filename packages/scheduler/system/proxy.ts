import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { serverUrl } from "./postgres-fixture.ts";

/** A proxy for PostgreSQL on loopback whose connections can be closed or silenced. */
export async function startProxy() {
  const url = new URL(serverUrl);
  const target = { port: Number(url.port), host: url.hostname, noDelay: true };
  const sockets = new Set<Socket>();
  /** Neither side of these learns what the other does. */
  const silent = new WeakSet<Socket>();
  let server: Server | undefined;
  let port = 0;
  let answersNew = true;
  let unanswered = 0;
  let lastRequest: string | undefined;
  const mute = (socket: Socket): void => void silent.add(socket.unpipe().resume());
  const accept = (incoming: Socket): void => {
    sockets.add(incoming.on("error", () => undefined));
    if (!answersNew) {
      unanswered += 1;
      mute(incoming);
      return;
    }
    const outgoing = connect(target).on("error", () => undefined);
    sockets.add(outgoing);
    for (const [from, to] of [[incoming, outgoing] as const, [outgoing, incoming] as const]) {
      from.on("close", () => silent.has(from) || to.destroy()).pipe(to);
    }
    incoming.on("data", (chunk) => {
      if (lastRequest === undefined || !chunk.includes(lastRequest)) return;
      lastRequest = undefined;
      for (const socket of [incoming, outgoing]) mute(socket);
    });
  };
  const disconnect = (): void => {
    for (const socket of sockets) socket.destroy();
    sockets.clear();
  };
  const cut = (): void => {
    server?.close();
    disconnect();
  };
  const restore = async (): Promise<void> => {
    answersNew = true;
    if (server?.listening) return;
    server = createServer({ noDelay: true }, accept);
    await new Promise<void>((done) => server?.listen(port, "127.0.0.1", done));
    port = (server.address() as AddressInfo).port;
  };
  await restore();
  onTestFinished(cut);
  url.port = String(port);
  return {
    url: url.href,
    /** Closes the current connections. */
    disconnect,
    /** The same, and refuses new ones. */
    cut,
    /** New connections work again, on the same port. */
    restore,
    /** Current connections get no further response, and no error either. */
    silence: (): void => sockets.forEach(mute),
    /** New connections are accepted, and never get a response. */
    silenceNew(): void {
      answersNew = false;
    },
    /** How many connections that has affected. */
    unanswered: (): number => unanswered,
    /** The next request with this text reaches the server, and then its connection is silent. */
    silenceAfter(text: string): void {
      lastRequest = text;
    },
  };
}
