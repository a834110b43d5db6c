import { type ChildProcess, spawn } from "node:child_process";
import {
  accessSync,
  closeSync,
  constants,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeSync,
} from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { type Clock, pause } from "../../runtime/clock.ts";
import {
  type ContainerSpec,
  type ContainerState,
  type Engine,
  type Labels,
  type OwnedContainer,
  SECRETS_VARIABLE,
} from "../engine.ts";
import { EngineError, messageOf } from "../errors.ts";
import { lastCharacters } from "../output.ts";
import { followOutput, lastOutput, trimOutput, trimOutputUntil } from "./logs.ts";
import {
  bootId,
  type ContainerFolder,
  chownTree,
  clearRun,
  processLine,
  processOf,
  readSpec,
  readState,
  writeJson,
} from "./state-files.ts";
import { supervisorOf } from "./supervisor.ts";

/**
 * Starts plain processes of the host in place of containers, for trying the system without a
 * container engine. It lies outside the bound: nothing is isolated, nothing is limited, the image
 * is not used. A "container" is a folder; its exit code is written by the shell that runs the
 * command, so neither an agent that dies nor one that comes back loses it.
 */
export function rawExecEngine(options: { directory: string; clock: Clock }): Engine {
  const children = new Map<string, ChildProcess>();
  const followed = new Set<string>();
  const location = (id: string): ContainerFolder => ({ folder: join(options.directory, id) });
  const inspect = (id: string): ContainerState | undefined => {
    if (children.has(id)) return { phase: "running" };
    return readState(location(id), options.clock.now());
  };
  const isRunning = (id: string): boolean => inspect(id)?.phase === "running";
  const signal = (id: string, name: "SIGTERM" | "SIGKILL"): void => {
    const pid = children.get(id)?.pid ?? processOf(location(id));
    if (pid !== undefined) signalGroup(pid, name);
  };
  const ended = (id: string, within: AbortSignal) =>
    waitForEnd(options.clock, id, inspect, children, within);
  const kill = async (id: string): Promise<void> => {
    try {
      writeJson(join(location(id).folder, "killed"), { at: options.clock.now() });
    } catch {
      // It may be what has filled the disk. Without the record, its end is unknown.
    }
    signal(id, "SIGKILL");
    await ended(id, new AbortController().signal);
  };
  mkdirSync(options.directory, { recursive: true, mode: 0o711 });
  return {
    kind: "raw-exec",
    version: process.version,
    isolates: false,
    hasImage: () => Promise.resolve(false),
    ensureImage: () => Promise.resolve(),
    create: async (spec) => createFolder(options.directory, spec),
    start: async (id) => {
      if (isRunning(id)) return;
      trimOutput(location(id));
      await startProcess(location(id), id, children, options.clock);
    },
    wait: (id, within) => {
      const output = { ...location(id), clock: options.clock, isFollowed: () => followed.has(id) };
      return trimOutputUntil(output, ended(id, within));
    },
    inspect: async (id) => inspect(id),
    stop: async (id, graceSeconds) => {
      if (!isRunning(id)) return;
      signal(id, "SIGTERM");
      const grace = new AbortController();
      const cancel = options.clock.after(graceSeconds * 1000, () => grace.abort());
      await ended(id, grace.signal).catch(() => undefined);
      cancel();
      if (isRunning(id)) await kill(id);
    },
    remove: async (id) => {
      if (isRunning(id)) await kill(id);
      rmSync(location(id).folder, { recursive: true, force: true });
    },
    list: async (labels) => listFolders(options.directory, labels),
    follow: (id, take, from) => {
      const output = { ...location(id), clock: options.clock, isRunning: () => isRunning(id) };
      followed.add(id);
      return followOutput(output, take, from).finally(() => followed.delete(id));
    },
    outputTail: async (id, limit) => lastCharacters(lastOutput(location(id), limit * 4), limit),
  };
}

function createFolder(directory: string, spec: ContainerSpec): string {
  const folder = join(directory, spec.name);
  const found = readSpec({ folder });
  if (found === undefined) {
    mkdirSync(folder, { recursive: true, mode: 0o711 });
    writeJson(join(folder, "spec.json"), spec);
  } else if (!hasLabels(found.labels, spec.labels)) {
    throw new EngineError("neverStarted", `the name ${spec.name} belongs to another container`);
  }
  return spec.name;
}

async function startProcess(
  location: ContainerFolder,
  id: string,
  children: Map<string, ChildProcess>,
  clock: Clock,
): Promise<void> {
  const spec = readSpec(location);
  if (spec === undefined) throw new EngineError("neverStarted", `there is no container ${id}`);
  const work = join(location.folder, "work");
  prepareWorkFolder(work, spec);
  const secrets = spec.environment[SECRETS_VARIABLE];
  const environment = {
    PATH: process.env.PATH ?? "/usr/bin:/bin",
    HOME: work,
    MESH_ROOT: work,
    ...spec.environment,
    // Where the link to them is: nothing can be mounted at the path itself.
    ...(secrets === undefined ? {} : { [SECRETS_VARIABLE]: join(work, secrets) }),
  };
  const words = [...(spec.entrypoint ?? []), ...(spec.command ?? [])];
  const command = findCommand(words, { path: environment.PATH, work });
  clearRun(location);
  writeJson(join(location.folder, "started"), { at: clock.now(), boot: bootId() });
  const files = ["output", "pid", "exit"].map((name) =>
    openSync(join(location.folder, name), "a", 0o600),
  );
  const [output, pid, exit] = files as [number, number, number];
  const identity = process.getuid?.() === 0 ? { uid: spec.uid, gid: spec.gid } : {};
  try {
    const child = spawn("/bin/sh", ["-c", supervisorOf(spec), "mesh", ...command], {
      cwd: work,
      env: environment,
      detached: true,
      stdio: ["ignore", output, output, pid, exit],
      ...identity,
    });
    if (child.pid !== undefined) recordPid(pid, child.pid);
    await new Promise<void>((resolve, reject) => {
      child.once("spawn", resolve);
      child.once("error", reject);
    });
    children.set(id, child);
    child.once("exit", () => children.delete(id));
    child.unref();
  } catch (error) {
    clearRun(location);
    throw new EngineError("neverStarted", `the process cannot start: ${messageOf(error)}`);
  } finally {
    for (const file of files) closeSync(file);
  }
}

/** The shell writes it too, but may be slow to do so on a busy machine. */
function recordPid(file: number, pid: number): void {
  try {
    writeSync(file, processLine(pid));
  } catch {
    // The process runs, so a full disk must not make this a failed start.
  }
}

/** Nothing is mounted: `/config` is the link `./config` in the folder that the command runs in. */
function prepareWorkFolder(work: string, spec: ContainerSpec): void {
  // What the last run left there may be links that lead anywhere.
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work, { recursive: true, mode: 0o700 });
  for (const mount of spec.mounts) {
    const around = spec.mounts.find(({ target }) => mount.target.startsWith(`${target}/`));
    if (around !== undefined) {
      // It would be made through a link, into a folder that the module's own code can write.
      throw new EngineError("neverStarted", `${mount.target} lies within ${around.target}`);
    }
    const link = join(work, mount.target);
    mkdirSync(dirname(link), { recursive: true, mode: 0o755 });
    rmSync(link, { force: true });
    symlinkSync(mount.source, link);
  }
  if (process.getuid?.() === 0) chownTree(work, spec);
}

function waitForEnd(
  clock: Clock,
  id: string,
  inspect: (id: string) => ContainerState | undefined,
  children: Map<string, ChildProcess>,
  within: AbortSignal,
): Promise<ContainerState> {
  const poll = async (): Promise<ContainerState> => {
    for (;;) {
      within.throwIfAborted();
      const state = inspect(id);
      if (state === undefined) return GONE;
      if (state.phase !== "running") return state;
      const child = children.get(id);
      if (child === undefined) await pause(clock, POLL_MS, within);
      else await exitOf(child, within);
    }
  };
  return poll();
}

/** The polling interval for a process that an earlier agent started. */
const POLL_MS = 200;

const GONE: ContainerState = {
  phase: "exited",
  exit: { kind: "unknown", message: "the container is gone" },
};

function exitOf(child: ChildProcess, within: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      child.removeListener("exit", done);
      within.removeEventListener("abort", done);
      child.unref();
      resolve();
    };
    // While somebody waits for the end, the wait keeps the agent's process alive.
    child.ref();
    child.once("exit", done);
    within.addEventListener("abort", done);
  });
}

function signalGroup(pid: number, name: "SIGTERM" | "SIGKILL"): void {
  try {
    process.kill(-pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function listFolders(directory: string, labels: Labels): readonly OwnedContainer[] {
  return readdirSync(directory).flatMap((id) => {
    const spec = readSpec({ folder: join(directory, id) });
    return spec !== undefined && hasLabels(spec.labels, labels)
      ? [{ id, labels: spec.labels }]
      : [];
  });
}

function hasLabels(found: Labels, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => found[key] === value);
}

/**
 * The command with its program's full path, or a `neverStarted` that says why there is none:
 * a plain process has no image to take a default command from.
 */
function findCommand(
  command: readonly string[] | undefined,
  where: { readonly path: string; readonly work: string },
): readonly string[] {
  const [program, ...rest] = command ?? [];
  if (program === undefined || program === "") {
    throw new EngineError(
      "neverStarted",
      "no command is given, and raw-exec has no image to provide a default",
    );
  }
  for (const candidate of candidates(program, where)) {
    if (isProgram(candidate)) return [candidate, ...rest];
  }
  throw new EngineError("neverStarted", `the command ${program} is not found or not executable`);
}

function candidates(
  program: string,
  where: { readonly path: string; readonly work: string },
): readonly string[] {
  if (isAbsolute(program)) return [program];
  if (program.includes("/")) return [join(where.work, program)];
  return where.path
    .split(":")
    .filter((folder) => folder !== "")
    .map((folder) => join(folder, program));
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
