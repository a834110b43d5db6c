/**
 * The messages between the agent of a host and the server.
 *
 * A response to a poll contains what is new for the node. An agent that may have missed a response
 * asks for everything, so that a lost or repeated response does no harm. The agent reports what has
 * happened on its host. Each report has an id, and the agent sends it again until the server
 * acknowledges it.
 */
import type { HostDeclaration } from "@mesh/declaration";
import * as v from "valibot";
import { count, exitCode, instant, list, name, stringMap, text } from "./fields.ts";

/**
 * The version of these messages that this release's agent understands. Agents refuse unknown
 * fields, so the server sends those of a later version only to a node that has registered with it.
 */
export const AGENT_PROTOCOL = 8;

/** The start of the line that an agent adds to an output of which an unknown amount was lost. */
export const LOSS_NOTICE = "mesh: some output may be missing: ";

/** An agent sends a heartbeat at least this often, however long its lease is. */
export const HEARTBEAT_MS = 7_500;

const limit = v.union([count, v.literal("none")]);
const toleranceSeconds = v.pipe(v.number(), v.minValue(0), v.maxValue(86_400));

/** The program with which the node runs containers. `raw-exec` runs plain processes instead. */
export const engineSchema = v.strictObject({
  kind: v.picklist(["docker", "podman", "raw-exec", "simulated"]),
  version: text,
});

/** The label under which placement finds the `kind` of each node's engine. */
export const ENGINE_LABEL = "mesh/engine";

/** The label in which an agent lists the limits that its engine cannot enforce, as `cpu,memory`. */
export const UNENFORCED_LABEL = "mesh/unenforced-limits";

/** The limits that the engine of a node with these labels cannot enforce. */
export const unenforcedLimitsOf = (labels: Readonly<Record<string, string>>): readonly string[] =>
  labels[UNENFORCED_LABEL]?.split(",") ?? [];

/** What the host's policy lets Jobs ask for. Only the names leave the host. */
const offersSchema = v.strictObject({
  folders: list(v.strictObject({ name, writable: v.boolean() }), 1000),
  networks: list(name, 1000),
  users: v.optional(list(name, 1000)),
});

/** Who sends a request. */
const sender = {
  node: name,
  /** The same after a restart of the agent, but not after a reboot or on a clone. */
  agentId: v.optional(name),
};

/**
 * `POST /v1/agent/register`: adds the node or updates its data. It is safe to repeat, and is
 * refused while another agent may be using the node.
 */
export const registerRequestSchema = v.strictObject({
  ...sender,
  labels: stringMap(4096),
  capacity: v.strictObject({ cpuMillicores: count, memoryBytes: count }),
  engine: engineSchema,
  agentVersion: text,
  zoneData: text,
  /** 1 if absent. The server refuses a version below 7. */
  protocol: v.optional(v.pipe(count, v.minValue(1), v.maxValue(1000))),
  offers: v.optional(offersSchema),
  /** The folder that holds the node's volume claims. */
  volumesFolder: v.optional(text),
  /** The tasks that the agent's journal records as started or ended. */
  startedTasks: v.optional(list(name, 10_000)),
});

/** How far the node has applied its declaration. A failed or skipped run does not change it. */
export const nodeStatusSchema = v.strictObject({
  generation: count,
  applied: v.boolean(),
  current: v.boolean(),
  problems: list(
    v.strictObject({ module: name, key: v.optional(text), code: text, message: text }),
    200,
  ),
  /** Why the node cannot run work now, such as a stopped engine or a full disk. */
  unhealthy: v.optional(text),
});

/** `POST /v1/agent/heartbeat`: renews the node's lease and sends its status. */
export const heartbeatRequestSchema = v.strictObject({
  ...sender,
  status: nodeStatusSchema,
  /** The results of the lease's `deleteClaims`. */
  deletedClaims: v.optional(list(v.strictObject({ id: name, error: v.optional(text) }), 100)),
  /** When it was sent, on the server's clock. It may arrive much later. */
  serverTime: v.optional(instant),
  /** Tasks that may have ended by then, and whose end the server may not know yet. */
  endingTasks: v.optional(list(name, 10_000)),
});

/**
 * `POST /v1/agent/join`: gives the node a token of its own. `joinToken` is one that an operator has
 * made for new nodes.
 */
export const joinRequestSchema = v.strictObject({ node: name, joinToken: text });
export const joinAnswerSchema = v.strictObject({ token: text });

/**
 * `POST /v1/agent/work`: waits until there is something new for the node. Without `isCurrent` it
 * gets a response at once, with everything that the node should have.
 */
export const pollRequestSchema = v.strictObject({
  ...sender,
  /** The generation of the declaration that the node got last, whether or not it refused it. */
  generation: v.optional(count),
  /**
   * The modules of the declaration that the node accepted last, in a poll without `isCurrent`.
   * `hash` is the hexadecimal SHA-256 of the hashes of a module's resources, joined with commas.
   */
  modules: v.optional(list(v.strictObject({ module: name, hash: name }), 10_000)),
  /** The node has got every response since the last one that had everything. */
  isCurrent: v.optional(v.boolean()),
  /** Tasks that the node is already stopping: it need not be asked again. */
  stopping: v.optional(list(name, 1000)),
  /** The `revision` of the `stepSecrets` that the node got last. */
  secretsRevision: v.optional(name),
  /** The `nodesVersion` of the last response with `isWhole` that the node has accepted. */
  nodesVersion: v.optional(instant),
  /** In a poll without `isCurrent`, the tasks that have not ended, and are not being stopped. */
  liveTasks: v.optional(list(name, 10_000)),
});

const failureReason = v.picklist([
  "nodeLost",
  "outOfMemory",
  "neverStarted",
  "deadlineExceeded",
  "engineError",
  "unknown",
]);

/** The new status of a task. `stopped` always has an exit code, `failed` only if it is known. */
const taskReport = v.variant("status", [
  v.strictObject({
    status: v.picklist(["running", "healthy"]),
    containerId: v.optional(text),
  }),
  v.strictObject({ status: v.literal("stopped"), exitCode }),
  v.strictObject({
    status: v.literal("failed"),
    exitCode: v.optional(exitCode),
    reason: v.optional(failureReason),
    message: v.optional(text),
  }),
  v.strictObject({ status: v.literal("removed") }),
]);

/** What happened to an occurrence of a scheduled container, or to several that were missed. */
export const runRecordSchema = v.variant("outcome", [
  v.strictObject({
    outcome: v.literal("started"),
    runId: name,
    occurrenceAt: instant,
    startedAt: instant,
    containerId: v.optional(text),
  }),
  v.strictObject({
    outcome: v.literal("succeeded"),
    runId: name,
    occurrenceAt: instant,
    startedAt: instant,
    finishedAt: instant,
    exitCode: v.literal(0),
    output: v.optional(text),
  }),
  v.strictObject({
    outcome: v.literal("failed"),
    runId: name,
    occurrenceAt: instant,
    startedAt: v.optional(instant),
    finishedAt: instant,
    exitCode: v.optional(exitCode),
    reason: v.optional(failureReason),
    message: v.optional(text),
    output: v.optional(text),
  }),
  /** An operator has ended the run, which is no failure. */
  v.strictObject({
    outcome: v.literal("cancelled"),
    runId: name,
    occurrenceAt: instant,
    startedAt: v.optional(instant),
    finishedAt: instant,
    exitCode: v.optional(exitCode),
    output: v.optional(text),
  }),
  v.strictObject({
    outcome: v.literal("skipped"),
    occurrenceAt: instant,
    activeRunId: v.optional(name),
    reason: text,
  }),
  v.strictObject({
    outcome: v.literal("missed"),
    firstAt: instant,
    lastAt: instant,
    count,
    countIsExact: v.boolean(),
    reason: text,
  }),
]);

/** The result of a run-once container. */
const stepRecord = v.strictObject({
  outcome: v.picklist(["succeeded", "failed"]),
  runId: name,
  startedAt: v.optional(instant),
  finishedAt: instant,
  exitCode: v.optional(exitCode),
  reason: v.optional(failureReason),
  message: v.optional(text),
  output: v.optional(text),
});

/** Something that happened on the host. `id` is unique on the node and stays the same on resend. */
export const reportSchema = v.variant("kind", [
  v.strictObject({
    kind: v.literal("task"),
    id: name,
    at: instant,
    taskId: name,
    report: taskReport,
    output: v.optional(text),
    /** When the task started or ended, on the server's clock. */
    serverTime: v.optional(instant),
  }),
  v.strictObject({
    kind: v.literal("run"),
    id: name,
    at: instant,
    module: name,
    container: name,
    record: runRecordSchema,
  }),
  v.strictObject({
    kind: v.literal("runOnce"),
    id: name,
    at: instant,
    module: name,
    container: name,
    record: stepRecord,
  }),
]);

const pieceNumber = v.pipe(count, v.maxValue(2 ** 31 - 1));

/** `POST /v1/agent/reports`: sends at most 500 reports. Send one again until it is acknowledged. */
export const reportsRequestSchema = v.strictObject({
  ...sender,
  reports: list(reportSchema, 500),
  /** The last piece of each run whose end is reported ahead of its output. */
  pendingOutput: v.optional(list(v.strictObject({ of: name, number: pieceNumber }), 500)),
});

/**
 * `POST /v1/agent/output`: what tasks and scheduled containers print, while they do. `of` is the id
 * of a task or of a container's run. The pieces of each are numbered from 0, and one that is sent
 * again changes nothing. `cut` says how many characters were left out before `text`.
 */
export const outputRequestSchema = v.strictObject({
  ...sender,
  pieces: list(
    v.strictObject({
      of: name,
      number: pieceNumber,
      at: instant,
      text: v.pipe(v.string(), v.maxLength(65_536)),
      cut: v.optional(count),
    }),
    100,
  ),
});

export type Engine = v.InferOutput<typeof engineSchema>;
export type RegisterRequest = v.InferOutput<typeof registerRequestSchema>;
export type NodeStatus = v.InferOutput<typeof nodeStatusSchema>;
export type HeartbeatRequest = v.InferOutput<typeof heartbeatRequestSchema>;
export type PollRequest = v.InferOutput<typeof pollRequestSchema>;
export type TaskReport = v.InferOutput<typeof taskReport>;
export type RunRecord = v.InferOutput<typeof runRecordSchema>;
export type RunOnceRecord = v.InferOutput<typeof stepRecord>;
export type Report = v.InferOutput<typeof reportSchema>;
export type ReportsRequest = v.InferOutput<typeof reportsRequestSchema>;
export type OutputRequest = v.InferOutput<typeof outputRequestSchema>;
export type JoinRequest = v.InferOutput<typeof joinRequestSchema>;

/**
 * A task for the node, with the work from the spec of its Job. The agent also sets environment
 * variables such as `MESH_RUN_ID`, by which the work can recognise a repeated attempt.
 */
export const taskAssignmentSchema = v.strictObject({
  taskId: name,
  jobId: name,
  jobName: name,
  namespace: name,
  attempt: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  scheduledAt: v.optional(instant),
  /** The missed occurrences that this run replaces. */
  standsFor: v.optional(v.strictObject({ firstAt: instant, count })),
  /** The Job's own tolerance, which replaces that of the lease. */
  disconnectToleranceSeconds: v.optional(toleranceSeconds),
  /** No other node would replace the task, so the agent does not stop it in an outage. */
  isIrreplaceable: v.optional(v.boolean()),
  /** An agent must not begin it: a deadline has passed, or it may have run before a restore. */
  isLate: v.optional(v.boolean()),
  /** A deadline may pass before the next heartbeat is due, so one is wanted now. */
  isDeadlineNear: v.optional(v.boolean()),
  desiredStatus: v.picklist(["running", "removed"]),
  work: v.strictObject({
    image: name,
    imagePullPolicy: v.optional(v.picklist(["Always", "IfNotPresent", "Never"])),
    entrypoint: v.optional(v.array(v.string())),
    command: v.optional(v.array(v.string())),
    environment: v.optional(stringMap(Number.POSITIVE_INFINITY)),
    cpuMillicores: count,
    memoryBytes: count,
    /** If absent, the limits equal the requests above. */
    limits: v.optional(v.strictObject({ cpuMillicores: limit, memoryBytes: limit })),
    secrets: v.optional(v.array(v.strictObject({ name, value: v.string() }))),
    /** The variables whose values are secrets. */
    secretEnvironment: v.optional(stringMap(Number.POSITIVE_INFINITY)),
    volumeClaims: v.optional(
      v.array(v.strictObject({ claim: name, target: text, readOnly: v.optional(v.boolean()) })),
    ),
    /** The volume claims that a task has run with, whose folders must exist. */
    existingClaims: v.optional(v.array(name)),
    hostFolders: v.optional(
      v.array(v.strictObject({ name, target: text, readOnly: v.optional(v.boolean()) })),
    ),
    networks: v.optional(v.array(name)),
    user: v.optional(name),
    waitForBackground: v.optional(v.boolean()),
  }),
});

/** The response to register and heartbeat. The lease begins when the request was sent. */
export const leaseSchema = v.strictObject({
  leaseSeconds: v.number(),
  /** For how long tasks keep running without a heartbeat; the lease if absent. */
  disconnectToleranceSeconds: v.optional(toleranceSeconds),
  /** Volume claims whose data the node must remove. Only for a heartbeat. */
  deleteClaims: v.optional(v.array(v.strictObject({ id: name, namespace: name, claim: name }))),
  serverVersion: text,
  /**
   * Runs of the node's scheduled containers whose end the server lacks, as after a restore. The
   * agent reports the end of those that are no longer active.
   */
  openRuns: v.optional(
    v.array(
      v.strictObject({
        module: name,
        container: name,
        runId: name,
        occurrenceAt: instant,
        startedAt: instant,
      }),
    ),
  ),
  /** The ids of open runs that the agent must stop, until it has reported their end. */
  cancelRuns: v.optional(v.array(name)),
  /** The server's clock. The agent continues it, and refuses a server that sends none. */
  serverTime: v.optional(instant),
  /** When a heartbeat is wanted, because a task's deadline may pass then. */
  nextDeadlineAt: v.optional(instant),
});

/**
 * The response to a poll. `declaration` is absent if the node has the newest one. This schema
 * does not check its content: `checkBound` of `@mesh/declaration` does. With `isWhole`, `tasks` has
 * all tasks of the node, and the node stops and removes the containers of all others. Without it,
 * `tasks` has those that are new or are to stop, and nothing changes for the others.
 */
export const pollAnswerSchema = v.strictObject({
  isWhole: v.boolean(),
  declaration: v.optional(v.unknown()),
  /**
   * Changes when a node joins or describes itself anew, which can change a task's
   * `isIrreplaceable`. After a change, the agent asks for everything.
   */
  nodesVersion: v.optional(instant),
  /**
   * The secrets that the node's declaration names; one without a `value` does not exist. Absent if
   * it names none, or if the node has this revision.
   */
  stepSecrets: v.optional(
    v.strictObject({
      revision: name,
      secrets: v.array(
        v.strictObject({
          name,
          key: name,
          value: v.optional(v.string()),
          updatedAt: v.optional(instant),
        }),
      ),
    }),
  ),
  tasks: v.array(taskAssignmentSchema),
});

/** The ids of reports that the agent can stop sending, including ignored reports. */
export const reportsAnswerSchema = v.strictObject({ acknowledged: v.array(name) });

export type TaskAssignment = v.InferOutput<typeof taskAssignmentSchema>;
export type Lease = v.InferOutput<typeof leaseSchema>;
export type PollAnswer = Omit<v.InferOutput<typeof pollAnswerSchema>, "declaration"> & {
  /** Not checked yet: the agent must check it with `checkBound` before it uses it. */
  readonly declaration?: HostDeclaration | undefined;
};
export type ReportsAnswer = v.InferOutput<typeof reportsAnswerSchema>;
