import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";

it.each([
  ["Podman Engine", ["app"], [/"docker.io\/library\/app".*some stops count as successes/]],
  ["Podman Engine", "all", [/"all".*some stops count as successes/]],
  ["Podman Engine", [], []],
  ["Engine", ["app"], [/has no effect/]],
])(
  "on %s, imagesWithoutInit %j gives the warnings %s",
  async (Name, imagesWithoutInit, expected) => {
    const folder = mkdtempSync(join(tmpdir(), "mesh-warning-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const engine = { kind: "docker", socketPath: join(folder, "socket") };
    const about = { Version: "5.8.2", Components: [{ Name }] };
    const server = createServer(({ url = "" }, response) => {
      response.end(JSON.stringify(/\/(version|info)$/.test(url) ? about : []));
    });
    await once(server.listen(engine.socketPath), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const config = { node: "n1", serverUrl: "http://127.0.0.1:0", token: "none", engine };
    const folders = { dataDir: join(folder, "data"), hostPrefix: join(folder, "prefix") };
    // The log goes to standard output, and the process ends only after its requests.
    const program = `
    const { startAgent } = await import(${JSON.stringify(new URL("../../src/index.ts", import.meta.url))});
    await (await startAgent(${JSON.stringify({ ...config, ...folders, imagesWithoutInit })})).stop();`;
    const options = ["--import", "tsx", "--input-type=module", "--eval", program];
    const { stdout } = await promisify(execFile)(process.execPath, options);
    const warnings = stdout.split("\n").filter((line) => line.includes("imagesWithoutInit"));
    expect(warnings).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
  },
);
