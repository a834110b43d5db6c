// Brings a clone into working order: installs what the lock file names, builds what changed.
// Runs before `npm start` and `npm test`; needs nothing but Node.js and npm, and takes about a
// second when there is nothing to do. Arguments name the workspaces to build (default: all);
// `--run` before them builds only what running them takes, and no declarations of types.
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { capture, npmCommand, root, toolEntry, withoutNoise } from "./child-process.mjs";

/** The first line of help for a Node.js that is too old, or `undefined`. */
export function nodeProblem(version, range) {
  const wanted = range
    .replace(/[^\d.]/g, "")
    .split(".")
    .map(Number);
  const found = version.replace(/^v/, "").split(".").map(Number);
  for (const [index, number] of wanted.entries()) {
    if ((found[index] ?? 0) > number) return undefined;
    if ((found[index] ?? 0) < number) return `Mesh needs Node.js ${range}; this is ${version}.`;
  }
  return undefined;
}

/**
 * Why `installed` (npm's own record in node_modules) does not match `locked` (the lock file),
 * or `undefined` when it does. Optional packages for other platforms may be absent.
 */
export function installProblem(locked, installed) {
  if (installed === undefined) return "nothing is installed yet";
  for (const [path, wanted] of Object.entries(locked.packages)) {
    if (path === "") continue;
    const found = installed.packages[path];
    if (found === undefined) {
      if (wanted.optional || wanted.devOptional) continue;
      return `${path} is missing`;
    }
    for (const key of ["version", "integrity", "link"]) {
      if (found[key] !== wanted[key]) return `${path} differs in its ${key}`;
    }
  }
  const extra = Object.keys(installed.packages).find((path) => !(path in locked.packages));
  return extra === undefined ? undefined : `${extra} is no longer wanted`;
}

function readJson(...path) {
  const file = join(root, ...path);
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : undefined;
}

function say(text) {
  process.stdout.write(`${text}\n`);
}

/** Runs a command quietly; its output is shown when it fails. */
async function run(what, command, args) {
  const onAlive = (seconds) => say(`  … still ${what}, ${seconds} s`);
  const { code, output, isInterrupted } = await capture(command, args, { cwd: root, onAlive });
  if (code === 0) return;
  const message = `${withoutNoise(output).trimEnd()}\n\n${what} failed (exit ${code})`;
  throw Object.assign(new Error(message), { isInterrupted });
}

/** A native module is compiled for one Node.js ABI; another needs a new install. */
const abiFile = join(root, "node_modules", ".mesh-abi");

function abiProblem() {
  if (!existsSync(abiFile)) return undefined;
  const installedFor = readFileSync(abiFile, "utf8");
  if (installedFor === process.versions.modules) return undefined;
  return "it was installed for another Node.js version";
}

/** npm's record plus the workspaces that are linked already: a link is all they need. */
function withLinkedWorkspaces(locked, installed) {
  const linked = Object.entries(locked.packages)
    .filter(([path, { link }]) => link && existsSync(join(root, path)))
    .flatMap(([path, { resolved }]) => [path, resolved])
    .map((path) => [path, locked.packages[path]]);
  return installed && { packages: { ...Object.fromEntries(linked), ...installed.packages } };
}

/**
 * The lock file with the URL of each tarball. It has none, so that it works with any registry, but
 * npm then downloads and parses the metadata of every package, which doubles its time.
 */
export function withTarballUrls(locked, registry) {
  const packages = Object.entries(locked.packages).map(([path, entry]) => {
    if (entry.integrity === undefined) return [path, entry];
    const name = entry.name ?? path.split("node_modules/").at(-1);
    const file = `${name.split("/").at(-1)}-${entry.version}.tgz`;
    return [path, { resolved: `${registry.replace(/\/$/, "")}/${name}/-/${file}`, ...entry }];
  });
  return { ...locked, packages: Object.fromEntries(packages) };
}

/** npm prefers this file to the lock file. */
const shrinkwrapFile = join(root, "npm-shrinkwrap.json");

function withShrinkwrap(locked, work) {
  writeFileSync(shrinkwrapFile, JSON.stringify(locked));
  return work().finally(() => rmSync(shrinkwrapFile, { force: true }));
}

async function install() {
  const locked = readJson("package-lock.json");
  const installed = withLinkedWorkspaces(locked, readJson("node_modules", ".package-lock.json"));
  const problem = installProblem(locked, installed) ?? abiProblem();
  if (problem === undefined) return;
  say(`Installing dependencies: ${problem}.`);
  const npm = (...args) => npmCommand([...args, "--loglevel=error"]);
  // The tools are needed even where the user's settings omit them, as NODE_ENV=production does.
  const flags = ["--include=dev", "--include=optional", "--no-audit", "--no-fund"];
  const ci = () => run("installing", ...npm("ci", ...flags));
  const { output } = await capture(...npm("config", "get", "registry"), { cwd: root });
  await withShrinkwrap(withTarballUrls(locked, output.trim()), ci).catch((error) => {
    if (error.isInterrupted) throw error;
    // The registry may have another layout of URLs.
    return ci();
  });
  writeFileSync(abiFile, process.versions.modules);
}

async function build(workspaces) {
  const filters = workspaces.map((name) => `--filter=${name}`);
  const args = [toolEntry("turbo"), "run", "build", "--output-logs=errors-only", ...filters];
  const slow = setTimeout(() => say("Building what has changed."), 1500);
  await run("building", process.execPath, args);
  clearTimeout(slow);
}

async function main() {
  const problem = nodeProblem(process.version, readJson("package.json").engines.node);
  if (problem !== undefined) {
    throw new Error(
      `${problem}\nhelp: install a newer Node.js, for example the one in .node-version`,
    );
  }
  const startedAt = performance.now();
  await install();
  const [first, ...more] = process.argv.slice(2);
  if (first === "--run") process.env.MESH_BUILD = "run";
  await build(first === "--run" ? more : process.argv.slice(2));
  const seconds = (performance.now() - startedAt) / 1000;
  if (seconds > 3) say(`Ready after ${seconds.toFixed(0)} s.`);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  main().catch((error) => {
    console.error(error.message);
    process.exit(1);
  });
}
