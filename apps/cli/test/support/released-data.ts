import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";

const FIXTURES = new URL("../../../../packages/fleet/test/fixtures/", import.meta.url);

/** The content of a file that a release wrote. */
export const fixture = (release: string, name: string): Buffer =>
  gunzipSync(readFileSync(new URL(`${release}/${name}.gz`, FIXTURES)));

/** The names of the files that the release's agent had in its data folder. */
export const agentFilesOf = (release: string): string[] =>
  ["journal.sqlite", "step-secrets.json"].filter((name) =>
    existsSync(new URL(`${release}/${name}.gz`, FIXTURES)),
  );

/** Fills a server's data folder as the release left it, and returns its path. */
export function unpackServer(release: string, dataDir: string): string {
  mkdirSync(dataDir, { recursive: true });
  const database = release === "938587e" ? "server.db" : "mesh.db";
  for (const name of [database, `${database}-wal`]) {
    writeFileSync(join(dataDir, name), fixture(release, name));
  }
  return dataDir;
}
