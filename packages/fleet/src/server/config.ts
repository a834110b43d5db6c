import { describeIssue, isLabel } from "@mesh/input";
import type { SchedulerOptions } from "@mesh/scheduler";
import * as v from "valibot";
import { stringMap } from "../admission/string-map.ts";
import { StartError } from "../errors/start-error.ts";
import { ANONYMOUS, OPERATOR } from "../http/actor.ts";
import { type Ceilings, OUTPUT_LIMITS, type OutputLimits } from "../model/settings.ts";
import { httpUrl, type ReceiverConfig, receiver } from "../webhooks/receivers.ts";

const LEVELS = ["silent", "fatal", "error", "warn", "info", "debug", "trace"] as const;

export interface ServerConfig {
  /** Where the state is kept in a file; made where it is missing. */
  readonly dataDir?: string | undefined;
  /** The PostgreSQL that keeps the state instead; any number of servers can share it. */
  readonly databaseUrl?: string | undefined;
  /** `127.0.0.1` if absent. */
  readonly host?: string | undefined;
  /** 7373 if absent; 0 takes any that is free. */
  readonly port?: number | undefined;
  /** Files with the certificate, its chain included, and its key. Without them it serves HTTP. */
  readonly tls?: { readonly certificate: string; readonly key: string } | undefined;
  /** Serves without a token, on loopback only. */
  readonly dev?: boolean | undefined;
  readonly operatorToken?: string | undefined;
  /** Tokens with full access, by the name that events give as their actor. */
  readonly tokens?: Readonly<Record<string, string>> | undefined;
  /** Tokens that can only read, by name. */
  readonly readOnlyTokens?: Readonly<Record<string, string>> | undefined;
  /** By node: the token of its agent. Nodes can also join with a token that `mesh` makes. */
  readonly nodeTokens?: Readonly<Record<string, string>> | undefined;
  /** How long a node may be silent before it gets no new tasks; 30 if absent. */
  readonly leaseSeconds?: number | undefined;
  /** How long before its tasks are lost. If absent, 300, or a longer `leaseSeconds`. */
  readonly disconnectToleranceSeconds?: number | undefined;
  /** How many days finished Jobs (7), the ledger (90) and evidence (30) are kept. */
  readonly keepDays?: SchedulerOptions["keepDays"];
  /** None if absent. */
  readonly ceilings?: Ceilings | undefined;
  /** Webhook receivers for failed runs, late schedules and other problems. */
  readonly notify?: readonly ReceiverConfig[] | undefined;
  /** Requested about once a minute while the server is healthy, for an outside monitor. */
  readonly heartbeatUrl?: string | undefined;
  /** Where users open the dashboard. Without it, notifications have no link. */
  readonly publicUrl?: string | undefined;
  /** How much is kept of what runs print. */
  readonly output?: Partial<OutputLimits> | undefined;
  readonly log?: (typeof LEVELS)[number] | undefined;
  /** The time of day, for tests; only with a data folder. The machine's clock if absent. */
  readonly now?: (() => number) | undefined;
}

const token = v.pipe(
  v.string("must be a string"),
  v.minLength(16, "must have at least 16 characters"),
  v.regex(/^[!-~]+$/, "must be printable ASCII without spaces"),
);

const tokenName = v.pipe(
  v.string(),
  v.regex(
    /^[A-Za-z0-9][\w.@-]{0,62}$/,
    "the name must be 1 to 63 letters, digits or inner . _ @ -",
  ),
  v.check((name) => name !== OPERATOR && name !== ANONYMOUS, "the name is reserved"),
);

/** No agent could register under another one. */
const nodeName = v.pipe(
  v.string(),
  v.check(isLabel, "must be lower-case letters, digits and inner hyphens, at most 63"),
);

const file = v.pipe(v.string(), v.minLength(1, "must not be empty"));

const size = (least: number, absent: number) =>
  v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(least)), absent);
const outputLimits = v.strictObject({
  ofRun: size(200_000, OUTPUT_LIMITS.ofRun),
  ofAll: size(1_000_000, OUTPUT_LIMITS.ofAll),
  days: size(1, OUTPUT_LIMITS.days),
});

const seconds = v.pipe(v.number(), v.minValue(1), v.maxValue(86_400));
const days = v.pipe(v.number(), v.minValue(0), v.maxValue(100_000));

/** The length leaves room for the rest of a chat message. */
const publicUrl = v.pipe(
  httpUrl,
  v.check((url) => !/[?#]/.test(url), "must have no query or fragment"),
  v.check(
    (url) => !URL.canParse(url) || new URL(url).href.length <= 200,
    "must have at most 200 characters",
  ),
);

const schema = v.strictObject({
  dataDir: v.optional(file),
  databaseUrl: v.optional(
    v.pipe(v.string(), v.regex(/^postgres(ql)?:\/\//, "must begin with postgres://")),
  ),
  host: v.optional(v.pipe(v.string(), v.minLength(1)), "127.0.0.1"),
  port: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(65_535)), 7373),
  tls: v.optional(v.strictObject({ certificate: file, key: file })),
  dev: v.optional(v.boolean(), false),
  operatorToken: v.optional(token),
  tokens: v.optional(stringMap(tokenName, token), {}),
  readOnlyTokens: v.optional(stringMap(tokenName, token), {}),
  nodeTokens: v.optional(stringMap(nodeName, token), {}),
  leaseSeconds: v.optional(seconds),
  disconnectToleranceSeconds: v.optional(seconds),
  keepDays: v.optional(
    v.strictObject({
      jobs: v.optional(days, 7),
      ledger: v.optional(days),
      evidence: v.optional(days),
    }),
    {},
  ),
  ceilings: v.optional(
    v.strictObject({
      startsPerSecond: v.optional(v.pipe(v.number(), v.minValue(0.001), v.maxValue(1e6))),
      runningTasksPerNamespace: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
    }),
    {},
  ),
  notify: v.optional(v.array(receiver, "must be a list of receivers"), []),
  heartbeatUrl: v.optional(httpUrl),
  publicUrl: v.optional(publicUrl),
  output: v.optional(outputLimits, {}),
  log: v.optional(v.picklist(LEVELS), "info"),
});

/** Returns the settings with their defaults, or throws a `StartError`. */
export function checkConfig({ now, ...config }: ServerConfig) {
  const result = v.safeParse(schema, config);
  if (!result.success) throw invalidConfig(result.issues);
  const checked = result.output;
  const { dataDir, databaseUrl, dev, host } = checked;
  if ((dataDir === undefined) === (databaseUrl === undefined)) {
    const both = "both a data folder and a database are set";
    throw new StartError(
      "config.invalid",
      dataDir === undefined ? "no storage is configured" : both,
      "set MESH_DATA_DIR for a file, or MESH_DATABASE_URL for PostgreSQL, and only one of them",
    );
  }
  if (dev && !isLoopback(host)) {
    throw new StartError(
      "auth.dev-not-loopback",
      `dev mode has no authentication, and ${host} is not a loopback address`,
      "use 127.0.0.1, or disable dev mode and set an operator token",
    );
  }
  checkTokens(checked);
  const { disconnectToleranceSeconds = Math.max(300, checked.leaseSeconds ?? 0) } = checked;
  const { leaseSeconds = Math.min(30, disconnectToleranceSeconds) } = checked;
  if (disconnectToleranceSeconds < leaseSeconds) {
    const text = `disconnectToleranceSeconds is shorter than the lease of ${leaseSeconds} seconds`;
    throw new StartError("config.invalid", text, "raise it, or lower leaseSeconds");
  }
  return { ...checked, leaseSeconds, disconnectToleranceSeconds, now };
}

function checkTokens(settings: v.InferOutput<typeof schema>): void {
  const { dev, operatorToken, tokens, readOnlyTokens, nodeTokens } = settings;
  const full = [operatorToken, ...Object.values(tokens)].filter((one) => one !== undefined);
  const readOnly = Object.values(readOnlyTokens);
  if (full.length === 0 && readOnly.length > 0) {
    const text = "only read-only tokens are set, so nobody could change anything";
    throw new StartError("auth.missing", text, "set MESH_OPERATOR_TOKEN or MESH_TOKENS, too");
  }
  if (full.length === 0 && !dev) {
    throw new StartError(
      "auth.missing",
      "no operator token is set",
      "set MESH_OPERATOR_TOKEN (16 characters or more), or use MESH_DEV=1 on loopback",
    );
  }
  const all = [...full, ...readOnly, ...Object.values(nodeTokens)];
  if (new Set(all).size !== all.length) {
    const text = "two of the tokens are the same";
    throw new StartError("config.invalid", text, "give each name and each node its own token");
  }
  const repeated = Object.keys(tokens).find((name) => Object.hasOwn(readOnlyTokens, name));
  if (repeated !== undefined) {
    const text = `${repeated} is in both tokens and readOnlyTokens`;
    throw new StartError("config.invalid", text, "remove or rename one of the two");
  }
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.[0-9]{1,3}){3}$/.test(host);
}

const HAS_VARIABLE =
  /^(dataDir|\w+Url|host|port|(tls|keepDays)\.\w+|operatorToken|dev|\w+Seconds|log)$/;

/** A setting's name in the file, and that of its variable if it has one. */
function nameOf(path: string): string {
  if (path.startsWith("tokens.")) return `${path} (MESH_TOKENS)`;
  if (path.startsWith("readOnlyTokens.")) return `${path} (MESH_READ_ONLY_TOKENS)`;
  if (!HAS_VARIABLE.test(path)) return path;
  const words = path.replace(".", "_").replaceAll(/[A-Z]/g, (letter) => `_${letter}`);
  return `${path} (MESH_${words.toUpperCase()})`;
}

function invalidConfig(issues: readonly v.BaseIssue<unknown>[]): StartError {
  const lines = issues.map(
    (issue) => `${nameOf(v.getDotPath(issue) ?? "settings")}: ${describeIssue(issue)}`,
  );
  const help = "see docs/reference/configuration.md";
  return new StartError("config.invalid", lines.join("; "), help);
}
