import { request } from "node:http";
import type Dockerode from "dockerode";
import type { Clock } from "../../runtime/clock.ts";
import { pause } from "../../runtime/clock.ts";
import type { ContainerSpec, ContainerState, Engine, Labels, OwnedContainer } from "../engine.ts";
import { EngineError, isEngineError, messageOf } from "../errors.ts";
import { demultiplex, lastCharacters } from "../output.ts";
import { ANSWER_MS, answered, type Connection, socketClient } from "./connection.ts";
import { createRequest, environmentOf, withoutValues } from "./create-options.ts";
import { createImagePuller, type RegistryCredentials } from "./image-pull.ts";
import { followLog } from "./logs.ts";

/** Longest pause between two tries to reach an engine that went away. */
const RECONNECT_MS = 2000;
/** How many lines of output are asked for; the characters wanted are cut from them. */
const TAIL_LINES = 200;

/**
 * The adapter to the Docker Engine API, also as Podman serves it, on a local socket.
 * It keeps no state: names and labels are the engine's, so a new process finds everything again.
 */
export function dockerEngine(options: {
  kind: "docker" | "podman";
  socketPath: string;
  version: string;
  clock: Clock;
  credentials?: RegistryCredentials | undefined;
}): Engine {
  const { socketPath, clock, kind } = options;
  const docker = socketClient({ socketPath });
  const line: Connection = { docker, socketPath, clock };
  const images = createImagePuller(line, options.credentials ?? {});
  const inspect = async (id: string) => containerStateOf(await inspectContainer(line, id));
  return {
    kind,
    version: options.version,
    isolates: true,
    hasImage: images.has,
    ensureImage: images.ensure,
    create: (spec) => createContainer(line, kind, spec),
    start: (id) => startContainer(line, id),
    wait: (id, signal) => waitForEnd(line, id, signal),
    inspect,
    stop: (id, graceSeconds) => {
      const call = docker.getContainer(id).stop({ t: Math.ceil(graceSeconds) });
      return absentIsFine(answered(line, call, graceSeconds * 1000 + ANSWER_MS));
    },
    remove: (id) =>
      absentIsFine(answered(line, docker.getContainer(id).remove({ force: true, v: true }))),
    list: (labels) => listContainers(line, labels),
    follow: (id, take, place) =>
      followLog({ ...line, inspect: () => inspect(id) }, id, take, place),
    outputTail: (id, limit) => outputTail(line, id, limit),
  };
}

type Inspected = Dockerode.ContainerInspectInfo | undefined;

async function inspectContainer(line: Connection, id: string): Promise<Inspected> {
  try {
    return await answered(line, line.docker.getContainer(id).inspect());
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw unavailable(error);
  }
}

/**
 * What an inspection says, in the port's words. A container that the engine refused to start stays
 * `created`; one whose memory ran out is told by the flag alone, since its code may well be 0.
 */
function containerStateOf(
  found: Dockerode.ContainerInspectInfo | undefined,
): ContainerState | undefined {
  if (found === undefined) return undefined;
  const { State } = found;
  const startedAt = instantOf(State.StartedAt);
  if (State.Running || State.Paused || State.Restarting) {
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

/** The engine writes year 1 for "not yet". */
function instantOf(text: string | undefined): number | undefined {
  const at = Date.parse(text ?? "");
  return Number.isFinite(at) && at > 0 ? at : undefined;
}

async function createContainer(
  line: Connection,
  kind: "docker" | "podman",
  spec: ContainerSpec,
): Promise<string> {
  try {
    return (await answered(line, line.docker.createContainer(createRequest(kind, spec)))).id;
  } catch (error) {
    const status = statusOf(error);
    if (status === undefined) throw unavailable(error);
    const taken = status === 409 || (status === 500 && messageOf(error).includes("already in use"));
    const found = taken ? await inspectContainer(line, spec.name) : undefined;
    if (found !== undefined && carries(found.Config.Labels, spec.labels)) return found.Id;
    throw new EngineError("neverStarted", withoutValues(engineText(error), environmentOf(spec)));
  }
}

async function startContainer(line: Connection, id: string): Promise<void> {
  try {
    await answered(line, line.docker.getContainer(id).start());
  } catch (error) {
    const status = statusOf(error);
    if (status === 304) return;
    if (status === undefined) throw unavailable(error);
    const environment = (await inspectContainer(line, id))?.Config.Env ?? [];
    throw new EngineError("neverStarted", withoutValues(engineText(error), environment));
  }
}

/**
 * The engine's answer to `wait` is only a hint to look: it breaks when the engine restarts, and
 * its code hides a kill for lack of memory, so what counts is what an inspection says afterwards.
 */
async function waitForEnd(
  { docker, socketPath, clock }: Connection,
  id: string,
  signal: AbortSignal,
): Promise<ContainerState> {
  for (let failures = 0; ; failures += 1) {
    signal.throwIfAborted();
    try {
      const state = containerStateOf(await inspectContainer({ docker, socketPath, clock }, id));
      if (state === undefined) return gone();
      if (state.phase !== "running") return state;
      const since = clock.elapsed();
      await hangingWait(socketPath, id, signal);
      if (clock.elapsed() - since > RECONNECT_MS) failures = 0;
    } catch {
      signal.throwIfAborted();
    }
    if (failures > 0) await pause(clock, Math.min(50 * 2 ** failures, RECONNECT_MS), signal);
  }
}

/**
 * Resolves when the engine answers or the line breaks. It is a request of its own, since the
 * client library never settles where an answer that has begun is cut off.
 */
function hangingWait(socketPath: string, id: string, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const path = `/containers/${encodeURIComponent(id)}/wait`;
    const call = request({ socketPath, path, method: "POST", signal }, (answer) => {
      answer.on("error", () => undefined);
      answer.on("close", resolve);
      answer.resume();
    });
    call.on("error", reject);
    call.end();
  });
}

function gone(): ContainerState {
  return { phase: "exited", exit: { kind: "unknown", message: "the container is gone" } };
}

async function listContainers(
  line: Connection,
  labels: Labels,
): Promise<readonly OwnedContainer[]> {
  const label = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  try {
    const found = await answered(
      line,
      line.docker.listContainers({ all: true, filters: { label } }),
    );
    return found.map((container) => ({ id: container.Id, labels: container.Labels }));
  } catch (error) {
    throw unavailable(error);
  }
}

async function outputTail(line: Connection, id: string, limit: number): Promise<string> {
  try {
    const raw: unknown = await answered(
      line,
      line.docker
        .getContainer(id)
        .logs({ stdout: true, stderr: true, follow: false, tail: TAIL_LINES }),
    );
    return lastCharacters(demultiplex(raw as Buffer), limit);
  } catch (error) {
    if (statusOf(error) !== undefined) return "";
    throw unavailable(error);
  }
}

async function absentIsFine(action: Promise<unknown>): Promise<void> {
  try {
    await action;
  } catch (error) {
    const status = statusOf(error);
    // 304: already stopped; 404: not there; 409: its removal is under way.
    if (status === 304 || status === 404 || status === 409) return;
    if (status === undefined) throw unavailable(error);
    throw new EngineError("refused", engineText(error), { cause: error });
  }
}

function carries(found: Labels | undefined, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => found?.[key] === value);
}

function statusOf(error: unknown): number | undefined {
  const status = (error as { statusCode?: unknown }).statusCode;
  return typeof status === "number" ? status : undefined;
}

/** The engine's own words, without the client's preamble about the status. */
export function engineText(error: unknown): string {
  const body = (error as { json?: { message?: unknown } }).json?.message;
  return typeof body === "string" && body !== "" ? body : messageOf(error);
}

function unavailable(error: unknown): EngineError {
  if (isEngineError(error)) return error;
  return new EngineError("unavailable", engineText(error), { cause: error });
}
