/** The responses of the API for operators. All instants are in milliseconds since the epoch. */
import type { ActiveRun, Decision, Interval, ScheduleState } from "@mesh/concurrency";
import type { CronJobManifest, Diagnostic, Manifest, ModuleManifest } from "@mesh/declaration";
import type { FailureReason, JobState } from "@mesh/jobs";
import type { About, Attention, Pause, ScheduleRow } from "@mesh/views";
import type { Engine, NodeStatus, RunOnceRecord, RunRecord } from "./agent-link.ts";

/** The schedule that created a Job. `origin` is `schedule` or, if a user did it, `trigger:<id>`. */
export interface RunOrigin {
  readonly scheduleUid: string;
  readonly scheduleName: string;
  readonly origin: string;
  readonly occurrenceAt?: number;
}

export interface JobView {
  readonly state: JobState;
  readonly origin?: RunOrigin;
  /** Why the stored Job cannot be read, only in lists. Such a Job can only be deleted. */
  readonly problem?: string;
}

export interface TaskView {
  readonly namespace: string;
  readonly jobName: string;
  readonly attempt: number;
  readonly task: JobState["tasks"][number];
  /** The last 4 KiB of the output, if the agent has sent them. */
  readonly output?: string;
  /** Why the task has failed, or why it has no node yet. */
  readonly message?: string;
  /** It waits for another run of its CronJob, which `message` names, and not for a node. */
  readonly waitsForTurn?: true;
}

/** A chunk of a run's output. `number` counts from 0 for each run. */
export interface OutputPiece {
  readonly number: number;
  readonly at: number;
  readonly text: string;
  /** How many characters before this chunk were truncated. */
  readonly cut?: number;
  /** Only in the dashboard's API: an empty placeholder for the chunks that are pending. */
  readonly isPending?: boolean;
  /** With `isPending`, a task's last lines. */
  readonly tail?: string;
}

export interface CronJobView {
  readonly namespace: string;
  readonly schedule: ScheduleState;
  readonly jobTemplate: CronJobManifest["jobTemplate"];
  readonly active: readonly ActiveRun[];
  /** Who applied it with an owner. A prune for that owner may delete it. */
  readonly owner?: string;
  readonly nextAt?: number;
  /** The occurrences that are due but wait, and the run that holds them. A list omits this. */
  readonly held?: Interval & { readonly runId?: string | undefined };
  /** The outcome of the latest occurrence that has ended or was missed. */
  readonly lastOutcome?: "succeeded" | "failed" | "cancelled" | "missed";
  /** Why this schedule creates no runs at present, if it has a problem. */
  readonly problem?: string;
}

/** The runs that have not ended, of the CronJob with a name and of deleted ones that had it. */
export interface ActiveRunsView {
  /** The runs that have their turn, and then those that wait for it, in order. */
  readonly active: readonly ActiveRun[];
  /** No CronJob has the name now. */
  readonly isDeleted: boolean;
}

/** A stored decision with its evidence: the facts from which it can be computed again. */
export interface DecisionView {
  readonly id: number;
  readonly namespace: string;
  readonly scheduleUid: string;
  readonly scheduleName: string;
  readonly at: number;
  readonly decision: Decision;
}

/** What happened to one or more occurrences of a schedule, with the Job if one was created. */
export interface ScheduledRunView {
  readonly kind: "cronjob";
  readonly namespace: string;
  readonly schedule: string;
  readonly origin: string;
  readonly outcome: "create" | "skip" | "supersede" | "expire";
  readonly reason: string;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  readonly countIsExact: boolean;
  readonly runName?: string;
  readonly jobId?: string;
  /** When its Job was created, while that is kept. */
  readonly createdAt?: number;
  readonly jobStatus?: JobState["job"]["status"];
  readonly lastExitCode?: number;
  /** Why it failed, unless the work exited by itself. */
  readonly failureReason?: FailureReason;
  /** The node that has its newest attempt, while the Job is kept. */
  readonly node?: string;
}

/** What a host has reported about a scheduled container. */
export interface ContainerRunView {
  readonly kind: "container";
  readonly node: string;
  readonly module: string;
  readonly container: string;
  readonly at: number;
  readonly record: RunRecord;
}

export type RunView = ScheduledRunView | ContainerRunView;

/** One version of a run-once step on one node. All its attempts share the id and the output. */
export interface StepView {
  readonly node: string;
  readonly module: string;
  readonly container: string;
  readonly runId: string;
  /** When its last attempt ended or, until one has, when it last printed. */
  readonly at: number;
  /** Whether the node's declaration has this version of the step. */
  readonly isDeclared: boolean;
  /** The last attempt that has ended. */
  readonly record?: RunOnceRecord;
}

export interface ModuleView {
  readonly module: string;
  readonly manifest: ModuleManifest;
  /** For a read-only token, files that are not world-readable have a placeholder as `content`. */
  readonly hasHiddenFiles?: boolean;
  readonly updatedAt: number;
  readonly nodes: readonly string[];
}

export interface NodeView {
  readonly node: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: { readonly cpuMillicores: number; readonly memoryBytes: number };
  readonly used: { readonly cpuMillicores: number; readonly memoryBytes: number };
  readonly engine: Engine;
  readonly agentVersion: string;
  readonly zoneData: string;
  /** Its lease holds, and `status` does not say that it is unhealthy. */
  readonly ready: boolean;
  /** The node gets no new tasks. */
  readonly cordoned?: boolean;
  readonly leaseExpiresAt: number;
  readonly modules: readonly string[];
  /** The generation of the newest declaration for the node. `status` says if it is applied. */
  readonly generation: number;
  /** It has newer modules than the server, as after a restore, and gets no declaration. */
  readonly ahead?: boolean;
  /** With `ahead`, the differences that remain to be resolved. Absent until they are known. */
  readonly differingModules?: readonly ModuleDifference[];
  readonly status?: NodeStatus;
  /** Absent if its policy offers no folder, network or user. */
  readonly offers?: {
    readonly folders: readonly { readonly name: string; readonly writable: boolean }[];
    readonly networks: readonly string[];
    readonly users?: readonly string[];
  };
}

/** A module that a declaration would replace, remove or add without the operator's decision. */
export interface ModuleDifference {
  readonly module: string;
  readonly kind: "version" | "onlyOnNode" | "onlyOnServer";
}

/** With this token new nodes can join, until it expires. */
export interface JoinToken {
  readonly token: string;
  readonly expiresAt: number;
}

/** Something that happened. A later event has a greater `id`. `message` is human-readable. */
export interface EventView {
  readonly id: number;
  readonly at: number;
  readonly type: string;
  readonly subject: {
    readonly kind:
      | "job"
      | "cronjob"
      | "module"
      | "node"
      | "task"
      | "container"
      | "secret"
      | "claim"
      | "namespace"
      | "server";
    readonly namespace?: string;
    readonly name: string;
  };
  readonly message: string;
  /** Who made the change: the name of a token. Absent for the server's and nodes' own work. */
  readonly actor?: string;
  readonly data?: Readonly<Record<string, unknown>>;
}

/** A problem that needs attention, as `/v1` returns it. */
export type AttentionItem = Omit<Attention, "firstAt" | "lastAt"> & {
  readonly firstAt: number;
  readonly lastAt: number;
};

/** A volume claim, which exists from the placement of the first Job that names it. */
export interface ClaimView {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  /** Its folder on the node. Absent until the node's agent has reported it. */
  readonly path?: string;
  readonly status: "unused" | "inUse" | "deleting";
  /** With `inUse`, the name of one unfinished Job that uses it. */
  readonly usedBy?: string;
  /** When an attempt was last given the claim. */
  readonly lastUsedAt?: number;
  /** With `deleting`, when that was requested. */
  readonly deletedAt?: number;
  /** Why the deletion is delayed. */
  readonly problem?: string;
}

/** A key of a secret. The server sends its value only to the nodes that run a Job with it. */
export interface SecretView {
  readonly name: string;
  readonly key: string;
  readonly updatedAt: number;
}

/** With `dryRun`, an apply is checked and gets its usual response, and changes nothing. */
export interface DryRun {
  readonly dryRun?: boolean | undefined;
}

/** With `owner`, a prune for that owner in `namespace` may delete the module. */
export interface ApplyModuleOptions extends Preview {
  readonly owner?: string | undefined;
  readonly namespace?: string | undefined;
}

/** With `replace`, a Job takes the place of one that has ended with other content. */
export interface ApplyJobOptions extends Preview {
  readonly replace?: boolean | undefined;
  /** It replaces a Job that waits for an attempt, and a prune for this owner may delete it. */
  readonly owner?: string | undefined;
}

export interface Preview extends DryRun {
  /** Like `dryRun`, but a read-only token may use it. */
  readonly preview?: boolean | undefined;
}

/** With `owner`, a prune for that owner may delete the CronJob. One of another owner is refused. */
export interface ApplyCronJobOptions extends Preview {
  readonly owner?: string | undefined;
}

/** The names in the files of `owner`. A kind without a list is not pruned. */
export interface PruneOptions {
  readonly owner: string;
  /** The CronJobs. */
  readonly keep: readonly string[];
  readonly keepJobs?: readonly string[] | undefined;
  readonly keepModules?: readonly string[] | undefined;
}

/** What a prune has deleted, or with `preview` would delete. */
export interface PruneAnswer {
  /** The names of the CronJobs, sorted. */
  readonly pruned: readonly string[];
  /** The CronJobs, Jobs and modules. */
  readonly deletions: readonly Deletion[];
}

/** A deleted CronJob, Job or module, and what follows from that. */
export interface Deletion {
  readonly kind: "CronJob" | "Job" | "Module";
  readonly name: string;
  /** How many of a CronJob's runs are cancelled, because they wait for an attempt. */
  readonly cancelledRuns?: number;
  /** A CronJob's runs that have started, and continue. */
  readonly activeRuns?: readonly ActiveRun[];
  /** The nodes on which a module's containers stop. */
  readonly nodes?: readonly string[];
}

/** The CronJobs that have an owner, by namespace and name. */
export interface OwnersView {
  readonly cronJobs: readonly {
    readonly namespace: string;
    readonly name: string;
    readonly owner: string;
  }[];
}

/** What an apply has changed, or with `dryRun` would change, with warnings about the manifest. */
export interface ApplyAnswer {
  readonly outcome: "created" | "updated" | "unchanged" | "replaced";
  readonly warnings: readonly Diagnostic[];
  /** The previous manifest, if changed: `compareManifests` says what differs. */
  readonly before?: Manifest;
  /** When a CronJob is due next, at most three times; none while it is suspended. */
  readonly next?: { readonly before?: readonly number[]; readonly after: readonly number[] };
  /** Due occurrences that will not run: a change is not retroactive. */
  readonly passedOver?: Interval;
  /** The nodes that have the module. */
  readonly nodes?: readonly string[];
  readonly effects?: ApplyEffects;
}

/** What an apply of a CronJob does beyond changing its fields. */
export interface ApplyEffects {
  /** A person may have suspended it, and the manifest does not say `suspended`. */
  readonly staysSuspended?: true;
  /** All schedules are paused. */
  readonly isPaused?: true;
  /** The owner that takes over a CronJob without one. */
  readonly newOwner?: string;
  /** It was pruned, and continues with its history. */
  readonly isRestored?: true;
  /** The stored `startAt`, which stays because the manifest's moves with the clock. */
  readonly keptStartAt?: string;
  /** Past occurrences whose runs start at once. */
  readonly started?: Interval;
  /** Past occurrences whose runs are created at once, and start one after another. */
  readonly queued?: Interval;
  /** Past occurrences that stay due. */
  readonly held?: Interval;
  /** Past occurrences that the policies drop. */
  readonly dropped?: Interval;
  /** The runs that the concurrency policy stops. */
  readonly stopRunIds?: readonly string[];
  /** The runs that continue, or still start, despite a suspension or a new template. */
  readonly activeRuns?: readonly ActiveRun[];
}

/** A CronJob that was resumed. */
export interface ResumeAnswer extends CronJobView {
  /** The skipped occurrences: those that came due during the suspension. */
  readonly passedOver?: Interval;
}

/**
 * The response to a failed request. `code` does not change between releases, but `message` may.
 * `diagnostics` has the problems of a manifest.
 */
export interface ErrorAnswer {
  readonly error: {
    readonly code: string;
    readonly message: string;
    readonly help?: string;
    readonly diagnostics?: readonly Diagnostic[];
  };
}

/** The server's health. While it is `failing`, the response status is 503. */
export interface HealthView {
  readonly status: "ok" | "failing";
  /** Current problems, each with a suggested fix. */
  readonly problems: readonly string[];
  /** When each loop of the server has last finished a pass; absent until it has. */
  readonly controllers: readonly { readonly name: string; readonly lastPassAt?: number }[];
  /** The time of the last successful database write. */
  readonly lastWriteAt?: number;
  /** Free space on the disk of the data folder; absent where the state is in PostgreSQL. */
  readonly freeBytes?: number;
  readonly version: string;
  readonly zoneData: string;
  readonly devMode: boolean;
}

/** A response after JSON parsing: an optional field may be absent, but is never `undefined`. */
export type Parsed<T> = { readonly [K in keyof T]: Exclude<T[K], undefined> };

/** A problem that needs attention, with instants as ISO 8601 strings. */
export interface AttentionView extends Parsed<Attention> {}

/** The server's title, clock and pause. */
export interface AboutView
  extends Pick<About, "title" | "now">,
    Partial<Pick<About, "isReadOnly">> {
  /** Set while all schedules are paused. */
  readonly pause?: Parsed<Pause>;
}

/** A schedule of any namespace, with its full spec. */
export interface ScheduleView extends Parsed<Omit<ScheduleRow, "spec">> {
  readonly spec: ScheduleState["spec"];
}

/** How a webhook receiver responded to a test notification. */
export interface ReceiverResult {
  /** Its host, or its position such as `notify.0`; never the path or query of its URL. */
  readonly receiver: string;
  readonly format: string;
  readonly isDelivered: boolean;
  /** Why it was not delivered. */
  readonly reason?: string;
}
