import type { Clock } from "../../runtime/clock.ts";
import type { ContainerSpec, Engine, Labels, OwnedContainer } from "../engine.ts";
import { EngineError, messageOf } from "../errors.ts";
import { demultiplex, lastCharacters } from "../output.ts";
import { isEarlierImport, withBackgroundWait } from "./background.ts";
import {
  type Connection,
  engineText,
  negotiatingClient,
  statusOf,
  TIMEOUT_MS,
  unavailable,
  withTimeout,
} from "./connection.ts";
import { createWithAccount } from "./container-account.ts";
import { containerStateOf, inspectContainer, waitForEnd } from "./container-state.ts";
import {
  createRequest,
  type DockerSpec,
  type EngineSetup,
  environmentOf,
  withoutValues,
} from "./create-options.ts";
import { unenforcedLimitsIn } from "./detect.ts";
import { withFreeHostname } from "./hostname.ts";
import { createImagePuller } from "./image-pull.ts";
import { dockerImageStore } from "./image-store.ts";
import { wasInterruptedOnDocker, wasInterruptedOnPodman } from "./interruption.ts";
import { followOutput } from "./output-source.ts";
import {
  commandLineOf,
  hasInit,
  type ImageCommand,
  type ImagesWithoutInit,
  type InitOptions,
  installInit,
  needsInit,
  withInit,
  withStartFailure,
} from "./podman-init.ts";
import type { RegistryCredentials } from "./registries.ts";
import { rootlessMapper } from "./rootless.ts";
import { failureCodeOf } from "./start-failure.ts";
import { probeStart } from "./start-probe.ts";
import { createVersionCheck } from "./version-check.ts";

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
  const versionCheck = kind === "podman" ? createVersionCheck(clock) : undefined;
  const images = createImagePuller(connection, options.credentials ?? {}, versionCheck);
  const create = (spec: DockerSpec): Promise<string> =>
    createContainer(connection, { ...options, host }, spec);
  const createForUser =
    folder === undefined ? create : createWithAccount(connection, create, { host, folder });
  const mapRootless = rootlessMapper(connection, kind);
  let accountUid: number | undefined;
  const createForWork = async (spec: ContainerSpec): Promise<string> => {
    if (options.isAccount?.(spec.uid)) accountUid = spec.uid;
    return createForUser(await mapRootless(await withFreeHostname(connection, spec)));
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
    ...(kind === "docker" && {
      unenforcedLimits: () => withTimeout(connection, docker.info()).then(unenforcedLimitsIn),
    }),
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
    kill: (id) => ignoreAbsent(withTimeout(connection, docker.getContainer(id).kill())),
    remove: (id) => {
      const call = docker.getContainer(id).remove({ force: true, v: true });
      return ignoreAbsent(withTimeout(connection, call));
    },
    list: (labels) => listContainers(connection, labels),
    follow: followOutput(connection, options),
    outputTail: (id, limit) => outputTail(connection, id, limit),
  };
}

async function createContainer(
  connection: Connection,
  options: InitOptions & EngineSetup,
  spec: DockerSpec,
): Promise<string> {
  try {
    const complete = await withWrappers(connection, options, spec);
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

/** Returns the spec with the programs that Mesh runs around its command, if any. */
async function withWrappers(
  connection: Connection,
  options: InitOptions & EngineSetup,
  spec: DockerSpec,
): Promise<DockerSpec> {
  const usesInit = options.kind === "podman" && needsInit(spec, options);
  const waits = spec.waitForBackground || (usesInit && isEarlierImport(spec));
  if (!usesInit && !waits) return spec;
  const found = await withTimeout(connection, connection.docker.getImage(spec.image).inspect());
  const image = (found.Config ?? {}) as ImageCommand;
  const inner = waits ? withBackgroundWait(spec, commandLineOf(spec, image)) : spec;
  return usesInit ? withInit(inner, image) : inner;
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
    // 304: already stopped; 404: not there; 409: it does not run, or is being removed.
    if (status === 304 || status === 404 || status === 409) return;
    if (status === undefined) throw unavailable(error);
    throw new EngineError("refused", engineText(error), { cause: error });
  }
}

function hasLabels(found: Labels | undefined, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => found?.[key] === value);
}
