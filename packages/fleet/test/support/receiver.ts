import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import { onTestFinished } from "vitest";
import type { Notice } from "../../src/model/notice.ts";

/** What a receiver of notifications got. */
export interface Received extends Notice {
  readonly text: string;
  readonly more: number;
  readonly headers: IncomingHttpHeaders;
}

/** A webhook receiver on loopback, which responds with `status`. */
export interface Inbox {
  readonly url: string;
  readonly got: Received[];
  /** The status of the next responses; with 0 it never responds. */
  status: number;
  /** The request bodies as they were sent. */
  readonly bodies: string[];
  /** Writes the response instead of `status`. */
  respond?: ((response: ServerResponse, received: Received) => void) | undefined;
}

export async function openInbox(): Promise<Inbox> {
  const got: Received[] = [];
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const body = Buffer.concat(chunks).toString();
    const received = { ...JSON.parse(body), headers: request.headers };
    inbox.bodies.push(body);
    got.push(received);
    if (inbox.respond) inbox.respond(response, received);
    else if (inbox.status !== 0) response.writeHead(inbox.status).end("ok");
  });
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const inbox: Inbox = {
    url: `http://127.0.0.1:${port}/hook?key=secret`,
    got,
    bodies: [],
    status: 200,
  };
  return inbox;
}
