import { request } from "node:http";
import type Dockerode from "dockerode";
import { pause } from "../../runtime/clock.ts";
import type { ContainerState } from "../engine.ts";
import { type Connection, statusOf, unavailable, versioned, withTimeout } from "./connection.ts";

// Reads the state of a container, and waits for its end.

/** Longest pause between two tries to reach an engine that went away. */
const RECONNECT_MS = 2000;

type Inspected = Dockerode.ContainerInspectInfo | undefined;

export async function inspectContainer(connection: Connection, id: string): Promise<Inspected> {
  try {
    return await withTimeout(connection, connection.docker.getContainer(id).inspect());
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw unavailable(error);
  }
}

/**
 * Converts an inspection into a state. A container that the engine refused to start stays
 * `created`. Only the flag shows an out-of-memory kill, since the exit code may be 0.
 */
export function containerStateOf(
  found: Dockerode.ContainerInspectInfo | undefined,
): ContainerState | undefined {
  if (found === undefined) return undefined;
  const { State } = found;
  const startedAt = instantOf(State.StartedAt);
  if (State.Running || State.Paused || State.Restarting || isStopping(found)) {
    return { phase: "running", ...(startedAt === undefined ? {} : { startedAt }) };
  }
  if (startedAt === undefined) return { phase: "created" };
  const finishedAt = instantOf(State.FinishedAt);
  return {
    phase: "exited",
    exit: { kind: "code", exitCode: State.ExitCode, outOfMemory: State.OOMKilled === true },
    startedAt,
    ...(finishedAt === undefined ? {} : { finishedAt }),
  };
}

/** Podman clears `Running` as soon as a stop begins. Version 5 still calls the status `running`. */
function isStopping({ State }: Dockerode.ContainerInspectInfo): boolean {
  return !State.Running && (State.Status === "stopping" || State.Status === "running");
}

/** The engine writes year 1 for "not yet". */
function instantOf(text: string | undefined): number | undefined {
  const at = Date.parse(text ?? "");
  return Number.isFinite(at) && at > 0 ? at : undefined;
}

/** Aborts when the container has ended, and also with `signal`. */
export function exitSignal(connection: Connection, id: string, signal: AbortSignal): AbortSignal {
  const exit = new AbortController();
  const abort = (): void => exit.abort();
  waitForEnd(connection, id, signal).then(abort, abort);
  return AbortSignal.any([exit.signal, signal]);
}

/** Inspects a container, and tries again while the engine is away. */
export async function inspectWhenReachable(
  connection: Connection,
  id: string,
  signal: AbortSignal,
): Promise<Inspected> {
  for (let failures = 0; ; failures += 1) {
    signal.throwIfAborted();
    try {
      return await inspectContainer(connection, id);
    } catch {
      await pause(connection.clock, Math.min(50 * 2 ** failures, RECONNECT_MS), signal);
    }
  }
}

/**
 * The response to `wait` is only a hint: it breaks when the engine restarts, and its code hides an
 * out-of-memory kill. The state comes from an inspection afterwards.
 */
export async function waitForEnd(
  connection: Connection,
  id: string,
  signal: AbortSignal,
): Promise<ContainerState> {
  const { clock } = connection;
  for (let failures = 0; ; failures += 1) {
    signal.throwIfAborted();
    try {
      const state = containerStateOf(await inspectContainer(connection, id));
      if (state === undefined) return gone();
      if (state.phase !== "running") return state;
      const since = clock.elapsed();
      const path = versioned(connection, `/containers/${encodeURIComponent(id)}/wait`);
      await hangingWait(connection, path, signal);
      if (clock.elapsed() - since > RECONNECT_MS) failures = 0;
    } catch {
      signal.throwIfAborted();
    }
    if (failures > 0) await pause(clock, Math.min(50 * 2 ** failures, RECONNECT_MS), signal);
  }
}

/**
 * Resolves when the engine responds or the connection breaks. It bypasses the client library, which
 * never settles when a response is cut off.
 */
function hangingWait({ socketPath }: Connection, path: string, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, path, method: "POST", signal }, (response) => {
      response.on("error", () => undefined);
      response.on("close", resolve);
      response.resume();
    });
    call.on("error", reject);
    call.end();
  });
}

function gone(): ContainerState {
  return { phase: "exited", exit: { kind: "unknown", message: "the container is gone" } };
}
