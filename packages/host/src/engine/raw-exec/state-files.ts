import {
  lchownSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { ContainerSpec, ContainerState } from "../engine.ts";

/** The folder of a container: `spec.json`, `started`, `pid`, `exit`, `output`, `work`. */
export interface ContainerFolder {
  readonly folder: string;
}

/** A started shell writes its pid within this time, or it never ran. */
const BEGINS_WITHIN_MS = 2000;
const KILLED_CODE = 128 + 9;

export function readSpec(location: ContainerFolder): ContainerSpec | undefined {
  return readJson(join(location.folder, "spec.json")) as ContainerSpec | undefined;
}

/** The state, from the files and the process table, of a process that this agent did not start. */
export function readState(location: ContainerFolder, now: number): ContainerState | undefined {
  if (readSpec(location) === undefined) return undefined;
  const started = readJson(join(location.folder, "started")) as { at: number } | undefined;
  if (started === undefined) return { phase: "created" };
  const startedAt = started.at;
  const exitFile = join(location.folder, "exit");
  const code = /^([0-9]+)\n/.exec(readText(exitFile) ?? "")?.[1];
  if (code !== undefined) {
    return {
      phase: "exited",
      exit: { kind: "code", exitCode: Number(code), outOfMemory: false },
      startedAt,
      finishedAt: Math.trunc(statSync(exitFile).mtimeMs),
    };
  }
  if (processOf(location) !== undefined) return { phase: "running", startedAt };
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

/** The pid of this container if it is alive. A reused pid does not count. */
export function processOf(location: ContainerFolder): number | undefined {
  const started = readJson(join(location.folder, "started")) as { boot?: string } | undefined;
  const [line] = (readText(join(location.folder, "pid")) ?? "").split("\n");
  const pid = Number(line?.split(" ")[0]);
  if (!Number.isSafeInteger(pid) || pid <= 0 || started?.boot !== bootId()) return undefined;
  const recorded = startTime(line?.slice(String(pid).length + 1));
  const found = startTime(readText(`/proc/${pid}/stat`));
  if (recorded !== undefined) return found === recorded ? pid : undefined;
  return isAlive(pid) ? pid : undefined;
}

/** The line that identifies a process: its pid and, where available, its stat. */
export function processLine(pid: number): string {
  return `${pid} ${readText(`/proc/${pid}/stat`) ?? "\n"}`;
}

/** Forgets the last run, so that the container can be started again. */
export function clearRun(location: ContainerFolder): void {
  for (const name of ["started", "pid", "exit", "killed"]) {
    rmSync(join(location.folder, name), { force: true });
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
  return readText("/proc/sys/kernel/random/boot_id")?.trim() ?? "unknown";
}

/** Field 22 of a process's stat line, counted after the name, which may hold anything. */
function startTime(stat: string | undefined): string | undefined {
  const end = stat?.lastIndexOf(")") ?? -1;
  return end < 0 ? undefined : stat?.slice(end + 2).split(" ")[19];
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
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
