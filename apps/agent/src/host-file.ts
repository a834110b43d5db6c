import { readFileSync } from "node:fs";
import { parseQuantity, safeParseImageReference } from "@mesh/declaration";
import { type AgentConfig, StartError } from "@mesh/host";
import { describeIssue } from "@mesh/input";
import { decodeText, findLookalikeSpace } from "@mesh/text";
import * as v from "valibot";
import { parseDocument } from "yaml";

const REFERENCE = "docs/reference/configuration.md";

const text = v.pipe(v.string(), v.nonEmpty());
const path = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));
const seconds = v.pipe(v.number(), v.minValue(0));
const whole = v.pipe(v.number(), v.safeInteger(), v.minValue(1));
const id = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(2 ** 31 - 1));
const quantity = v.union([v.string(), v.number()]);
const cpu = v.pipe(
  quantity,
  v.check(
    (value) => amount(value, "cpu") !== undefined,
    "must be a CPU quantity, such as 500m or 2",
  ),
  v.transform((value) => amount(value, "cpu") ?? 0),
);
const memory = v.pipe(
  quantity,
  v.check(
    (value) => amount(value, "memory") !== undefined,
    "must be a memory quantity, such as 1Gi",
  ),
  v.transform((value) => amount(value, "memory") ?? 0),
);

/** With less than a minute, an image could be removed before its container is created. */
const unusedSeconds = v.pipe(
  v.unknown(),
  v.check(
    (value) => value === "never" || (Number.isFinite(value) && (value as number) >= 60),
    "must be at least 60 seconds, or never",
  ),
  v.transform((value) => value as number | "never"),
);

/** A tag is refused, because it would not match the images of modules, which run by digest. */
const repository = v.pipe(
  v.string(),
  v.check((name) => name !== "all", "to mean every image, write all without a list"),
  v.check(isRepository, "must be an image name without a tag or digest, such as ghcr.io/shop/app"),
);
const repositories = v.lazy((value) =>
  Array.isArray(value) ? v.array(repository) : v.literal("all", "must be a list of images, or all"),
);

/** The host's own file: the only source of what this host allows. */
const hostFileSchema = v.strictObject({
  node: text,
  server: v.pipe(v.string(), v.url()),
  token: v.optional(text),
  tokenFile: v.optional(path),
  joinToken: v.optional(text),
  joinTokenFile: v.optional(path),
  dataDir: v.optional(text),
  hostPrefix: v.optional(text),
  labels: v.optional(v.record(text, v.string())),
  engine: v.optional(
    v.variant("kind", [
      v.strictObject({ kind: v.picklist(["docker", "podman"]), socket: path }),
      v.strictObject({ kind: v.literal("raw-exec") }),
    ]),
  ),
  capacity: v.optional(v.strictObject({ cpu, memory })),
  bound: v.optional(
    v.strictObject({
      roots: v.optional(v.pipe(v.array(path), v.nonEmpty())),
      accountRange: v.optional(v.strictObject({ first: whole, last: whole })),
      registries: v.optional(v.array(text)),
      maximum: v.optional(
        v.strictObject({
          declarationBytes: v.optional(whole),
          resources: v.optional(whole),
          schedules: v.optional(whole),
          memory: v.optional(memory),
          cpu: v.optional(cpu),
          pids: v.optional(whole),
          fileBytes: v.optional(whole),
        }),
      ),
    }),
  ),
  offers: v.optional(
    v.strictObject({
      folders: v.optional(
        v.record(
          text,
          v.strictObject({
            path,
            writable: v.optional(v.boolean()),
            uid: v.optional(id),
            gid: v.optional(id),
          }),
        ),
      ),
      networks: v.optional(v.record(text, text)),
      users: v.optional(v.record(text, v.strictObject({ uid: id, gid: id }))),
    }),
  ),
  registryCredentials: v.optional(
    v.record(text, v.strictObject({ username: v.string(), password: v.string() })),
  ),
  imagesWithoutInit: v.optional(repositories),
  maxRunSeconds: v.optional(seconds),
  stopGraceSeconds: v.optional(seconds),
  pruneImagesAfterSeconds: v.optional(unusedSeconds),
  output: v.optional(
    v.strictObject({
      wholeCharacters: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0))),
      charactersPerSecond: v.optional(whole),
    }),
  ),
  log: v.optional(v.picklist(["silent", "error", "warn", "info", "debug"])),
});

/** The config from the file and the environment. The engine may still need to be detected. */
export type HostFile = Omit<AgentConfig, "engine"> & Partial<Pick<AgentConfig, "engine">>;

/** Module names never begin with a dot, so nothing that is sent can lie here. */
const DEFAULT_DATA_DIR = "/var/lib/mesh/.state";

/**
 * Reads the host's file (YAML or JSON) and the environment, which overrides the file. Throws a
 * `StartError` that lists every invalid setting.
 */
export function readHostConfig(
  file: string | undefined,
  environment: Readonly<Record<string, string | undefined>>,
): HostFile {
  const written = file === undefined ? {} : readYaml(file);
  const parsed = v.safeParse(hostFileSchema, withEnvironment(written, environment));
  if (!parsed.success) {
    const errors = parsed.issues.map(describeSetting);
    const isIncomplete = errors.some((error) => /^(node|server):/.test(error));
    throw new StartError(
      "config.invalid",
      `invalid agent configuration: ${errors.join("; ")}`,
      `${isIncomplete ? "set at least MESH_NODE and MESH_SERVER; " : ""}see ${REFERENCE}`,
    );
  }
  const { server, engine, capacity, dataDir, ...rest } = parsed.output;
  const { token, tokenFile, joinToken, joinTokenFile, ...same } = rest;
  return {
    ...same,
    serverUrl: server,
    token: token ?? readToken(tokenFile),
    joinToken: joinToken ?? readToken(joinTokenFile),
    dataDir: dataDir ?? DEFAULT_DATA_DIR,
    ...(engine === undefined ? {} : { engine: engineOf(engine) }),
    ...(capacity === undefined
      ? {}
      : { capacity: { cpuMillicores: capacity.cpu, memoryBytes: capacity.memory } }),
  };
}

/** The error for a machine without a container engine; `file` is the host's file, if any. */
export function noEngine(file: string | undefined): StartError {
  const target =
    file === undefined ? "a file host.yaml and start mesh-agent --config host.yaml" : file;
  return new StartError(
    "engine.unreachable",
    "no container engine found on the default sockets",
    "start Docker or Podman, or set MESH_ENGINE_SOCKET; to run Jobs as plain processes of this " +
      `machine, write \`engine: {kind: raw-exec}\` into ${target}`,
  );
}

/** Names the setting and its error, without the value if that may be a credential. */
function describeSetting(issue: v.InferIssue<typeof hostFileSchema>): string {
  const setting = v.getDotPath(issue) ?? "the file";
  const isCredential = /^(token|joinToken|registryCredentials)\b/.test(setting);
  const received = isCredential && issue.input != null ? typeof issue.input : issue.received;
  return `${setting}: ${describeIssue({ ...issue, received })}`;
}

function engineOf(
  engine: NonNullable<v.InferOutput<typeof hostFileSchema>["engine"]>,
): AgentConfig["engine"] {
  if (engine.kind === "raw-exec") return engine;
  return { kind: engine.kind, socketPath: engine.socket };
}

function withEnvironment(
  written: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, unknown>> {
  const set = {
    node: environment.MESH_NODE,
    server: environment.MESH_SERVER,
    token: environment.MESH_TOKEN,
    joinToken: environment.MESH_JOIN_TOKEN,
    dataDir: environment.MESH_AGENT_DATA_DIR,
    hostPrefix: environment.MESH_HOST_PREFIX,
  };
  const socket = environment.MESH_ENGINE_SOCKET;
  const defined = Object.entries(set).filter(([, value]) => value !== undefined && value !== "");
  const engine = socket === undefined ? {} : { engine: { kind: "docker", socket } };
  return { ...written, ...Object.fromEntries(defined), ...engine };
}

function readYaml(file: string): Readonly<Record<string, unknown>> {
  const source = readText(file);
  const document = parseDocument(source, { uniqueKeys: true });
  const space = findLookalikeSpace(document, source, file);
  if (space !== undefined) throw new StartError("config.invalid", space.message, space.help);
  const [error] = document.errors;
  const value: unknown = error === undefined ? document.toJS() : undefined;
  if (typeof value === "object" && value !== null) return value as Record<string, unknown>;
  // The rest of the message quotes the file, which can hold credentials.
  const reason = error?.message.split(/:?\n/)[0];
  throw new StartError(
    "config.invalid",
    `the host file ${file} is invalid: ${reason ?? "expected a map"}`,
    `use YAML or JSON; see ${REFERENCE}`,
  );
}

function readToken(file: string | undefined): string | undefined {
  return file === undefined ? undefined : readText(file).trim();
}

function readText(file: string): string {
  const refuse = (message: string, help: string) => new StartError("config.invalid", message, help);
  return decodeText(readBytes(file), file, refuse);
}

function readBytes(file: string): Uint8Array {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new StartError(
      "config.invalid",
      `${file} cannot be read`,
      "check the path and its permissions",
      error,
    );
  }
}

function isRepository(name: string): boolean {
  const parsed = safeParseImageReference(name);
  return parsed.ok && parsed.value.tag === undefined && parsed.value.digest === undefined;
}

function amount(value: string | number, kind: "cpu" | "memory"): number | undefined {
  try {
    return kind === "cpu"
      ? parseQuantity(value, "cpu").millicores
      : parseQuantity(value, "memory").bytes;
  } catch {
    return undefined;
  }
}
