import { join } from "node:path";
import { startAgent } from "@mesh/host";
import { expect, it, onTestFinished } from "vitest";
import { startTestServer } from "./support/server.ts";

it("with default settings, mesh run delivers 15 MB of text whole", async () => {
  const server = await startTestServer();
  onTestFinished(server.stop);
  const agent = await startAgent({
    node: "web",
    serverUrl: server.url,
    dataDir: join(server.folder, "agent"),
    hostPrefix: join(server.folder, "root"),
    accounts: "own",
    engine: { kind: "raw-exec" },
    log: "silent",
  });
  onTestFinished(() => agent.stop());
  const { exitCode, out } = await server.mesh(["run", "none", "--", "seq", "1", "2000000"]);
  expect([exitCode, out.split("\n").length]).toEqual([0, 2_000_000]);
}, 60_000);
