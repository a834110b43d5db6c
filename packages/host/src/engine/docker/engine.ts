import { request } from "node:http";
import type Dockerode from "dockerode";
import type { Clock } from "../../runtime/clock.ts";
import { pause } from "../../runtime/clock.ts";
import type { ContainerSpec, ContainerState, Engine, Labels, OwnedContainer } from "../engine.ts";
import { EngineError, isEngineError, messageOf } from "../errors.ts";
import { demultiplex, lastCharacters } from "../output.ts";
import {
  type Connection,
  negotiatingClient,
  statusOf,
  TIMEOUT_MS,
  versioned,
  withTimeout,
} from "./connection.ts";
import { createWithAccount } from "./container-account.ts";
import {
  createRequest,
  type DockerSpec,
  type EngineSetup,
  environmentOf,
  withoutValues,
} from "./create-options.ts";
import { createImagePuller, type RegistryCredentials } from "./image-pull.ts";
import { dockerImageStore } from "./image-store.ts";
import { wasInterruptedOnDocker, wasInterruptedOnPodman } from "./interruption.ts";
import { followLog, pollLog } from "./logs.ts";
import {
  hasInit,
  type ImagesWithoutInit,
  type InitOptions,
  installInit,
  needsInit,
  withInit,
  withStartFailure,
} from "./podman-init.ts";
import { followLogFile, logFileOf } from "./podman-log.ts";
import { rootlessMapper } from "./rootless.ts";
import { failureCodeOf } from "./start-failure.ts";
import { probeStart } from "./start-probe.ts";

/** Longest pause between two tries to reach an engine that went away. */
const RECONNECT_MS = 2000;
/** For `keep-id`, Podman may copy the whole image when it creates a container. */
const IMAGE_COPY_MS = 900_000;
/** How many lines of output are asked for; the characters wanted are cut from them. */
const TAIL_LINES = 200;

/**
 * The adapter to the Docker Engine API, also as Podman serves it, on a local socket.
 * Names and labels are the engine's, so a new process finds everything again.
 */
export function dockerEngine(options: {
  kind: "docker" | "podman";
  socketPath: string;
  version: string;
  clock: Clock;
  credentials?: RegistryCredentials | undefined;
  /** Tells the agents of one engine apart. */
  host?: string | undefined;
  /** Where the files of tasks' accounts are kept. Without it, no container gets an account. */
  accountsFolder?: string | undefined;
  imagesWithoutInit?: ImagesWithoutInit | undefined;
  needsLabels?: EngineSetup["needsLabels"];
  /** Whether a uid is an account's. The start probe uses the latest such uid of a container. */
  isAccount?: ((uid: number) => boolean) | undefined;
}): Engine {
  const { socketPath, clock, kind, host = "default", accountsFolder: folder } = options;
  const docker = negotiatingClient({ socketPath });
  const connection: Connection = { docker, socketPath, clock };
  const images = createImagePuller(connection, options.credentials ?? {});
  const create = (spec: DockerSpec): Promise<string> =>
    createContainer(connection, { ...options, host }, spec);
  const createForUser =
    folder === undefined ? create : createWithAccount(connection, create, { host, folder });
  const mapRootless = rootlessMapper(connection, kind);
  let accountUid: number | undefined;
  const createForWork = async (spec: ContainerSpec): Promise<string> => {
    if (options.isAccount?.(spec.uid)) accountUid = spec.uid;
    return createForUser(await mapRootless(spec));
  };
  const start = (id: string): Promise<void> => startContainer(connection, kind, id);
  const inspect = async (id: string) => containerStateOf(await inspectContainer(connection, id));
  return {
    kind,
    version: options.version,
    isolates: true,
    images: dockerImageStore(connection),
    hasImage: images.has,
    ensureImage: images.ensure,
    create: async (spec) => {
      const id = await createForWork(spec).catch((error: unknown) => {
        throw unavailable(error);
      });
      await joinNetworks(connection, id, spec.networks?.slice(1) ?? []);
      return id;
    },
    start,
    wait: async (id, signal) => {
      const state = await waitForEnd(connection, id, signal);
      if (kind === "docker") return state;
      return withStartFailure(state, () => outputTail(connection, id, Number.POSITIVE_INFINITY));
    },
    probeStart: () => probeStart(connection, { create, start }, { host, uid: accountUid }),
    inspect,
    wasInterrupted: async (id) => {
      const found = await inspectContainer(connection, id);
      // A removal can follow a stop at once, as with `podman rm --force`.
      if (found === undefined) return true;
      const asking =
        kind === "podman"
          ? wasInterruptedOnPodman(connection, found, { hasInit: hasInit(found) })
          : wasInterruptedOnDocker(connection, id, found);
      return asking.catch((error: unknown) => {
        throw unavailable(error);
      });
    },
    stop: (id, graceSeconds) => {
      const call = docker.getContainer(id).stop({ t: Math.ceil(graceSeconds) });
      return ignoreAbsent(withTimeout(connection, call, graceSeconds * 1000 + TIMEOUT_MS));
    },
    remove: (id) => {
      const call = docker.getContainer(id).remove({ force: true, v: true });
      return ignoreAbsent(withTimeout(connection, call));
    },
    list: (labels) => listContainers(connection, labels),
    follow: followOutput(connection, options),
    outputTail: (id, limit) => outputTail(connection, id, limit),
  };
}

/** Podman garbles a log file that it follows, so the agent reads that file, or else polls it. */
function followOutput(
  connection: Connection,
  { kind, version }: Pick<Engine, "kind" | "version">,
): Engine["follow"] {
  return async (id, take, position) => {
    const { signal } = position;
    const inspect = async () => containerStateOf(await inspectContainer(connection, id));
    const found = kind === "podman" && (await inspectWhenReachable(connection, id, signal));
    if (!found || found.HostConfig?.LogConfig?.Type === "journald") {
      return followLog({ ...connection, inspect }, id, take, position);
    }
    const path = await logFileOf(connection, found, position.from);
    const isRunning = containerStateOf(found)?.phase === "running";
    const exit = isRunning ? exitSignal(connection, id, signal) : AbortSignal.abort();
    if (path !== undefined) return followLogFile({ ...connection, path, exit }, take, position);
    const from = await pollLog({ ...connection, exit, version }, id, take, position);
    return followLog({ ...connection, inspect }, id, take, { from, signal });
  };
}

/** Aborts when the container has ended, and also with `signal`. */
function exitSignal(connection: Connection, id: string, signal: AbortSignal): AbortSignal {
  const exit = new AbortController();
  const abort = (): void => exit.abort();
  waitForEnd(connection, id, signal).then(abort, abort);
  return AbortSignal.any([exit.signal, signal]);
}

async function inspectWhenReachable(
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

type Inspected = Dockerode.ContainerInspectInfo | undefined;

async function inspectContainer(connection: Connection, id: string): Promise<Inspected> {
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
function containerStateOf(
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

async function createContainer(
  connection: Connection,
  options: InitOptions & EngineSetup,
  spec: DockerSpec,
): Promise<string> {
  try {
    const usesInit = options.kind === "podman" && needsInit(spec, options);
    const complete = usesInit ? await withInit(connection, spec) : spec;
    const creating = connection.docker.createContainer(createRequest(options, complete));
    return (await withTimeout(connection, creating, spec.keepsId ? IMAGE_COPY_MS : TIMEOUT_MS)).id;
  } catch (error) {
    const status = statusOf(error);
    if (status === undefined) throw unavailable(error);
    const taken = status === 409 || (status === 500 && messageOf(error).includes("already in use"));
    const found = taken ? await inspectContainer(connection, spec.name) : undefined;
    if (found !== undefined && hasLabels(found.Config.Labels, spec.labels)) return found.Id;
    const message = engineText(error);
    const code = taken ? "neverStarted" : failureCodeOf({ call: "create", status, message });
    throw new EngineError(code, withoutValues(message, environmentOf(spec)));
  }
}

/** Before version 25, Docker creates a container with only one network. */
async function joinNetworks(
  connection: Connection,
  id: string,
  networks: readonly string[],
): Promise<void> {
  for (const network of networks) {
    try {
      await withTimeout(
        connection,
        connection.docker.getNetwork(network).connect({ Container: id }),
      );
    } catch (error) {
      if (statusOf(error) === undefined) throw unavailable(error);
      if (!/already/.test(engineText(error)))
        throw new EngineError("neverStarted", engineText(error));
    }
  }
}

async function startContainer(
  connection: Connection,
  kind: "docker" | "podman",
  id: string,
): Promise<void> {
  try {
    // The copy belongs to the start, because an agent can end between a create and a copy.
    const created = kind === "podman" ? await inspectContainer(connection, id) : undefined;
    if (created !== undefined) await installInit(connection, created);
    await withTimeout(connection, connection.docker.getContainer(id).start());
  } catch (error) {
    const status = statusOf(error);
    if (status === 304) return;
    if (status === undefined) throw unavailable(error);
    const found = await inspectContainer(connection, id);
    const message = engineText(error);
    // Only a container that has certainly not run may be retried for free.
    const isUnstarted = containerStateOf(found)?.phase === "created";
    const code = isUnstarted ? failureCodeOf({ call: "start", status, message }) : "neverStarted";
    throw new EngineError(code, withoutValues(message, found?.Config.Env ?? []));
  }
}

/**
 * The response to `wait` is only a hint: it breaks when the engine restarts, and its code hides an
 * out-of-memory kill. The state comes from an inspection afterwards.
 */
async function waitForEnd(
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

async function listContainers(
  connection: Connection,
  labels: Labels,
): Promise<readonly OwnedContainer[]> {
  const label = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  try {
    const found = await withTimeout(
      connection,
      connection.docker.listContainers({ all: true, filters: { label } }),
    );
    return found.map((container) => ({ id: container.Id, labels: container.Labels }));
  } catch (error) {
    throw unavailable(error);
  }
}

async function outputTail(connection: Connection, id: string, limit: number): Promise<string> {
  try {
    const raw: unknown = await withTimeout(
      connection,
      connection.docker
        .getContainer(id)
        .logs({ stdout: true, stderr: true, follow: false, tail: TAIL_LINES }),
    );
    return lastCharacters(demultiplex(raw as Buffer), limit);
  } catch (error) {
    if (statusOf(error) !== undefined) return "";
    throw unavailable(error);
  }
}

async function ignoreAbsent(action: Promise<unknown>): Promise<void> {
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

function hasLabels(found: Labels | undefined, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => found?.[key] === value);
}

/** The engine's error message, without the client's preamble about the status. */
export function engineText(error: unknown): string {
  const body = (error as { json?: { message?: unknown } }).json?.message;
  return typeof body === "string" && body !== "" ? body : messageOf(error);
}

function unavailable(error: unknown): EngineError {
  if (isEngineError(error)) return error;
  return new EngineError("unavailable", engineText(error), { cause: error });
}
