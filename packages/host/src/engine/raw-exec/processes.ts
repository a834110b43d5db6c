import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { cgroupPids, killCgroup } from "./cgroup.ts";

/** The start time tells a process from a later one with its pid. It needs `/proc`. */
export interface ProcessId {
  readonly pid: number;
  readonly startTime: string | undefined;
}

export interface LiveProcess extends ProcessId {
  readonly group: number;
  /** Without `/proc`, the process group stands in for the session. */
  readonly session: number;
  /** Runnable, or waiting for a disk. */
  readonly isBusy: boolean;
}

/** The leader of a session, and the cgroup that it was started in. */
export interface ProcessTree {
  readonly leader: ProcessId;
  readonly cgroup?: string | undefined;
}

const HAS_PROC = existsSync("/proc/self/stat");

/**
 * The live processes of the tree's session and cgroup. The id of an empty session can be reused,
 * so the session counts only while it contains its leader or one of the members `seen` earlier.
 */
export function membersOf(
  { leader, cgroup }: ProcessTree,
  seen: readonly ProcessId[] = [],
): readonly LiveProcess[] {
  const contained = new Set(cgroup === undefined ? [] : cgroupPids(cgroup));
  const ownsSession = [leader, ...seen].some((id) => findProcess(id)?.session === leader.pid);
  if (!ownsSession) return [...contained].flatMap((pid) => readProcesses(pid));
  return readProcesses().filter(({ pid, session }) => session === leader.pid || contained.has(pid));
}

/** Sends each member one SIGTERM. A signal to a group also reaches a child that was just born. */
export function terminate({ leader }: ProcessTree, members: readonly LiveProcess[]): void {
  const targets = new Set(
    members.map((one) => (one.session === leader.pid ? -one.group : one.pid)),
  );
  // The supervisor must know of the stop before it sees any process end.
  if (targets.delete(-leader.pid)) send(-leader.pid, "SIGTERM");
  for (const target of targets) send(target, "SIGTERM");
}

/**
 * One round of SIGKILL, to repeat until no member is left. The leader is suspended and goes last,
 * because it identifies the session.
 */
export function kill({ leader, cgroup }: ProcessTree, members: readonly LiveProcess[]): void {
  const others = members.filter(({ pid }) => pid !== leader.pid);
  const hasLeader = others.length < members.length;
  if (hasLeader) send(leader.pid, others.length === 0 ? "SIGKILL" : "SIGSTOP");
  for (const { pid } of others) send(pid, "SIGKILL");
  if (cgroup !== undefined) killCgroup(cgroup);
}

/** The process if it is alive. A zombie or a reused pid does not count. */
export function findProcess({ pid, startTime }: ProcessId): LiveProcess | undefined {
  const [found] = readProcesses(pid);
  return startTime === undefined || found?.startTime === startTime ? found : undefined;
}

/** Whether no thread of the process is busy. One that has just ended does not count as asleep. */
export function isAsleep({ pid, isBusy }: LiveProcess): boolean {
  if (isBusy || !HAS_PROC) return !isBusy;
  try {
    // The main thread comes last, because another may have woken it.
    const threads = readdirSync(`/proc/${pid}/task`).map(Number).reverse();
    return threads.every((thread) => readProcesses(thread)[0]?.isBusy === false);
  } catch {
    return false;
  }
}

/** The line that identifies a process: its pid and, where available, its stat. */
export function processLine(pid: number): string {
  return `${pid} ${readStat(pid) ?? "\n"}`;
}

/** Reads the first line that `processLine` or the supervisor wrote. */
export function parseProcessLine(text: string): ProcessId | undefined {
  const [line = ""] = text.split("\n");
  const pid = Number(line.split(" ")[0]);
  if (!Number.isSafeInteger(pid) || pid <= 0) return undefined;
  return { pid, startTime: statFields(line)[START_TIME] };
}

/** Positions in a stat line, counted from the state, which follows the name. */
const THREADS = 17;
const START_TIME = 19;

/** All live processes, or the one with this pid. */
function readProcesses(only?: number): readonly LiveProcess[] {
  if (!HAS_PROC) return readPs(only);
  const pids = only === undefined ? readdirSync("/proc").map(Number) : [only];
  return pids.filter(Number.isInteger).flatMap((pid) => {
    const fields = statFields(readStat(pid) ?? "");
    const [state, , group, session] = fields;
    // A process whose main thread has ended is shown as a zombie while its other threads run.
    if (state === undefined || (/[ZX]/.test(state) && Number(fields[THREADS]) <= 1)) return [];
    const ids = { pid, group: Number(group), session: Number(session) };
    return [{ ...ids, startTime: fields[START_TIME], isBusy: /[RD]/.test(state) }];
  });
}

function readPs(only?: number): readonly LiveProcess[] {
  const which = only === undefined ? ["-A"] : ["-p", String(only)];
  const columns = ["-o", "pid=", "-o", "pgid=", "-o", "state="];
  const { stdout, error } = spawnSync("/bin/ps", [...which, ...columns], { encoding: "utf8" });
  if (error !== undefined) throw error;
  return [...stdout.matchAll(/^ *(\d+) +(\d+) +([^Z\s])/gm)].map(([, pid, group, state = ""]) => ({
    pid: Number(pid),
    group: Number(group),
    session: Number(group),
    startTime: undefined,
    isBusy: /[RDU]/.test(state),
  }));
}

function readStat(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return undefined;
  }
}

/** The fields after the name, which may hold anything. */
function statFields(stat: string): readonly string[] {
  const end = stat.lastIndexOf(")");
  return end < 0 ? [] : stat.slice(end + 2).split(" ");
}

function send(target: number, signal: NodeJS.Signals): void {
  try {
    process.kill(target, signal);
  } catch (error) {
    // It has just ended, or it belongs to another user and is waited for.
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ESRCH" && code !== "EPERM") throw error;
  }
}
