import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { reachEngine, rememberEngine } from "../../src/agent/known-engine.ts";

it.each([
  ["docker", "Podman Engine", "podman", "5.8.0"],
  ["podman", "Engine", "docker", "29.1.0"],
] as const)(
  "the kind %s with the socket of %s is %s, also in an outage",
  async (kind, Name, real, Version) => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-known-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const address = { kind, socketPath: join(folder, "socket") };
    const server = createServer((_, response) => {
      response.end(JSON.stringify({ Version, Components: [{ Name }] }));
    });
    await once(server.listen(address.socketPath), "listening");
    const { known } = await reachEngine(address, folder);
    server.close().closeAllConnections();
    expect(known.kind).toBe(real);
    rememberEngine(known, folder);
    expect(await reachEngine(address, folder)).toEqual({ known, problem: expect.any(String) });
    // As an earlier release stored it.
    rememberEngine({ ...known, kind: "docker" }, folder);
    expect((await reachEngine(address, folder)).known.kind).toBe(real);
  },
);
