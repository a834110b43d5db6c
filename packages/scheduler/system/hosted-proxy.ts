import { once } from "node:events";
import { type AddressInfo, connect, createServer, Socket } from "node:net";
import type pg from "pg";
import { onTestFinished } from "vitest";
import { serverUrl } from "./postgres-fixture.ts";

/** The fields of an ErrorResponse. The severity is in the server's language. */
export type WireError = readonly [severity: string, sqlState: string, message: string];

/** What happens to one request. Without `error`, the connection is reset. */
export interface Fault {
  readonly error?: WireError;
  /** The server runs the request first, and its response is dropped. */
  readonly hasRun?: boolean;
  /** The connection stays open after the error. */
  readonly staysOpen?: boolean;
}

/** How a connection attempt fails: with an error of the server, or with a code of the resolver. */
export type Refusal = WireError | "EAI_AGAIN" | "EAI_FAIL" | "ENOTFOUND";

export type HostedProxy = Awaited<ReturnType<typeof startHostedProxy>>;

/** A proxy on loopback that reads PostgreSQL's protocol, and fails as a provider's pooler does. */
export async function startHostedProxy() {
  const url = new URL(serverUrl);
  const target = { port: Number(url.port), host: url.hostname, noDelay: true };
  const clients = new Set<Socket>();
  let faultOf: (text: string) => Fault | undefined = () => undefined;
  let refusals: { readonly how?: Refusal; left: number } = { left: 0 };
  const takeRefusal = (isOfResolver: boolean): Refusal | undefined => {
    if (refusals.left === 0 || isOfResolver !== (typeof refusals.how === "string")) return;
    refusals.left -= 1;
    return refusals.how;
  };
  const server = createServer({ noDelay: true }, (client) => {
    clients.add(client.on("error", ignore).on("close", () => clients.delete(client)));
    const refusal = takeRefusal(false) as WireError | undefined;
    if (refusal) client.once("data", () => client.end(errorResponse(refusal)));
    else relay(client, connect(target), (text) => faultOf(text));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const reset = (): void => {
    for (const client of clients) client.destroy();
  };
  onTestFinished(() => {
    server.close();
    reset();
  });
  url.port = String((server.address() as AddressInfo).port);
  /** A socket for `pg` with a resolver of its own, which knows only this proxy. */
  const stream = (): Socket => {
    const socket = new Socket();
    const dial = socket.connect.bind(socket);
    const connectOrFail = (port: number): Socket => {
      const code = takeRefusal(true);
      if (typeof code !== "string") return dial(port, "127.0.0.1");
      const error = Object.assign(new Error(`getaddrinfo ${code}`), { code });
      return dial({ port, host: "proxy.invalid", lookup: (_, __, done) => done(error, []) });
    };
    return Object.assign(socket, { connect: connectOrFail });
  };
  return {
    config: { connectionString: url.href, stream } satisfies pg.PoolConfig,
    /** `decide` gets the main statement of each later request. */
    intercept(decide: typeof faultOf): void {
      faultOf = decide;
    },
    /** Closes all connections, and makes the next `count` attempts fail. */
    refuse(how: Refusal, count = Infinity): void {
      refusals = { how, left: count };
      reset();
    },
    isRefusing: (): boolean => refusals.left > 0,
  };
}

const ignore = (): void => undefined;
/** The statements that the store sends around its own. */
const FRAME = /^(begin|commit|select where concat)/;
const READY = Buffer.from("Z\0\0\0\x05I");

/** Forwards whole requests, each of which ends with a Query or a Sync message. */
function relay(client: Socket, server: Socket, faultOf: (text: string) => Fault | undefined): void {
  const prepared = new Map<string, string>();
  let request: Buffer[] = [];
  const texts: string[] = [];
  let delayed: Fault | undefined;
  const fail = ({ error, staysOpen }: Fault): void => {
    if (error === undefined) client.resetAndDestroy();
    else if (staysOpen) client.write(Buffer.concat([errorResponse(error), READY]));
    else client.end(errorResponse(error));
    if (!staysOpen) server.destroy();
  };
  client.on("close", () => server.destroy());
  server.on("error", ignore).on("close", () => client.end());
  onMessages(server, (type, message) => {
    if (delayed === undefined) client.write(message);
    else if (type === "Z") fail(delayed);
  });
  client.once("data", (startup) => {
    server.write(startup);
    onMessages(client, (type, message) => {
      const [first = "", second = ""] = message.toString("utf8", 5).split("\0");
      if (type === "P") prepared.set(first, second);
      if (type === "B") texts.push(prepared.get(second) ?? "");
      if (type === "Q") texts.push(first);
      request.push(message);
      if (type !== "Q" && type !== "S") return;
      const text = texts.find((one) => !FRAME.test(one)) ?? texts.at(-1) ?? "";
      texts.length = 0;
      const fault = faultOf(text);
      if (fault?.hasRun) delayed = fault;
      if (fault === undefined || fault.hasRun) server.write(Buffer.concat(request));
      else if (!client.destroyed) fail(fault);
      request = [];
    });
  });
}

function onMessages(socket: Socket, listener: (type: string, message: Buffer) => void): void {
  let unread = Buffer.alloc(0);
  socket.on("data", (chunk: Buffer) => {
    unread = Buffer.concat([unread, chunk]);
    while (unread.length >= 5 && unread.length > unread.readInt32BE(1)) {
      const message = unread.subarray(0, unread.readInt32BE(1) + 1);
      unread = unread.subarray(message.length);
      listener(message.toString("latin1", 0, 1), message);
    }
  });
}

function errorResponse([severity, sqlState, message]: WireError): Buffer {
  const response = Buffer.from(`E....S${severity}\0C${sqlState}\0M${message}\0\0`);
  response.writeInt32BE(response.length - 1, 1);
  return response;
}
