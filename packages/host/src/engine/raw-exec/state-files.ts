import {
  lchownSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { readBootId } from "../../runtime/clock.ts";
import type { ContainerSpec, ContainerState } from "../engine.ts";
import { isService } from "../labels.ts";
import { removeCgroup } from "./cgroup.ts";
import {
  findProcess,
  type ProcessId,
  type ProcessTree,
  parseProcessLine,
  processLine,
} from "./processes.ts";

/**
 * Holds `spec.json`, `script`, `started`, `pid`, `copier`, `exit`, `killed`, `dropped`, `work` and
 * output.
 */
export interface ContainerFolder {
  readonly folder: string;
}

/** A started shell writes its pid within this time, or it never ran. */
const BEGINS_WITHIN_MS = 2000;
const KILLED_CODE = 128 + 9;

export function readSpec(location: ContainerFolder): ContainerSpec | undefined {
  return readJson(join(location.folder, "spec.json")) as ContainerSpec | undefined;
}

/** The state of the command itself. Other processes of the run may outlive it. */
export function readState(location: ContainerFolder, now: number): ContainerState | undefined {
  if (readSpec(location) === undefined) return undefined;
  const started = readJson(join(location.folder, "started")) as { at: number } | undefined;
  if (started === undefined) return { phase: "created" };
  const startedAt = started.at;
  // Checked first, because a supervisor writes the code and then ends.
  const hasSupervisor = isSupervised(location);
  const code = readExitCode(location);
  if (code !== undefined) {
    return {
      phase: "exited",
      exit: { kind: "code", exitCode: code, outOfMemory: false },
      startedAt,
      finishedAt: Math.trunc(statSync(join(location.folder, "exit")).mtimeMs),
    };
  }
  if (hasSupervisor) return { phase: "running", startedAt };
  const killed = readJson(join(location.folder, "killed")) as { at: number } | undefined;
  if (killed !== undefined) {
    return {
      phase: "exited",
      exit: { kind: "code", exitCode: KILLED_CODE, outOfMemory: false },
      startedAt,
      finishedAt: killed.at,
    };
  }
  const recorded = readText(join(location.folder, "pid")) ?? "";
  if (recorded === "" && now >= startedAt && now - startedAt < BEGINS_WITHIN_MS) {
    return { phase: "running", startedAt };
  }
  const message = "the process ended while no agent watched it, and left no exit code";
  return { phase: "exited", exit: { kind: "unknown", message }, startedAt };
}

/**
 * The supervisor and cgroup of the last run, if that began since the machine booted. A stopped
 * command gets its exit code when the cgroup is empty. So what remains there after that is a daemon
 * of a command that ended by itself, and is no longer part of the run.
 */
export function readTree(location: ContainerFolder): ProcessTree | undefined {
  const leader = readProcess(location, "pid");
  if (leader === undefined) return undefined;
  const keepsDaemons = readExitCode(location) !== undefined && !runsService(location);
  return { leader, cgroup: keepsDaemons ? undefined : readStarted(location)?.cgroup };
}

/** The supervisor or the copier. Earlier versions of the agent started no copier. */
export function readProcess(
  location: ContainerFolder,
  name: "pid" | "copier",
): ProcessId | undefined {
  if (readStarted(location) === undefined) return undefined;
  return parseProcessLine(readText(join(location.folder, name)) ?? "");
}

export function recordProcess(file: number, pid: number): void {
  try {
    writeSync(file, processLine(pid));
  } catch {
    // The process runs, so a full disk must not make this a failed start.
  }
}

/** Whether the supervisor got a signal to stop before it wrote the exit code. */
export function wasSignalled(location: ContainerFolder): boolean {
  return /^[0-9]+\n1\n/.test(readText(join(location.folder, "exit")) ?? "");
}

export function isSupervised(location: ContainerFolder): boolean {
  const supervisor = readProcess(location, "pid");
  return supervisor !== undefined && findProcess(supervisor) !== undefined;
}

/** Whether what remains of the run is to be killed. Only the work of a success may finish. */
export function mustBeKilled(location: ContainerFolder, hasSupervisor: boolean): boolean {
  if (readText(join(location.folder, "killed")) !== undefined) return true;
  const code = readExitCode(location);
  if (code === undefined) return !hasSupervisor;
  return code !== 0 || runsService(location);
}

function runsService(location: ContainerFolder): boolean {
  return isService(readSpec(location)?.labels ?? {});
}

/** Removes the cgroup of a run that has ended, and forgets its copier, which a daemon may keep. */
export function releaseRun(location: ContainerFolder): void {
  const cgroup = readStarted(location)?.cgroup;
  if (cgroup !== undefined) removeCgroup(cgroup);
  rmSync(join(location.folder, "copier"), { force: true });
}

/** Forgets the last run, so that the container can be started again. */
export function clearRun(location: ContainerFolder): void {
  releaseRun(location);
  for (const name of ["started", "pid", "exit", "killed"]) {
    rmSync(join(location.folder, name), { force: true });
  }
}

/** A daemon's copier can create files until it sees that `spec.json` is gone, hence the retries. */
export function removeFolder(location: ContainerFolder, retries = 3): void {
  try {
    rmSync(location.folder, { recursive: true, force: true });
  } catch (error) {
    if (retries === 0 || (error as NodeJS.ErrnoException).code !== "ENOTEMPTY") throw error;
    removeFolder(location, retries - 1);
  }
}

/** Written whole or not at all. */
export function writeJson(path: string, value: unknown): void {
  writeFileSync(`${path}.new`, JSON.stringify(value), { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
}

/** Gives the folder to the container's account; links are not followed. */
export function chownTree(folder: string, owner: { uid: number; gid: number }): void {
  lchownSync(folder, owner.uid, owner.gid);
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) chownTree(path, owner);
    else lchownSync(path, owner.uid, owner.gid);
  }
}

/** Tells boots of the machine apart: process numbers mean nothing across them. */
export function bootId(): string {
  return readBootId() ?? "unknown";
}

/** The record of the last start, unless it is from an earlier boot. */
function readStarted(location: ContainerFolder): { readonly cgroup?: string } | undefined {
  const started = readJson(join(location.folder, "started")) as
    | { boot?: string; cgroup?: string }
    | undefined;
  return started?.boot === bootId() ? started : undefined;
}

function readExitCode(location: ContainerFolder): number | undefined {
  const code = /^([0-9]+)\n/.exec(readText(join(location.folder, "exit")) ?? "")?.[1];
  return code === undefined ? undefined : Number(code);
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}

/** What is damaged is as good as gone: it concerns one container, and must stop no other. */
function readJson(path: string): unknown {
  try {
    return JSON.parse(readText(path) ?? "");
  } catch {
    return undefined;
  }
}
