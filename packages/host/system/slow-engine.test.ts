import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "vitest";
import { findEngine } from "../src/engine/docker/detect.ts";

// The timeouts of sockets run in real time.

it.concurrent.for([
  { name: "is found if only its version is slow", slowPaths: /version/, version: "5.4.2" },
  { name: "counts as absent if every response is slow", slowPaths: /./, version: undefined },
])("an engine $name", async ({ slowPaths, version }, { expect, onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-slow-"));
  const socketPath = join(folder, "socket");
  const server = createServer(({ url = "" }, response) => {
    setTimeout(() => response.end('{"Version": "5.4.2"}'), slowPaths.test(url) ? 12_000 : 0);
  });
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  await once(server.listen(socketPath), "listening");
  expect((await findEngine({ socketPaths: [socketPath] }))?.version).toBe(version);
});
