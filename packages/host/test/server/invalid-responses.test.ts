import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { createClient } from "@mesh/protocol";
import { afterEach, describe, expect, it } from "vitest";
import { limitedFetch } from "../../src/server/limited-fetch.ts";

const servers: Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const clientOf = (baseUrl: string, declarationBytes = 1000) =>
  createClient({ baseUrl, fetch: limitedFetch(declarationBytes) });

const poll = (baseUrl: string) => clientOf(baseUrl).poll({ node: "n1" });

describe("a response that violates the protocol", () => {
  it.each([301, 302, 303, 307, 308])(
    "a redirect (%i) sends the host nowhere (R7)",
    async (status) => {
      const reached: string[] = [];
      const inside = await serve((request, response) => {
        reached.push(`${request.method} ${request.url}`);
        response.end("{}");
      });
      const server = await serve((request, response) => {
        request.resume();
        response.writeHead(status, { location: `${inside}/containers/x/start` }).end();
      });
      await expect(poll(server)).rejects.toMatchObject({ status });
      expect(reached).toEqual([]);
    },
  );

  it("more than the host allows is given up, packed or not", async () => {
    const server = await serve((request, response) => {
      request.resume();
      response.writeHead(200);
      const piece = Buffer.alloc(1024 * 1024, " ");
      const more = (): void => {
        if (!response.destroyed) response.write(piece, () => setImmediate(more));
      };
      more();
    });
    await expect(poll(server)).rejects.toThrow(/exceeds [0-9]+ bytes/);
  });

  it("half of one is an error, and so is none of this protocol", async () => {
    const half = await serve((request, response) => {
      request.resume();
      response.writeHead(200, { "content-length": "100" });
      response.write('{"isWhole"');
      setImmediate(() => response.destroy());
    });
    await expect(poll(half)).rejects.toThrow();
    for (const text of ["", "[]", "null", '{"isWhole":1,"tasks":[]}', '{"isWhole":true}']) {
      const server = await serve((request, response) => {
        request.resume();
        response.end(text);
      });
      await expect(poll(server)).rejects.toThrow();
    }
  });
});
