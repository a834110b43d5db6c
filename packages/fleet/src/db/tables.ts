import type { Columns, Connection } from "@mesh/scheduler/control-plane";

/** The fleet's own tables. The scheduler's data is reached through `ControlPlane` only. */
export type Table =
  | "alerts"
  | "assignments"
  | "claims"
  | "container_runs"
  | "events"
  | "failure_reasons"
  | "former_secrets"
  | "happenings"
  | "last_successes"
  | "messages"
  | "module_secrets"
  | "modules"
  | "namespaces"
  | "nodes"
  | "open_problems"
  | "output"
  | "output_sizes"
  | "owned"
  | "probes"
  | "receivers"
  | "secrets"
  | "tokens"
  | "waiting";

export type Database = Connection<Table>;

export const NODE: Columns = [
  ["name", "name", "text"],
  ["labels", "labels", "text"],
  ["cpuMillicores", "cpu_millicores", "bigint"],
  ["memoryBytes", "memory_bytes", "bigint"],
  ["engine", "engine", "text"],
  ["agentVersion", "agent_version", "text"],
  ["zoneData", "zone_data", "text"],
  ["seenAt", "seen_at", "bigint"],
  ["isReady", "is_ready", "boolean"],
  ["isLost", "is_lost", "boolean"],
  ["silentMs", "silent_ms", "bigint"],
  ["leaseMs", "lease_ms", "bigint"],
  ["toleranceMs", "tolerance_ms", "bigint"],
  ["protocol", "protocol", "int"],
  ["isCordoned", "is_cordoned", "boolean"],
  ["status", "status", "text"],
  ["generation", "generation", "bigint"],
  ["declaration", "declaration", "text"],
  ["offers", "offers", "text"],
  ["volumesFolder", "volumes_folder", "text"],
  ["unhealthy", "unhealthy", "text"],
  ["unhealthyAt", "unhealthy_at", "bigint"],
  ["agentId", "agent_id", "text"],
  ["secondAgent", "second_agent", "text"],
  ["hold", "hold", "text"],
  ["describedAt", "described_at", "bigint"],
  ["nodesVersion", "nodes_version", "bigint"],
];

export const EVENT: Columns = [
  ["at", "at", "bigint"],
  ["type", "type", "text"],
  ["kind", "kind", "text"],
  ["namespace", "namespace", "text"],
  ["name", "name", "text"],
  ["message", "message", "text"],
  ["data", "data", "text"],
];

/** The outcome of a scheduled container's occurrence, as its host reported it. */
export const CONTAINER_RUN: Columns = [
  ["node", "node", "text"],
  ["module", "module", "text"],
  ["container", "container", "text"],
  ["key", "key", "text"],
  ["at", "at", "bigint"],
  ["isEnded", "is_ended", "boolean"],
  ["outcome", "outcome", "text"],
  ["record", "record", "text"],
];

/** A chunk of a task's or container's output. */
export const OUTPUT: Columns = [
  ["of", "of_run", "text"],
  ["number", "number", "int"],
  ["at", "at", "bigint"],
  ["text", "text", "text"],
  ["cut", "cut", "bigint"],
];

/** The size of a run's stored output, and when it last grew. */
export const OUTPUT_SIZE: Columns = [
  ["of", "of_run", "text"],
  ["at", "at", "bigint"],
  ["size", "size", "bigint"],
];

/** A row of the notification outbox. */
export const HAPPENING: Columns = [
  ["id", "id", "bigint"],
  ["scheduleUid", "schedule_uid", "text"],
  ["kind", "kind", "text"],
  ["jobId", "job_id", "text"],
  ["firstAt", "first_at", "bigint"],
  ["lastAt", "last_at", "bigint"],
  ["count", "count", "int"],
  ["reason", "reason", "text"],
];

/** A node as it is stored; labels, engine, status, declaration and offers are JSON. */
export interface NodeRecord {
  readonly name: string;
  readonly labels: string;
  readonly cpuMillicores: number;
  readonly memoryBytes: number;
  readonly engine: string;
  readonly agentVersion: string;
  readonly zoneData: string;
  /** The last heartbeat. */
  readonly seenAt: number;
  /** False once its lease has ended. */
  readonly isReady: boolean;
  /** True once its disconnect tolerance has passed, too. */
  readonly isLost: boolean;
  /** For how long it has been silent while a server could have received a heartbeat. */
  readonly silentMs: number;
  /** The lease and the disconnect tolerance that its last heartbeat was granted. */
  readonly leaseMs?: number | undefined;
  readonly toleranceMs?: number | undefined;
  /** The version of the messages that its agent speaks. A stored one can be outdated. */
  readonly protocol: number;
  /** It gets no new tasks. */
  readonly isCordoned: boolean;
  readonly status?: string | undefined;
  /** The number of the newest declaration for it. */
  readonly generation: number;
  readonly declaration: string;
  readonly offers?: string | undefined;
  readonly volumesFolder?: string | undefined;
  /** Why it cannot run work, as its last heartbeat said, and since when it has said so. */
  readonly unhealthy?: string | undefined;
  readonly unhealthyAt?: number | undefined;
  /** The agent that it belongs to, and as JSON the one that was refused last. */
  readonly agentId?: string | undefined;
  readonly secondAgent?: string | undefined;
  /** A `Hold` as JSON. While it is set, the node gets no declaration. */
  readonly hold?: string | undefined;
  /** When it joined, or last changed what placement reads of it. */
  readonly describedAt?: number | undefined;
  /** The latest `describedAt` of any node that its agent has confirmed. */
  readonly nodesVersion?: number | undefined;
}
