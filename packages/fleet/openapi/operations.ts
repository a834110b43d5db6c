import {
  heartbeatRequestSchema,
  joinAnswerSchema,
  joinRequestSchema,
  leaseSchema,
  outputRequestSchema,
  pollAnswerSchema,
  pollRequestSchema,
  registerRequestSchema,
  reportsAnswerSchema,
  reportsRequestSchema,
} from "@mesh/protocol";
import {
  applyCronJobQuery,
  applyJobQuery,
  applyModuleQuery,
  cancelRunBody,
  decisionsQuery,
  eventsQuery,
  jobQuery,
  jobsQuery,
  joinTokenBody,
  listQuery,
  nodeBody,
  outputQuery,
  pruneBody,
  pruneQuery,
  resumeBody,
  runsQuery,
  secretBody,
  secretQuery,
  tasksQuery,
  triggerBody,
} from "../src/http/schemas.ts";
import { type QuerySchema, querySchemas, requestSchema, type Schema } from "./schemas.ts";

/** One operation of the API. */
export interface Operation {
  /** What it does, as a short sentence. */
  readonly does: string;
  readonly query?: Readonly<Record<string, Schema>> | undefined;
  /** The required query parameters. */
  readonly needs?: readonly string[] | undefined;
  readonly body?: Schema | undefined;
  /** The schema of a JSON response; absent for an empty one. */
  readonly response?: Schema | undefined;
  /** The content type of a response that is not JSON. */
  readonly type?: string | undefined;
  /** 200, or 202 for an empty response, by default. */
  readonly status?: number | undefined;
  /** It needs no token. */
  readonly isOpen?: true | undefined;
}

/** By the method and the path, as `GET /v1/nodes`. */
export type Operations = Readonly<Record<string, Operation>>;

export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
export const list = (items: Schema): Schema => ({ type: "array", items });
export const object = (properties: Readonly<Record<string, Schema>>): Schema => ({
  type: "object",
  properties,
  required: Object.keys(properties),
});
/** The response of a backfill, or of its preview. */
export const withLeftOut = (properties: Readonly<Record<string, Schema>>): Schema => ({
  ...object(properties),
  properties: {
    ...properties,
    leftOut: { ...ref("Interval"), description: "The occurrences that may have run already." },
  },
});
const text: Schema = { type: "string" };
const nextCursor: Schema = { ...text, description: "The `cursor` of the next page, if any." };
const page = (item: Schema, more: Record<string, Schema> = {}): Schema => ({
  ...object({ items: list(item), nextCursor, ...more }),
  required: ["items"],
});
export const items = (name: string): Schema => page(ref(name));
const limited = (query: QuerySchema = listQuery) => querySchemas(query);

const jobs = "/v1/namespaces/{ns}/jobs";
const JOBS: Operations = {
  [`GET ${jobs}`]: {
    does: "Lists Jobs, newest first",
    query: limited(jobsQuery),
    response: items("JobView"),
  },
  [`POST ${jobs}`]: {
    does: "Creates a Job",
    status: 201,
    body: ref("JobRequest"),
    response: ref("JobView"),
  },
  [`GET ${jobs}/{name}`]: {
    does: "Returns one Job, optionally waiting for an attempt to finish",
    query: limited(jobQuery),
    response: ref("JobView"),
  },
  [`PUT ${jobs}/{name}`]: {
    does: "Applies a Job: creates it, or replaces one that has ended",
    query: limited(applyJobQuery),
    body: ref("JobRequest"),
    response: ref("ApplyAnswer"),
  },
  [`DELETE ${jobs}/{name}`]: { does: "Deletes a Job" },
  [`POST ${jobs}/{name}/cancel`]: { does: "Cancels a Job", response: ref("JobView") },
  "GET /v1/namespaces/{ns}/tasks": {
    does: "Lists the tasks of Jobs, or of one Job",
    query: limited(tasksQuery),
    response: items("TaskView"),
  },
  "GET /v1/output/{run}": {
    does:
      "Returns the output of a task or scheduled container, from a given chunk; " +
      "its secrets are hidden with secrets=hide, and always from a read-only token",
    query: limited(outputQuery),
    response: page(ref("OutputPiece"), {
      isPending: {
        type: "boolean",
        description: "True on an empty page if the run has ended and its node has more to send",
      },
      tail: { ...text, description: "With `isPending`, the last lines of a task's output" },
    }),
  },
};

const crons = "/v1/namespaces/{ns}/cronjobs";
const CRONJOBS: Operations = {
  [`GET ${crons}`]: { does: "Lists CronJobs", query: limited(), response: items("CronJobView") },
  [`POST ${crons}`]: {
    does: "Creates a CronJob",
    status: 201,
    body: ref("CronJobRequest"),
    response: ref("CronJobView"),
  },
  [`GET ${crons}/{name}`]: { does: "Returns one CronJob", response: ref("CronJobView") },
  [`PUT ${crons}/{name}`]: {
    does: "Applies a CronJob: creates or updates it, and records its `owner`",
    query: limited(applyCronJobQuery),
    body: ref("CronJobRequest"),
    response: ref("ApplyAnswer"),
  },
  "GET /v1/owners": {
    does: "Returns the owner of each CronJob that has one",
    response: ref("OwnersView"),
  },
  "POST /v1/namespaces/{ns}/prune": {
    does: "Deletes the CronJobs, waiting Jobs and modules of `owner` that the lists lack",
    query: limited(pruneQuery),
    body: requestSchema(pruneBody),
    response: ref("PruneAnswer"),
  },
  [`DELETE ${crons}/{name}`]: {
    does: "Deletes a CronJob, cancels its waiting runs and keeps its run history",
    response: ref("Deletion"),
  },
  [`POST ${crons}/{name}/suspend`]: {
    does: "Suspends a CronJob",
    response: ref("CronJobView"),
  },
  [`POST ${crons}/{name}/resume`]: {
    does: "Resumes a CronJob; `catchUp` also runs what came due while it was suspended",
    body: requestSchema(resumeBody),
    response: ref("ResumeAnswer"),
  },
  [`POST ${crons}/{name}/trigger`]: {
    does: "Creates a run, which starts in its turn; the same `id` creates only one",
    body: requestSchema(triggerBody),
    response: ref("CronJobView"),
  },
  [`GET ${crons}/{name}/active-runs`]: {
    does: "Returns the runs that have not ended, also those of a deleted CronJob",
    response: ref("ActiveRunsView"),
  },
  [`GET ${crons}/{name}/decisions`]: {
    does: "Lists stored decisions with their evidence, newest first",
    query: limited(decisionsQuery),
    response: items("DecisionView"),
  },
  "GET /v1/runs": {
    does: "Lists runs of CronJobs and of scheduled containers",
    query: limited(runsQuery),
    response: items("RunView"),
  },
};

const MODULES: Operations = {
  "GET /v1/modules": { does: "Lists modules", query: limited(), response: items("ModuleView") },
  "GET /v1/modules/{name}": { does: "Returns one module", response: ref("ModuleView") },
  "GET /v1/modules/{name}/steps": {
    does: "Lists a module's run-once steps that have ended or printed",
    query: limited(),
    response: items("StepView"),
  },
  "POST /v1/modules/{name}/cancel": {
    does: "Asks a node to stop the active run of a module's scheduled step",
    body: requestSchema(cancelRunBody),
    response: ref("ContainerRunView"),
  },
  "PUT /v1/modules/{name}": {
    does: "Applies a module: creates or updates it",
    query: limited(applyModuleQuery),
    body: ref("ModuleRequest"),
    response: ref("ApplyAnswer"),
  },
  "DELETE /v1/modules/{name}": { does: "Deletes a module and removes it from its nodes" },
  "PUT /v1/modules/{name}/nodes/{node}": {
    does: "Assigns a module to a node",
    response: ref("ModuleView"),
  },
  "DELETE /v1/modules/{name}/nodes/{node}": {
    does: "Unassigns a module from a node",
    response: ref("ModuleView"),
  },
};

const NODES: Operations = {
  "GET /v1/nodes": { does: "Lists nodes", query: limited(), response: items("NodeView") },
  "GET /v1/nodes/{name}": { does: "Returns one node", response: ref("NodeView") },
  "PUT /v1/nodes/{name}": {
    does: "Cordons or uncordons a node",
    body: requestSchema(nodeBody),
    response: ref("NodeView"),
  },
  "POST /v1/nodes/{name}/sync": {
    does: "Replaces the modules of a node that is ahead of the server with the server's",
    response: ref("NodeView"),
  },
  "DELETE /v1/nodes/{name}": {
    does: "Removes a node that is not ready, with its token, modules and volume claims",
  },
  "GET /v1/nodes/{name}/tasks": {
    does: "Lists a node's active tasks",
    query: limited(),
    response: items("TaskView"),
  },
  "GET /v1/nodes/{name}/claims": {
    does: "Lists the volume claims on a node",
    query: limited(),
    response: items("ClaimView"),
  },
  "DELETE /v1/nodes/{name}/token": {
    does: "Revokes a node's token and the join token it used",
  },
  "POST /v1/join-tokens": {
    does: "Creates a join token",
    status: 201,
    body: requestSchema(joinTokenBody),
    response: ref("JoinToken"),
  },
};

const namespace = "/v1/namespaces/{ns}";
const SERVER: Operations = {
  "GET /v1/health": { does: "Returns the server's health", response: ref("HealthView") },
  "GET /metrics": { does: "Returns Prometheus metrics", type: "text/plain" },
  "GET /v1/backup": {
    does: "Returns the whole state as a SQLite file, secrets included; not with PostgreSQL",
    type: "application/vnd.sqlite3",
  },
  "GET /v1/events": {
    does: "Lists events after an id, oldest first, and waits for the first",
    query: limited(eventsQuery),
    response: items("EventView"),
  },
  "GET /v1/namespaces": {
    does: "Lists namespaces",
    query: limited(),
    response: page(text),
  },
  [`PUT ${namespace}`]: { does: "Creates a namespace", response: object({ name: text }) },
  [`GET ${namespace}/claims`]: {
    does: "Lists volume claims",
    query: limited(),
    response: items("ClaimView"),
  },
  [`GET ${namespace}/claims/{name}`]: {
    does: "Returns a volume claim",
    response: ref("ClaimView"),
  },
  [`DELETE ${namespace}/claims/{name}`]: {
    does: "Begins to delete a volume claim with its data",
    status: 202,
    response: ref("ClaimView"),
  },
  [`GET ${namespace}/secrets`]: {
    does: "Lists the names and keys of secrets, never their values",
    query: limited(),
    response: items("SecretView"),
  },
  [`PUT ${namespace}/secrets/{name}`]: {
    does: "Sets keys of a secret; other keys are removed unless keepOthers is true",
    body: requestSchema(secretBody),
    response: object({ name: text, keys: list(text) }),
  },
  [`DELETE ${namespace}/secrets/{name}`]: {
    does: "Deletes a secret, or only the comma-separated keys in the query, unless in use",
    query: limited(secretQuery),
  },
};

const lease = requestSchema(leaseSchema);
const AGENTS: Operations = {
  "POST /v1/agent/join": {
    does: "Exchanges a join token for a node token",
    isOpen: true,
    body: requestSchema(joinRequestSchema),
    response: requestSchema(joinAnswerSchema),
  },
  "POST /v1/agent/register": {
    does: "Registers a node",
    body: requestSchema(registerRequestSchema),
    response: lease,
  },
  "POST /v1/agent/heartbeat": {
    does: "Renews the lease of a node",
    body: requestSchema(heartbeatRequestSchema),
    response: lease,
  },
  "POST /v1/agent/work": {
    does: "Long-polls up to 25 seconds for changes to the node's assignments",
    body: requestSchema(pollRequestSchema),
    response: requestSchema(pollAnswerSchema),
  },
  "POST /v1/agent/reports": {
    does: "Accepts status reports from a node",
    body: requestSchema(reportsRequestSchema),
    response: requestSchema(reportsAnswerSchema),
  },
  "POST /v1/agent/output": {
    does: "Accepts output of tasks and scheduled containers",
    body: requestSchema(outputRequestSchema),
    response: object({}),
  },
};

/** Everything under `/v1`, by its subject. */
export const V1 = { JOBS, CRONJOBS, MODULES, NODES, SERVER, AGENTS };
