import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { followLinks, type ResolvedPath } from "../runtime/paths.ts";

// A call on a hung mount never returns. A synchronous one would freeze the agent, and an
// asynchronous one would keep one of Node's four pool threads, so a child process makes the calls.

/** What a probe has learnt about a folder before it ended or timed out. */
export interface Probed {
  readonly resolved?: ResolvedPath;
  /** The mount points that the fstab file lists, and those that are mounted. */
  readonly mounts?: { readonly listed: readonly string[]; readonly mounted: readonly string[] };
  /** Why the folder cannot be used. */
  readonly problem?: string;
}

/** Never rejects. */
export type FolderProbe = (path: string) => Promise<Probed>;

/** Enough for a disk to spin up, or for an automount. */
const TIMEOUT_MS = 20_000;

/**
 * Prints parts of a `Probed`, one per line. Opening the folder triggers an automount, so the mounts
 * are read after that, and an `autofs` placeholder does not count. Unlike `stat`, `statfs` reaches
 * a network file system's server instead of a cache.
 */
const SCRIPT = String.raw`
const fs = require("node:fs");
const [given, fstab] = process.argv.slice(1);
const print = (part) => fs.writeFileSync(1, JSON.stringify(part) + "\n");
const resolve = (path) => (${followLinks})(path, (one) =>
  fs.lstatSync(one, { throwIfNoEntry: false })?.isSymbolicLink()
    ? fs.readlinkSync(one)
    : undefined);
const rows = (file) => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "")
  .split("\n").map((line) => line.trim().split(/\s+/)).filter(([first]) => /^[^#]/.test(first));
const decode = (field) => field
  .replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(parseInt(code, 8)))
  .replace(/(.)\/+$/, "$1");
try {
  print({ resolved: resolve(given) });
  try {
    fs.opendirSync(given).closeSync();
  } catch (error) {
    // The Job's user may have access that the agent lacks.
    const isFile = error.code === "ENOTDIR" && fs.statSync(given).isFile();
    if (error.code !== "EACCES" && !isFile) print({ problem: error.message });
  }
  print({ resolved: resolve(given) });
  const mounted = rows("/proc/self/mountinfo")
    .filter((row) => row[row.indexOf("-") + 1] !== "autofs").map((row) => decode(row[4]));
  // Only the points on the way are resolved, because any other one may hang.
  const listed = rows(fstab).map((row) => decode(row[1] ?? ""))
    .filter((point) => point.startsWith("/"))
    .map((point) => ((given + "/").startsWith(point + "/") ? resolve(point).path : point));
  if (mounted.length > 0) print({ mounts: { listed, mounted } });
  fs.statfsSync(given);
} catch (error) {
  print({ problem: error.message });
}`;

/** Probes folders with at most one process per path. The signal kills those that remain. */
export function folderProbe(options: {
  readonly signal: AbortSignal;
  readonly timeoutMs?: number | undefined;
  readonly fstab?: string | undefined;
}): FolderProbe {
  const { signal, timeoutMs = TIMEOUT_MS, fstab = "/etc/fstab" } = options;
  const outstanding = new Map<string, Promise<Probed>>();
  const begin = (path: string, resolve: (probed: Probed) => void): void => {
    const env = { ...process.env, NODE_OPTIONS: "" };
    const child = spawn(process.execPath, ["-e", SCRIPT, path, fstab], {
      cwd: "/",
      env,
      stdio: ["ignore", "pipe", "ignore"],
      signal,
      killSignal: "SIGKILL",
    });
    let output = "";
    const end = (problem?: string): void => {
      const lines = output.split("\n").slice(0, -1);
      resolve(Object.assign({}, ...lines.map((line) => JSON.parse(line)), problem && { problem }));
    };
    const timer = setTimeout(() => {
      end(`it did not respond in ${timeoutMs / 1000} s; check its disk or file server`);
      child.kill("SIGKILL");
    }, timeoutMs);
    child.on("error", (error) => end(`its check failed: ${error.message}`));
    // A process that cannot be killed keeps its entry, so later Jobs fail at once.
    child.on("close", (code, killedBy) => {
      clearTimeout(timer);
      outstanding.delete(path);
      end(code === 0 ? undefined : `its check ended with ${killedBy ?? `exit code ${code}`}`);
    });
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
    // Nor may it keep the agent from exiting.
    for (const handle of [child, timer, child.stdout as Socket | null]) handle?.unref();
  };
  return (path) => {
    const probe = outstanding.get(path) ?? new Promise<Probed>((resolve) => begin(path, resolve));
    outstanding.set(path, probe);
    return probe.catch((error: Error) => {
      outstanding.delete(path);
      return { problem: `its check failed: ${error.message}` };
    });
  };
}
