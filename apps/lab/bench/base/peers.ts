// Peers are installed on demand, so that they are not dependencies of the repository.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

export const VERSIONS = {
  "@dbos-inc/dbos-sdk": "5.3.0",
  bullmq: "6.9.14",
  "graphile-worker": "0.18.1",
  ioredis: "6.2.0",
  pg: "8.23.1",
  "pg-boss": "12.45.0",
  // This version of the driver contains its binaries, so it needs no install script.
  "better-sqlite3": "13.2.0",
  plainjob: "0.0.14",
} as const;

export type Package = keyof typeof VERSIONS;

export function peerLoader(folder: string): NodeJS.Require {
  return createRequire(join(folder, "package.json"));
}

/** Installs the packages that `folder` does not have at exactly their versions. */
export function install(folder: string, packages: readonly Package[]): void {
  const missing = [...new Set(packages)]
    .filter((name) => installedVersion(folder, name) !== VERSIONS[name])
    .map((name) => `${name}@${VERSIONS[name]}`);
  if (missing.length === 0) return;
  mkdirSync(folder, { recursive: true });
  const flags = ["--save-exact", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  execFileSync("npm", ["install", "--prefix", folder, ...flags, ...missing], { cwd: folder });
}

function installedVersion(folder: string, name: string): string | undefined {
  const manifest = join(folder, "node_modules", name, "package.json");
  return existsSync(manifest) ? JSON.parse(readFileSync(manifest, "utf8")).version : undefined;
}
