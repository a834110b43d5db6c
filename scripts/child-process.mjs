// Runs the tools that the scripts are made of, quietly and with a sign of life.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = join(fileURLToPath(import.meta.url), "../..");

const signals = ["SIGINT", "SIGTERM"];

/**
 * The entry file of an installed tool, to be run with Node.js. On Windows, the files in
 * node_modules/.bin are scripts that only a shell can start.
 * @type {(packageName: string, command?: string) => string}
 */
export function toolEntry(packageName, command = packageName) {
  const folder = join(root, "node_modules", packageName);
  const { bin } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return join(folder, bin[command] ?? bin);
}

/**
 * The executable and arguments that run npm without a shell: the npm that started this script, or
 * else the machine's.
 * @type {(args: readonly string[], host?: Pick<NodeJS.Process, "env" | "execPath" | "platform">)
 *   => [string, string[]]}
 */
export function npmCommand(args, { env, execPath, platform } = process) {
  if (env.npm_execpath?.endsWith("npm-cli.js")) return [execPath, [env.npm_execpath, ...args]];
  if (platform !== "win32") return ["npm", [...args]];
  return [execPath, [join(dirname(execPath), "node_modules/npm/bin/npm-cli.js"), ...args]];
}

/**
 * What `npm run` exports about its own call. A nested install would obey these settings, and
 * refuses `allow_scripts`.
 */
const outerCall =
  /^npm_(lifecycle_|package_|command$|config_(allow_scripts|dry_run|global|loglevel|\w*prefix)$)/i;

/**
 * The environment for a child: it keeps the user's npm settings, such as a registry, tools send
 * no telemetry, and turbo tells results of different Node.js versions apart.
 */
export function childEnvironment(environment) {
  const kept = Object.entries(environment).filter(([name]) => !outerCall.test(name));
  const quiet = { TURBO_TELEMETRY_DISABLED: "1", DO_NOT_TRACK: "1" };
  if (!process.stdout.isTTY) quiet.NO_COLOR = "1";
  return { ...Object.fromEntries(kept), ...quiet, MESH_NODE_VERSION: process.version };
}

/**
 * Runs a command to its end and answers its exit code and all it printed.
 * While it runs, `onAlive` is called with the elapsed seconds: every ten at first, then every
 * thirty. With `output: "inherit"` it prints to this terminal instead.
 * @type {(command: string, args: readonly string[], options?: { cwd?: string, environment?: object,
 *   onAlive?: (seconds: number) => void, output?: "pipe" | "inherit" })
 *   => Promise<{ code: number, isInterrupted: boolean, output: string, seconds: number }>}
 */
export function capture(
  command,
  args,
  { cwd, environment = {}, onAlive, output: to = "pipe" } = {},
) {
  const startedAt = performance.now();
  const seconds = () => (performance.now() - startedAt) / 1000;
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd,
      env: { ...childEnvironment(process.env), ...environment },
      stdio: ["ignore", to, to],
    });
    const output = [];
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text) => output.push(text));
    }
    let ticks = 0;
    const alive = setInterval(() => {
      ticks += 1;
      if (ticks <= 3 || ticks % 3 === 0) onAlive?.(Math.round(seconds()));
    }, 10_000);
    let isInterrupted = false;
    const forward = (signal) => {
      isInterrupted = true;
      child.kill(signal);
    };
    for (const signal of signals) process.on(signal, forward);
    const settled = () => {
      clearInterval(alive);
      for (const signal of signals) process.off(signal, forward);
    };
    child.once("error", (error) => {
      settled();
      reject(error);
    });
    child.once("close", (code) => {
      settled();
      // Turborepo exits with 0 when a signal stops it.
      const failure = isInterrupted || code === null ? 1 : 0;
      resolve({
        code: code || failure,
        isInterrupted,
        output: output.join(""),
        seconds: seconds(),
      });
    });
  });
}

/** What npm and turbo say about themselves when a tool that they ran has failed. */
export function withoutNoise(output) {
  const noise =
    /npm error|^ *• |: > |: *$|^npm |cache (hit|miss)|\(use "npm run|^ ERROR {2}run failed/;
  const lines = output.split("\n").filter((line) => !noise.test(line));
  return lines.join("\n").trimStart();
}
