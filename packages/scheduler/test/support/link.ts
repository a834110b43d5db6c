// Shared by the lab, system tests, chaos runs and benchmarks: a package may not import an app.
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface LinkOptions {
  /** The server's host; loopback by default. */
  readonly host?: string | undefined;
  /** Delays everything that the server sends, in order and without backpressure. Default: 0. */
  readonly roundTripMs?: number | undefined;
}

/** A TCP proxy on loopback that adds latency, counts requests, and can be cut and restored. */
export interface Link {
  readonly port: number;
  /** The link's address as an HTTP URL. */
  readonly url: string;
  /** Counts round trips: all that a client sends before its next response is one request. */
  readonly requests: () => number;
  /** Ends every connection and refuses new ones, as a pulled cable would. */
  readonly cut: () => Promise<void>;
  readonly restore: () => Promise<void>;
  /** Ends every connection. Those made within `ms` are accepted, and never get a response. */
  readonly stall: (ms: number) => Promise<void>;
  readonly stop: () => Promise<void>;
}

/** Forwards a port of its own on loopback to `port`. */
export async function startLink(
  port: number,
  { host = "127.0.0.1", roundTripMs = 0 }: LinkOptions = {},
): Promise<Link> {
  const sockets = new Set<Socket>();
  let isStalled = false;
  let requests = 0;
  // Timers of equal duration fire in the order of their creation.
  const delayed = (action: () => void): void => void setTimeout(action, roundTripMs);
  const forward = (client: Socket): void => {
    if (isStalled) {
      sockets.add(client.on("error", () => undefined).resume());
      return;
    }
    const upstream = createConnection({ host, port, noDelay: true });
    for (const socket of [client, upstream]) {
      sockets.add(socket);
      socket.on("error", () => undefined).on("close", () => sockets.delete(socket));
    }
    let awaitsResponse = false;
    const onResponse = (): void => {
      awaitsResponse = false;
    };
    client.on("data", () => {
      if (!awaitsResponse) requests += 1;
      awaitsResponse = true;
    });
    client.on("close", () => upstream.destroy()).pipe(upstream);
    if (roundTripMs === 0) {
      upstream.on("close", () => client.destroy());
      upstream.on("data", onResponse).pipe(client);
      return;
    }
    upstream.on("data", (chunk) =>
      delayed(() => {
        onResponse();
        if (client.writable) client.write(chunk);
      }),
    );
    upstream.on("close", () => delayed(() => client.destroySoon()));
  };
  let server = await listen(0, forward);
  const own = portOf(server);
  const cut = async (): Promise<void> => {
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    for (const socket of sockets) socket.destroy();
    await closed;
  };
  return {
    port: own,
    url: `http://127.0.0.1:${own}`,
    requests: () => requests,
    cut,
    restore: async () => {
      server = await listen(own, forward);
    },
    stall: async (ms) => {
      isStalled = true;
      for (const socket of sockets) socket.destroy();
      await sleep(ms);
      isStalled = false;
    },
    stop: cut,
  };
}

async function listen(port: number, forward: (client: Socket) => void): Promise<Server> {
  const server = createServer({ noDelay: true }, forward);
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, "127.0.0.1", resolve);
  });
  return server;
}

function portOf(server: Server): number {
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("no port of its own");
  return address.port;
}
