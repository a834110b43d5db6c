import type Dockerode from "dockerode";
import type { ContainerSpec } from "../engine.ts";
import { readLabels } from "../labels.ts";
import { hasOldLogReader } from "./log-reader.ts";
import { hostNeedsLabels, mountOptions } from "./mounts.ts";

export interface DockerSpec extends ContainerSpec {
  /** The path of an empty, writable folder in memory, which ends with the container. */
  readonly privateHome?: string | undefined;
  /** Whether rootless Podman must map the container's uid to its own user. */
  readonly keepsId?: boolean;
}

/** What a container's options depend on, besides its spec. */
export interface EngineSetup {
  readonly kind: "docker" | "podman";
  readonly version: string;
  readonly host: string;
  readonly needsLabels?: (() => boolean) | undefined;
}

/** Below this the engine refuses a limit, and a container's first process may not fit. */
const LEAST_MEMORY_BYTES = 6 * 1024 * 1024;
/** Below this the kernel refuses a quota. */
const LEAST_CPU_MILLICORES = 10;
/**
 * A log adds up to 70 bytes to each line, and a burst is written faster than it can be read. With
 * files of 10 MB, Docker silently drops over half of a million short lines.
 */
const LOG_FILE_SIZE = "100m";
/** Shorter values, such as `1` or `true`, occur in messages by chance. */
const LEAST_REDACTED_LENGTH = 6;

/**
 * The argument of `createContainer`. Without `_query` and `_body`, the library copies every option
 * into the URL, where proxies and the engine would log the environment.
 */
export function createRequest(setup: EngineSetup, spec: DockerSpec): object {
  return { _query: { name: spec.name }, _body: createOptions(setup, spec) };
}

/** The environment as `NAME=value` entries. */
export function environmentOf({ environment, secretEnvironment }: ContainerSpec): string[] {
  return Object.entries({ ...environment, ...secretEnvironment }).map(
    ([key, value]) => `${key}=${value}`,
  );
}

/** An engine's error message with `$NAME` in place of each environment value that it quotes. */
export function withoutValues(message: string, environment: readonly string[]): string {
  const variables = environment
    .filter((entry) => !entry.startsWith("MESH_"))
    .map((entry) => {
      const [name = ""] = entry.split("=", 1);
      return { name, value: entry.slice(name.length + 1) };
    })
    .filter(({ value }) => value !== "")
    // Longest first, because one value can contain another.
    .sort((a, b) => b.value.length - a.value.length);
  let text = message;
  for (const { name, value } of variables) {
    const prefix = value.length < LEAST_REDACTED_LENGTH ? `${name}=` : "";
    for (const form of new Set([JSON.stringify(value).slice(1, -1), value])) {
      text = text.replaceAll(prefix + form, () => `${prefix}$${name}`);
    }
  }
  return text;
}

/** The bound as engine options: no privilege, no capability, own namespaces, and limits. */
function createOptions(setup: EngineSetup, spec: DockerSpec): Dockerode.ContainerCreateOptions {
  const { kind, host, needsLabels = hostNeedsLabels } = setup;
  const isService = readLabels(host, spec.labels)?.kind === "service";
  const { entrypoint, memoryBytes, cpuMillicores, privateHome } = spec;
  // The runtime can reset the mode at a restart, so the owner matters. Podman's U names the user.
  const owner = kind === "docker" ? `uid=${spec.uid},gid=${spec.gid}` : "U";
  const [network] = spec.networks ?? [];
  // The engine reads 0 as no limit, and [""] as no entrypoint.
  const memory = memoryBytes === "none" ? 0 : Math.max(memoryBytes, LEAST_MEMORY_BYTES);
  const cpu = cpuMillicores === "none" ? 0 : Math.max(cpuMillicores, LEAST_CPU_MILLICORES);
  return {
    Image: spec.image,
    ...(entrypoint && { Entrypoint: entrypoint.length === 0 ? [""] : [...entrypoint] }),
    ...(spec.command === undefined ? {} : { Cmd: [...spec.command] }),
    Env: environmentOf(spec),
    ...(spec.hostname === undefined ? {} : { Hostname: spec.hostname }),
    Labels: { ...spec.labels },
    User: `${spec.uid}:${spec.gid}`,
    // This is Docker's default. Without it, `podman stop` of version 4.3 kills at once.
    ...(kind === "podman" ? { StopTimeout: 10 } : {}),
    ...(spec.waitForBackground && { StopSignal: "SIGTERM" }),
    AttachStdin: false,
    AttachStdout: false,
    AttachStderr: false,
    OpenStdin: false,
    Tty: false,
    HostConfig: {
      ...mountOptions(spec.mounts, needsLabels()),
      ...(privateHome === undefined ? {} : { Tmpfs: { [privateHome]: `exec,mode=700,${owner}` } }),
      ...(network === undefined ? {} : { NetworkMode: network }),
      Privileged: false,
      CapDrop: ["ALL"],
      SecurityOpt: ["no-new-privileges"],
      IpcMode: "private",
      Memory: memory,
      MemorySwap: memory,
      NanoCpus: cpu * 1_000_000,
      PidsLimit: spec.pids,
      // The agent restarts services itself, because restart policies differ between engines, and
      // hide their backoff.
      RestartPolicy: { Name: "no" },
      AutoRemove: false,
      PublishAllPorts: false,
      ...(kind === "docker" ? dockerOptions(setup, isService) : podmanOptions(spec, isService)),
    },
  };
}

function dockerOptions(
  { version }: EngineSetup,
  isService: boolean,
): Dockerode.HostConfig & { readonly CgroupnsMode: string } {
  const size = { "max-size": isService ? "10m" : LOG_FILE_SIZE, "max-file": "2" };
  // The JSON file damages a character that spans two of the 16 KiB parts of a long line.
  const LogConfig =
    isService || hasOldLogReader(version)
      ? { Type: "json-file", Config: size }
      : { Type: "local", Config: { ...size, compress: "false" } };
  return { CgroupnsMode: "private", LogConfig };
}

function podmanOptions({ keepsId }: DockerSpec, isService: boolean): Dockerode.HostConfig {
  return {
    // Podman can default to the host's PID namespace, where the init would not be process 1.
    PidMode: "private",
    // The same holds for the UTS namespace, where it would refuse a host name.
    UTSMode: "private",
    ...(keepsId && { UsernsMode: "keep-id" }),
    // The usual default, journald, drops lines above its rate limit. The agent does not read the
    // output of a service, so that stays where the host's owner wants it.
    ...(!isService && { LogConfig: { Type: "k8s-file", Config: { "max-size": LOG_FILE_SIZE } } }),
  };
}
