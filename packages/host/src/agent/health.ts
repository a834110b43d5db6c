import { setMaxListeners } from "node:events";
import { statfsSync } from "node:fs";
import type { Engine, LimitKind } from "../engine/engine.ts";
import { EngineError, messageOf } from "../engine/errors.ts";
import type { Journal } from "../journal/journal.ts";
import { backoffMs, type Clock, orAborted, pause } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";
import type { NodeHealth } from "../tasks/runner.ts";

// Whether this node can run work: its engine responds and starts containers, and its disks have
// room. Only the agent's own probes decide that, never the message of a Job's failed start.
// A broken node must get no work, because it fails Jobs faster than a healthy one runs them. Its
// heartbeats report the problem: withholding them would fail its running tasks, and hide the cause.

export interface Health extends NodeHealth {
  /** Why the node cannot run work now. */
  problem(): string | undefined;
  /** Whether a disk is full, or would be after this many more bytes. */
  isDiskFull(addedBytes?: number): boolean;
  /** The limits that the engine cannot enforce. Work that needs none of them still runs. */
  unenforced(): readonly LimitKind[];
  /** Checks every few seconds until the agent stops. */
  watch(): Promise<void>;
}

/** Returns why a disk counts as full. One that was full needs twice the room to recover. */
export type DiskCheck = (wasFull: boolean, addedBytes?: number) => string | undefined;

interface HealthContext {
  readonly engine: Engine;
  readonly engineProblem?: string | undefined;
  readonly unenforced?: readonly LimitKind[] | undefined;
  readonly settings: HostSettings;
  readonly journal: Journal;
  readonly checkDisks: DiskCheck;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly onChange: () => void;
}

const CHECK_MS = 3_000;
/** An engine that is only busy still lists containers within this time. */
const RESPONSE_MS = 10_000;
/** The same for starting a container, and removing it. */
const START_MS = 60_000;
/** Longest pause between two probes of an engine that starts nothing. */
const START_RETRY_MS = 30_000;
/** An engine can gain or lose a controller in a restart that no check has seen. */
const LIMITS_MS = 60_000;
/** No container has it. An engine that is deadlocked can still answer a ping, but not a list. */
const PROBE_LABEL = { "mesh.probe": "health" };

export function createHealth(context: HealthContext): Health {
  const { journal, checkDisks, clock, log, signal } = context;
  const problems: Partial<Record<"engine" | "start" | "bound" | "disk", string | undefined>> = {};
  let healthy = newController();
  let probing: Promise<void> | undefined;
  const problem = (): string | undefined =>
    [problems.engine ?? problems.start, problems.bound, problems.disk].filter(Boolean).join("; ") ||
    undefined;
  const record = (kind: keyof typeof problems, found: string | undefined): void => {
    if (found === problems[kind] || signal.aborted) return;
    problems[kind] = found;
    const reason = problem();
    if (reason === undefined) {
      healthy = newController();
      log.info({}, "the node is healthy again");
    } else {
      healthy.abort(new EngineError("unavailable", reason));
      log.error({ reason }, "the node is unhealthy, and accepts no tasks");
    }
    context.onChange();
  };
  const checkDisk = (): void => record("disk", checkDisks(problems.disk !== undefined));
  const check = async (): Promise<void> => {
    checkDisk();
    probing ??= probeEngine(context).then(async (found) => {
      if (found === undefined) await limits.check({ wasDown: problems.engine !== undefined });
      probing = undefined;
      record("engine", found);
    });
    await probing;
  };
  const checkStart = createStartCheck(context, (found) => record("start", found));
  record("engine", context.engineProblem);
  const limits = createLimitCheck(context, (found) => record("bound", found));
  checkDisk();
  return {
    problem,
    isDiskFull: (addedBytes = 0) =>
      problems.disk !== undefined ||
      (addedBytes > 0 && checkDisks(false, addedBytes) !== undefined),
    unenforced: limits.unenforced,
    whileHealthy: () => healthy.signal,
    async recheck() {
      if (problem() === undefined) await check();
      if (problem() === undefined) await checkStart.now();
    },
    async watch() {
      for (await pause(clock, CHECK_MS, signal); !signal.aborted;) {
        await check();
        if (problems.start !== undefined && problems.engine === undefined) checkStart.ifDue();
        if (problems.disk === undefined && !signal.aborted) journal.reserveRoom();
        await pause(clock, CHECK_MS, signal);
      }
    },
  };
}

/** Probes whether the engine starts containers, one probe at a time and with backoff. */
function createStartCheck(context: HealthContext, onResult: (found: string | undefined) => void) {
  const { engine, clock } = context;
  let probing: Promise<void> | undefined;
  let failures = 0;
  let dueAt = 0;
  const probe = async (): Promise<void> => {
    const call = async () => engine.probeStart?.();
    const found = await problemOf(context, call, START_MS, "cannot start containers");
    probing = undefined;
    failures = found === undefined ? 0 : failures + 1;
    dueAt = clock.elapsed() + Math.min(backoffMs(failures), START_RETRY_MS);
    // Messages name the probe's container, and a new reason each time would flood the log.
    if (failures <= 1) onResult(found);
  };
  const now = (): Promise<void> => {
    probing ??= probe();
    return probing;
  };
  return {
    now,
    ifDue(): void {
      if (clock.elapsed() >= dueAt) void now();
    },
  };
}

/** Tracks the limits that the engine cannot enforce. One that the host's file sets is a problem. */
function createLimitCheck(context: HealthContext, onResult: (found: string | undefined) => void) {
  const { engine, settings, clock, log } = context;
  const caps = { cpu: settings.defaults.cpuMillicores, memory: settings.defaults.memoryBytes };
  let unenforced: readonly LimitKind[] = [];
  let dueAt = 0;
  const take = (found: readonly LimitKind[]): void => {
    if (found.join() === unenforced.join()) return;
    unenforced = found;
    const help = "enable the cgroup controller for the engine";
    const cannot = `${engine.kind} cannot enforce`;
    if (found.length > 0) log.warn({ help }, `${cannot} these limits: ${found.join(", ")}`);
    const capped = found.find((kind) => kind !== "pids" && caps[kind] !== "none");
    onResult(capped && `${cannot} bound.maximum.${capped}; ${help}, or remove that setting`);
    context.onChange();
  };
  take(context.unenforced ?? []);
  return {
    unenforced: () => unenforced,
    async check({ wasDown }: { readonly wasDown: boolean }): Promise<void> {
      if (engine.unenforcedLimits === undefined || (!wasDown && clock.elapsed() < dueAt)) return;
      dueAt = clock.elapsed() + LIMITS_MS;
      // If the engine does not tell, as behind a proxy that forbids it, the last result stays.
      await problemOf(context, async () => engine.unenforcedLimits?.().then(take), RESPONSE_MS, "");
    },
  };
}

/** Every task that is starting listens to it. */
function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

async function probeEngine(context: HealthContext): Promise<string | undefined> {
  const { engine } = context;
  if (!engine.isolates) return undefined;
  return problemOf(context, () => engine.list(PROBE_LABEL), RESPONSE_MS, "is not available");
}

/** Returns why the call has failed or is late, or `undefined` if it succeeds in time. */
async function problemOf(
  { engine, clock, signal }: HealthContext,
  call: () => Promise<unknown>,
  withinMs: number,
  symptom: string,
): Promise<string | undefined> {
  const late = new AbortController();
  const cancel = clock.after(withinMs, () => late.abort());
  const giveUp = (): void => late.abort();
  signal.addEventListener("abort", giveUp);
  try {
    await orAborted(call(), late.signal);
    return undefined;
  } catch (error) {
    if (late.signal.aborted) return `${engine.kind} does not respond in ${withinMs / 1000} s`;
    return `${engine.kind} ${symptom}: ${messageOf(error).slice(0, 500)}`;
  } finally {
    cancel();
    signal.removeEventListener("abort", giveUp);
  }
}

const MiB = 1024 ** 2;
/** A disk is full with less free space than this, or than this share of a small one. */
const LEAST_FREE = { bytes: 100 * MiB, share: 0.05, inodes: 100 };

/** Checks the disks of these folders. One that this process cannot see is skipped. */
export function diskCheck(folders: readonly string[]): DiskCheck {
  return (wasFull, addedBytes = 0) =>
    folders.map((folder) => shortageIn(folder, { wasFull, addedBytes })).find((found) => found);
}

function shortageIn(
  folder: string,
  { wasFull, addedBytes }: { readonly wasFull: boolean; readonly addedBytes: number },
): string | undefined {
  const margin = wasFull ? 2 : 1;
  try {
    const { bavail, blocks, bsize, files, ffree } = statfsSync(folder);
    const leastBytes = Math.min(LEAST_FREE.bytes, blocks * bsize * LEAST_FREE.share);
    if (bavail * bsize - addedBytes < leastBytes * margin) {
      const wanted = Math.ceil((2 * leastBytes) / MiB);
      return `the disk of ${folder} is full, and needs ${wanted} MiB of free space`;
    }
    // Some file systems have no fixed number of inodes, and report none.
    const lacksInodes = files > 0 && ffree < LEAST_FREE.inodes * margin;
    return lacksInodes ? `the disk of ${folder} has too many files` : undefined;
  } catch {
    return undefined;
  }
}
