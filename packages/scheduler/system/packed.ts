import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../..", import.meta.url));
/** `npm run test:newest` names a folder in which the newest releases are locked. */
const pinned = process.env.MESH_TEST_STACKS ?? fileURLToPath(new URL("stacks", import.meta.url));
const PACKAGES = ["cron", "jobs", "concurrency", "scheduler"];

/** A project outside the repository that depends on `@mesh/scheduler` as a user's does. */
export interface Consumer {
  readonly folder: string;
  /** Runs Node.js in the folder and returns its stdout; rejects unless it exits with 0. */
  node(args: readonly string[], env?: NodeJS.ProcessEnv): Promise<string>;
  remove(): void;
}

/**
 * Installs the packages as last built, and the named dependencies at the versions locked in
 * `stacks/`, into a temporary folder. `others` are further workspaces. No install script runs.
 */
export async function installPacked(
  dependencies: readonly string[] = [],
  others: readonly string[] = [],
): Promise<Consumer> {
  const folder = mkdtempSync(join(tmpdir(), "mesh-consumer-"));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  try {
    writeFileSync(join(folder, "package.json"), manifestWith(dependencies));
    cpSync(join(pinned, "package-lock.json"), join(folder, "package-lock.json"));
    // With --prefer-offline, npm cannot find a locked version that is newer than its cache.
    const install = ["install", "--ignore-scripts", "--no-audit", "--no-fund"];
    const tarballs = await pack([...PACKAGES, ...others], join(folder, "packed"));
    // `npm run` exports this setting, and an install refuses it as a variable.
    const env = { ...process.env, npm_config_allow_scripts: undefined };
    // Otherwise npm keeps locked packages that are merely optional peers of ours.
    await exec("npm", [...install, "--legacy-peer-deps", ...tarballs], { cwd: folder, env });
  } catch (error) {
    remove();
    throw error;
  }
  return {
    folder,
    remove,
    async node(args, env) {
      const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 200_000 };
      return (await exec(process.execPath, args, options)).stdout;
    },
  };
}

function manifestWith(names: readonly string[]): string {
  const manifest = JSON.parse(readFileSync(join(pinned, "package.json"), "utf8"));
  const entries = names.map((name) => {
    const version: unknown = manifest.dependencies[name];
    if (version === undefined) throw new Error(`${name} is not pinned: add it in ${pinned}`);
    return [name, version];
  });
  return JSON.stringify({ ...manifest, dependencies: Object.fromEntries(entries) });
}

async function pack(names: readonly string[], destination: string): Promise<readonly string[]> {
  mkdirSync(destination);
  const workspaces = names.map((name) => `--workspace=@mesh/${name}`);
  const args = ["pack", "--ignore-scripts", "--json", "--pack-destination", destination];
  const { stdout } = await exec("npm", [...args, ...workspaces], { cwd: root });
  const packed = JSON.parse(stdout) as readonly { readonly filename: string }[];
  return packed.map(({ filename }) => join(destination, filename));
}
