import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { FROM_SOURCES } from "../../../config/sources.ts";
import { sqliteJournal } from "../../src/journal/sqlite.ts";

/** The log of an agent whose engine has this name, and whose journal has one account. */
async function logOf(Name: string, settings: object) {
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
  mkdirSync(folders.dataDir, { mode: 0o700 });
  const journal = sqliteJournal(join(folders.dataDir, "journal.sqlite"));
  journal.setUid("shop", 200_005);
  journal.close();
  // The log goes to standard output, and the process ends only after its requests.
  const program = `
    const { startAgent } = await import(${JSON.stringify(new URL("../../src/index.ts", import.meta.url))});
    await (await startAgent(${JSON.stringify({ ...config, ...folders, ...settings })})).stop();`;
  const options = [...FROM_SOURCES, "--input-type=module", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, options);
  return stdout.split("\n");
}

it.each([
  ["Podman Engine", ["app"], [/"docker.io\/library\/app".*some stops count as successes/]],
  ["Podman Engine", "all", [/"all".*some stops count as successes/]],
  ["Podman Engine", [], []],
  ["Engine", ["app"], [/has no effect/]],
])(
  "on %s, imagesWithoutInit %j gives the warnings %s",
  async (Name, imagesWithoutInit, expected) => {
    const lines = await logOf(Name, { imagesWithoutInit });
    const warnings = lines.filter((line) => line.includes("imagesWithoutInit"));
    expect(warnings).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
  },
);

it.skipIf(process.getuid?.() !== 0).each([
  [200_005, []],
  [20_000, [{ shop: 200_005 }]],
])("an accountRange from %i warns of the accounts %j", async (first, expected) => {
  const lines = await logOf("Engine", { bound: { accountRange: { first, last: first + 9 } } });
  const warnings = lines.filter((line) => line.includes("accountRange"));
  expect(warnings.map((line) => JSON.parse(line).accounts)).toEqual(expected);
});
