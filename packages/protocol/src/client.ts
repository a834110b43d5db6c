import type { CronJobManifest, JobManifest, ModuleManifest } from "@mesh/declaration";
import type {
  HeartbeatRequest,
  JoinRequest,
  Lease,
  OutputRequest,
  PollAnswer,
  PollRequest,
  RegisterRequest,
  ReportsAnswer,
  ReportsRequest,
} from "./agent-link.ts";
import {
  joinAnswerSchema,
  leaseSchema,
  pollAnswerSchema,
  reportsAnswerSchema,
} from "./agent-link.ts";
import { type DashboardCalls, dashboardCalls } from "./dashboard-calls.ts";
import { apiError, linkError } from "./errors.ts";
import { ALL, type ListPage, lister } from "./lists.ts";
import { parse } from "./parse.ts";
import { at, withQuery } from "./paths.ts";
import type {
  ActiveRunsView,
  ApplyAnswer,
  ApplyCronJobOptions,
  ApplyJobOptions,
  ApplyModuleOptions,
  ClaimView,
  ContainerRunView,
  CronJobView,
  DecisionView,
  Deletion,
  EventView,
  HealthView,
  JobView,
  JoinToken,
  ModuleView,
  NodeView,
  OutputPiece,
  OwnersView,
  PruneAnswer,
  PruneOptions,
  ReceiverResult,
  ResumeAnswer,
  RunView,
  SecretView,
  StepView,
  TaskView,
} from "./views.ts";

/** The part of the standard `fetch` function that the client uses. */
export type Fetch = (
  url: string,
  init: {
    method: string;
    headers: Record<string, string>;
    body?: string;
    // biome-ignore lint/suspicious/noExplicitAny: AbortSignal is the platform's, not ES2025's
    signal?: any;
  },
) => Promise<{ status: number; text(): Promise<string> }>;

/** How long the server may wait for a change before it responds, and what ends the wait early. */
interface Wait {
  readonly waitSeconds?: number | undefined;
  readonly signal?: unknown;
}

type OutputQuery = Wait & {
  from?: number | undefined;
  /** Without it, the run's secrets are hidden only from a read-only token. */
  secrets?: "hide" | "show" | undefined;
};

/**
 * The calls for operators and the calls for agents. Each is one route of the HTTP API.
 * A list without a `limit` option is returned whole. The others return one page by default, and
 * follow cursors up to a given `limit`, which may be `Infinity`.
 */
export interface MeshClient extends DashboardCalls {
  /** How the server does, also while it is failing. */
  health(): Promise<HealthView>;
  namespaces(): Promise<readonly string[]>;
  createNamespace(namespace: string): Promise<void>;
  /** Has the server try every webhook receiver, and its heartbeat if it has one. */
  testNotification(): Promise<{
    readonly receivers: readonly ReceiverResult[];
    readonly heartbeat?: Pick<ReceiverResult, "isDelivered" | "reason">;
  }>;
  secrets(namespace: string): Promise<readonly SecretView[]>;
  /** Sets keys of a secret; the others go, unless they are kept. A Job reads the key `value`. */
  setSecret(
    namespace: string,
    name: string,
    values: Readonly<Record<string, string>>,
    options?: { keepOthers?: boolean | undefined },
  ): Promise<void>;
  /** Deletes a secret, or only these keys. The server refuses if one of them is in use. */
  deleteSecret(namespace: string, name: string, ...keys: readonly string[]): Promise<void>;
  claims(namespace: string): Promise<readonly ClaimView[]>;
  claim(namespace: string, name: string): Promise<ClaimView>;
  /** Begins to delete a volume claim. It is listed until its node has removed the data. */
  deleteClaim(namespace: string, name: string): Promise<ClaimView>;
  createJob(namespace: string, manifest: JobManifest): Promise<JobView>;
  applyJob(ns: string, manifest: JobManifest, options?: ApplyJobOptions): Promise<ApplyAnswer>;
  jobs(
    namespace: string,
    filter?: { only?: "failed" | undefined; since?: number | undefined; limit?: number },
  ): Promise<readonly JobView[]>;
  /** With `endOf`, the server waits until that attempt has ended. */
  job(namespace: string, nameOrId: string, wait?: Wait & { endOf: number }): Promise<JobView>;
  deleteJob(namespace: string, nameOrId: string): Promise<void>;
  cancelJob(namespace: string, nameOrId: string): Promise<JobView>;
  createCronJob(namespace: string, manifest: CronJobManifest): Promise<CronJobView>;
  applyCronJob(
    ns: string,
    manifest: CronJobManifest,
    options?: ApplyCronJobOptions,
  ): Promise<ApplyAnswer>;
  owners(): Promise<OwnersView>;
  /** With `preview` it changes nothing, and a read-only token may call it. */
  prune(namespace: string, options: PruneOptions & { preview?: boolean }): Promise<PruneAnswer>;
  cronJobs(namespace: string): Promise<readonly CronJobView[]>;
  cronJob(namespace: string, name: string): Promise<CronJobView>;
  activeRuns(namespace: string, name: string): Promise<ActiveRunsView>;
  deleteCronJob(namespace: string, name: string): Promise<Deletion>;
  suspendCronJob(namespace: string, name: string): Promise<CronJobView>;
  resumeCronJob(
    namespace: string,
    name: string,
    options?: { catchUp?: boolean | undefined },
  ): Promise<ResumeAnswer>;
  triggerCronJob(
    namespace: string,
    name: string,
    options?: { id?: string | undefined },
  ): Promise<CronJobView>;
  decisions(
    namespace: string,
    name: string,
    options?: { limit?: number | undefined },
  ): Promise<readonly DecisionView[]>;
  /** The tasks, newest first. `job` is the id of a Job and returns only its tasks. */
  tasks(
    namespace: string,
    filter?: { job?: string | undefined; limit?: number | undefined },
  ): Promise<readonly TaskView[]>;
  /**
   * What a run has printed, from piece `from` on. `run` is the id of a task or of a container's
   * run. While there is nothing, the server waits up to `waitSeconds` before it responds.
   */
  output(
    run: string,
    options?: { limit?: number | undefined } & OutputQuery,
  ): Promise<readonly OutputPiece[]>;
  /**
   * Up to 100 pieces of `output`. If there are none, `isPending` tells that the run has ended and
   * its node has more to send, and `tail` has a task's last lines.
   */
  outputPage(
    run: string,
    options?: OutputQuery,
  ): Promise<{
    readonly items: readonly OutputPiece[];
    readonly isPending?: boolean;
    readonly tail?: string;
  }>;
  /** `only` leaves runs that failed, or occurrences that were missed, or both. */
  runs(filter?: {
    namespace?: string | undefined;
    schedule?: string | undefined;
    module?: string | undefined;
    /** Like `node`, it needs `module`. */
    container?: string | undefined;
    node?: string | undefined;
    only?: "failed" | "missed" | "failed,missed" | undefined;
    since?: number | undefined;
    limit?: number | undefined;
  }): Promise<readonly RunView[]>;
  applyModule(manifest: ModuleManifest, options?: ApplyModuleOptions): Promise<ApplyAnswer>;
  modules(): Promise<readonly ModuleView[]>;
  module(name: string): Promise<ModuleView>;
  /** The run-once steps that have ended or printed, also those of a deleted module. */
  moduleSteps(name: string): Promise<readonly StepView[]>;
  /**
   * Asks a node to stop the one active run of the module's scheduled steps that matches. Returns
   * that run, which stays `started` until the node reports its end.
   */
  cancelModuleRun(
    name: string,
    run: { container?: string | undefined; node?: string | undefined; runId?: string | undefined },
  ): Promise<ContainerRunView>;
  deleteModule(name: string): Promise<void>;
  assignModule(name: string, node: string): Promise<ModuleView>;
  unassignModule(name: string, node: string): Promise<ModuleView>;
  nodes(): Promise<readonly NodeView[]>;
  node(name: string): Promise<NodeView>;
  /** The tasks of Jobs that the node has now, the oldest first. */
  nodeTasks(name: string): Promise<readonly TaskView[]>;
  /** The volume claims on the node, of all namespaces. */
  nodeClaims(name: string): Promise<readonly ClaimView[]>;
  /** A cordoned node gets no new tasks. Those that it has go on. */
  cordonNode(name: string, cordoned: boolean): Promise<NodeView>;
  /** Replaces the modules of a node that is `ahead` with the server's. */
  syncNode(name: string): Promise<NodeView>;
  /** Removes a node that is not ready, with its token, modules and volume claims. */
  removeNode(name: string): Promise<void>;
  /** Ends the node's token. The node can join again with a new join token. */
  revokeNode(name: string): Promise<void>;
  /** A token with which new nodes can join. It expires after a day unless you give a time. */
  createJoinToken(options?: { expiresSeconds?: number | undefined }): Promise<JoinToken>;
  events(
    options: { after: number; limit?: number | undefined } & Wait,
  ): Promise<readonly EventView[]>;
  /** Gets the node's own token in exchange for one that an operator has made for new nodes. */
  join(request: JoinRequest): Promise<{ readonly token: string }>;
  register(request: RegisterRequest): Promise<Lease>;
  heartbeat(request: HeartbeatRequest): Promise<Lease>;
  poll(request: PollRequest, options?: { signal?: unknown }): Promise<PollAnswer>;
  report(request: ReportsRequest): Promise<ReportsAnswer>;
  sendOutput(request: OutputRequest): Promise<void>;
}

/**
 * A client for one server, which sends its requests with the given `fetch`.
 * Each call rejects with an `ApiError` if the server refuses the request (status 4xx or 5xx), and
 * with a `LinkError` if there is no response or no valid one: see `isApiError` and `isLinkError`.
 */
export function createClient(options: {
  baseUrl: string;
  fetch: Fetch;
  token?: string | undefined;
}): MeshClient {
  const { call, list, readPage } = caller(options);
  const job = (ns: string, name?: string) => at("namespaces", ns, "jobs", name);
  const secret = (ns: string, name?: string) => at("namespaces", ns, "secrets", name);
  const cron = (ns: string, name?: string, verb?: string) =>
    at("namespaces", ns, "cronjobs", name, verb);
  return {
    health: () => call("GET", at("health")),
    ...dashboardCalls(call, list),
    namespaces: () => list(at("namespaces"), ALL),
    createNamespace: (ns) => call("PUT", at("namespaces", ns)),
    testNotification: () => call("POST", at("test-notification"), {}),
    secrets: (ns) => list(secret(ns), ALL),
    setSecret: (ns, name, values, o) => call("PUT", secret(ns, name), { values, ...o }),
    deleteSecret: (ns, name, ...keys) =>
      call(
        "DELETE",
        withQuery(secret(ns, name), { key: keys.length === 0 ? undefined : keys.join() }),
      ),
    claims: (ns) => list(at("namespaces", ns, "claims"), ALL),
    claim: (ns, name) => call("GET", at("namespaces", ns, "claims", name)),
    deleteClaim: (ns, name) => call("DELETE", at("namespaces", ns, "claims", name)),
    createJob: (ns, manifest) => call("POST", job(ns), manifest),
    applyJob: (ns, manifest, o) =>
      call("PUT", withQuery(job(ns, manifest.name), { ...o }), manifest),
    jobs: (ns, filter) => list(job(ns), filter),
    job: (ns, name, { signal, ...o }: Wait = {}) =>
      call("GET", withQuery(job(ns, name), o), undefined, signal),
    deleteJob: (ns, name) => call("DELETE", job(ns, name)),
    cancelJob: (ns, name) => call("POST", at("namespaces", ns, "jobs", name, "cancel")),
    createCronJob: (ns, manifest) => call("POST", cron(ns), manifest),
    applyCronJob: (ns, manifest, o) =>
      call("PUT", withQuery(cron(ns, manifest.name), { ...o }), manifest),
    owners: () => call("GET", at("owners")),
    prune: (ns, { preview, ...o }) =>
      call("POST", withQuery(at("namespaces", ns, "prune"), { preview }), o),
    cronJobs: (ns) => list(cron(ns), ALL),
    cronJob: (ns, name) => call("GET", cron(ns, name)),
    activeRuns: (ns, name) => call("GET", cron(ns, name, "active-runs")),
    deleteCronJob: (ns, name) => call("DELETE", cron(ns, name)),
    suspendCronJob: (ns, name) => call("POST", cron(ns, name, "suspend")),
    resumeCronJob: (ns, name, o) => call("POST", cron(ns, name, "resume"), { ...o }),
    triggerCronJob: (ns, name, o) => call("POST", cron(ns, name, "trigger"), { ...o }),
    decisions: (ns, name, o) => list(cron(ns, name, "decisions"), o),
    tasks: (ns, filter) => list(at("namespaces", ns, "tasks"), filter),
    output: (run, o) => list(at("output", run), o),
    outputPage: (run, { signal, ...o } = {}) => readPage(withQuery(at("output", run), o), signal),
    runs: (filter) => list(at("runs"), filter),
    applyModule: (manifest, o) =>
      call("PUT", withQuery(at("modules", manifest.module), { ...o }), manifest),
    modules: () => list(at("modules"), ALL),
    module: (name) => call("GET", at("modules", name)),
    moduleSteps: (name) => list(at("modules", name, "steps"), ALL),
    cancelModuleRun: (name, run) => call("POST", at("modules", name, "cancel"), run),
    deleteModule: (name) => call("DELETE", at("modules", name)),
    assignModule: (name, node) => call("PUT", at("modules", name, "nodes", node)),
    unassignModule: (name, node) => call("DELETE", at("modules", name, "nodes", node)),
    nodes: () => list(at("nodes"), ALL),
    node: (name) => call("GET", at("nodes", name)),
    nodeTasks: (name) => list(at("nodes", name, "tasks"), ALL),
    nodeClaims: (name) => list(at("nodes", name, "claims"), ALL),
    cordonNode: (name, cordoned) => call("PUT", at("nodes", name), { cordoned }),
    syncNode: (name) => call("POST", at("nodes", name, "sync")),
    removeNode: (name) => call("DELETE", at("nodes", name)),
    revokeNode: (name) => call("DELETE", at("nodes", name, "token")),
    createJoinToken: (o) => call("POST", at("join-tokens"), { ...o }),
    events: (o) => list(at("events"), o),
    join: async (r) => parse(joinAnswerSchema, await call("POST", at("agent", "join"), r)),
    register: async (r) => parse(leaseSchema, await call("POST", at("agent", "register"), r)),
    heartbeat: async (r) => parse(leaseSchema, await call("POST", at("agent", "heartbeat"), r)),
    poll: async (r, o) =>
      parse(pollAnswerSchema, await call("POST", at("agent", "work"), r, o?.signal)) as PollAnswer,
    report: async (r) => parse(reportsAnswerSchema, await call("POST", at("agent", "reports"), r)),
    sendOutput: (r) => call("POST", at("agent", "output"), r),
  };
}

function caller(options: { baseUrl: string; fetch: Fetch; token?: string | undefined }) {
  const base = options.baseUrl.replace(/\/+$/, "");
  const call = async <T>(
    method: string,
    path: string | undefined,
    body?: unknown,
    signal?: unknown,
  ): Promise<T> => {
    if (path === undefined) throw apiError(404, invalidName);
    const { status, text } = await options
      .fetch(base + path, {
        method,
        headers: {
          accept: "application/json",
          ...(body === undefined ? {} : { "content-type": "application/json" }),
          ...(options.token === undefined ? {} : { authorization: `Bearer ${options.token}` }),
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        ...(signal === undefined ? {} : { signal }),
      })
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch((cause: unknown) => Promise.reject(linkError(base, cause)));
    const value = readJson(base, status, text);
    const isSuccess = (status >= 200 && status < 300) || isHealth(status, value);
    if (!isSuccess) {
      const isJoin = path === at("agent", "join");
      const given = options.token === undefined ? "no token" : "token";
      throw apiError(status, value, isJoin ? "join token" : given);
    }
    return value as T;
  };
  const readPage = async <T>(path: string | undefined, signal: unknown): Promise<ListPage<T>> => {
    const response = await call<ListPage<T> | undefined>("GET", path, undefined, signal);
    if (Array.isArray(response?.items)) return response;
    throw linkError(base, new TypeError("the response has no list of items"));
  };
  return { call, readPage, list: lister(readPage) };
}

/** A server that is not well says so with a status that every monitor understands. */
const isHealth = (status: number, value: unknown): boolean =>
  status === 503 && (value as Partial<HealthView> | undefined)?.status === "failing";

const invalidName = { error: { code: "not-found", message: "there is nothing with this name" } };

function readJson(base: string, status: number, text: string): unknown {
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    // What common web servers say to plain HTTP on a port for TLS.
    const isForTls = status === 400 && /HTTPS (server|port)|SSL-enabled/.test(text);
    const reason = isForTls ? "plain HTTP was sent" : `the response (status ${status}) is not JSON`;
    throw linkError(base, new SyntaxError(reason));
  }
}
