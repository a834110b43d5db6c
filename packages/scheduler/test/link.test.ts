import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { startLink } from "./support/link.ts";
import { startLinkProcess } from "./support/link-process.ts";

async function serve(onConnection: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => onConnection(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

it("a link delays a response, and delivers it before the connection closes", async () => {
  const link = await startLink(await serve((socket) => socket.end("bye")), { roundTripMs: 50 });
  onTestFinished(link.stop);
  const startedAt = performance.now();
  expect(await text(connect(link.port, "127.0.0.1"))).toBe("bye");
  expect(performance.now() - startedAt).toBeGreaterThan(45);
});

it("a link counts a request once, however many packets it takes", async () => {
  const port = await serve((socket) =>
    socket.on("data", (chunk) => chunk.includes("\n") && socket.write("ok")),
  );
  const link = await startLinkProcess(`redis://127.0.0.1:${port}`, 1);
  onTestFinished(link.stop);
  const client = connect(Number(new URL(link.url).port), "127.0.0.1");
  for (const length of [1, 1_000_000, 1]) {
    client.write(`${"x".repeat(length)}\n`);
    await once(client, "data");
  }
  client.destroy();
  expect(await link.requests()).toBe(3);
});
