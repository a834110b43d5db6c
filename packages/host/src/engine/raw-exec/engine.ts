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
import { createCgroup, moveToCgroup, removeCgroup } from "./cgroup.ts";
import { isDrained, startCopier } from "./copier.ts";
import { followOutput, lastOutput, trimOutput, trimOutputUntil } from "./logs.ts";
import { kill, type LiveProcess, membersOf, type ProcessTree, terminate } from "./processes.ts";
import {
  bootId,
  type ContainerFolder,
  chownTree,
  clearRun,
  isSupervised,
  mustBeKilled,
  readProcess,
  readSpec,
  readState,
  readTree,
  recordProcess,
  releaseRun,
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
  /** The members of each run when they were last listed. */
  const seen = new Map<string, readonly LiveProcess[]>();
  /** The runs that are in the grace period of a stop. */
  const stopping = new Set<string>();
  const treeOf = (id: string): ProcessTree | undefined => {
    const pid = children.get(id)?.pid;
    // On a full disk, the supervisor's pid may not have been recorded.
    const child = pid === undefined ? undefined : { leader: { pid, startTime: undefined } };
    return readTree(location(id)) ?? child;
  };
  const members = (id: string): readonly LiveProcess[] => {
    const tree = treeOf(id);
    const found = tree === undefined ? [] : membersOf(tree, seen.get(id));
    if (found.length > 0) seen.set(id, found);
    else seen.delete(id);
    return found;
  };
  const signal = (id: string, send: typeof kill): void => {
    const tree = treeOf(id);
    if (tree !== undefined) send(tree, members(id));
  };
  const inspect = (id: string): ContainerState | undefined => {
    if (children.has(id)) return { phase: "running" };
    const state = readState(location(id), options.clock.now());
    if (state?.phase !== "exited") return state;
    const copier = readProcess(location(id), "copier");
    const isOver = members(id).length === 0 && (copier === undefined || isDrained(copier));
    if (isOver) return state;
    const { startedAt } = state;
    return startedAt === undefined ? { phase: "running" } : { phase: "running", startedAt };
  };
  const isRunning = (id: string): boolean => inspect(id)?.phase === "running";
  /** Waits until no process of the run is left, and kills them when that is due or `isForced`. */
  const ended = async (id: string, within: AbortSignal, isForced = false) => {
    for (let delayMs = FIRST_POLL_MS; ; delayMs = Math.min(delayMs * 2, POLL_MS)) {
      within.throwIfAborted();
      const state = inspect(id) ?? GONE;
      if (state.phase !== "running") {
        releaseRun(location(id));
        return state;
      }
      const child = children.get(id);
      const hasSupervisor = child !== undefined || isSupervised(location(id));
      const isDue = !stopping.has(id) && mustBeKilled(location(id), hasSupervisor);
      if (isForced || isDue) signal(id, kill);
      await pauseUntilExit(options.clock, delayMs, child, within);
      if (child !== children.get(id)) delayMs = FIRST_POLL_MS;
    }
  };
  const forceEnd = async (id: string): Promise<void> => {
    try {
      writeJson(join(location(id).folder, "killed"), { at: options.clock.now() });
    } catch {
      // It may be what has filled the disk. Without the record, its end is unknown.
    }
    await ended(id, new AbortController().signal, true);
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
      signal(id, terminate);
      stopping.add(id);
      const grace = new AbortController();
      const cancel = options.clock.after(graceSeconds * 1000, () => grace.abort());
      await ended(id, grace.signal).catch(() => undefined);
      cancel();
      stopping.delete(id);
      if (isRunning(id)) await forceEnd(id);
    },
    remove: async (id) => {
      if (isRunning(id)) await forceEnd(id);
      releaseRun(location(id));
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
  const owner = process.getuid?.() === 0 ? { uid: spec.uid, gid: spec.gid } : undefined;
  const cgroup = createCgroup();
  const files: number[] = [];
  try {
    files.push(startCopier(location, owner));
    writeJson(join(location.folder, "started"), { at: clock.now(), boot: bootId(), cgroup });
    for (const name of ["pid", "exit"])
      files.push(openSync(join(location.folder, name), "a", 0o600));
    const [output, pid, exit] = files as [number, number, number];
    const child = spawn("/bin/sh", ["-c", supervisorOf(spec), "mesh", cgroup ?? "", ...command], {
      cwd: work,
      env: environment,
      detached: true,
      stdio: ["pipe", output, output, pid, exit],
      ...owner,
    });
    if (child.pid !== undefined) {
      // The shell writes it too, but may be slow to do so on a busy machine.
      recordProcess(pid, child.pid);
      if (cgroup !== undefined) moveToCgroup(cgroup, child.pid);
    }
    child.stdin?.destroy();
    await new Promise<void>((resolve, reject) => {
      child.once("spawn", resolve);
      child.once("error", reject);
    });
    children.set(id, child);
    child.once("exit", () => children.delete(id));
    child.unref();
  } catch (error) {
    if (cgroup !== undefined) removeCgroup(cgroup);
    clearRun(location);
    throw new EngineError("neverStarted", `the process cannot start: ${messageOf(error)}`);
  } finally {
    for (const file of files) closeSync(file);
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

/** The polling interval doubles from the first to the second. */
const FIRST_POLL_MS = 5;
const POLL_MS = 200;

const GONE: ContainerState = {
  phase: "exited",
  exit: { kind: "unknown", message: "the container is gone" },
};

/** A pause that the end of the supervisor cuts short, if this agent has started it. */
async function pauseUntilExit(
  clock: Clock,
  delayMs: number,
  child: ChildProcess | undefined,
  within: AbortSignal,
): Promise<void> {
  const early = new AbortController();
  const wake = (): void => early.abort();
  child?.once("exit", wake);
  within.addEventListener("abort", wake);
  await pause(clock, delayMs, early.signal);
  child?.removeListener("exit", wake);
  within.removeEventListener("abort", wake);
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
