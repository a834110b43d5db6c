import type { NodeState } from "@mesh/placement";
import type { HealthView, ReceiverResult } from "@mesh/protocol";
import type { ControlPlane, StoredJob } from "@mesh/scheduler/control-plane";
import type { Database, NodeRecord, Table } from "../db/tables.ts";
import type { Feed, NewEvent } from "../events/feed.ts";
import type { Waits } from "../events/long-poll.ts";
import type { FleetSettings } from "./settings.ts";

/** A scheduler whose Jobs run on nodes. Every part of the control plane receives it. */
export interface Fleet {
  readonly scheduler: ControlPlane<Table>;
  readonly database: Database;
  readonly settings: FleetSettings;
  readonly feed: Feed;
  readonly waits: Waits;
  readonly leases: Leases;
  readonly polls: PendingPolls;
  readonly health: Health;
  readonly metrics: Metrics;
  /** Namespaces that are known to exist; none is ever deleted. */
  readonly namespaces: Set<string>;
  /** A cache, by key, of the Jobs that this server has just placed, whose reports are expected. */
  readonly placed: Map<string, StoredJob>;
  /** A cache of what each node could run. */
  knownNodes?: KnownNodes;
  /** This server's receivers, by the key of their queue and the label that users see. */
  readonly receivers: readonly Readonly<Record<"name" | "label", string>>[];
  /** Sends a test notification to every receiver, and returns their results. */
  testReceivers(signal: AbortSignal): Promise<readonly ReceiverResult[]>;
  /** Runs every controller once, for tests on a virtual clock. Returns when work is next due. */
  pass(): Promise<number | undefined>;
  /** Starts the controllers. */
  start(): void;
  stop(): Promise<void>;
}

export interface KnownNodes {
  /** Changes with any node's `describedAt`, in whatever order the changes commit. */
  readonly key: string;
  /** The latest `describedAt`. */
  readonly version: number;
  readonly nodes: readonly { readonly state: NodeState; readonly describedAt: number }[];
}

/** Measures for how long each node has been silent, and acts on it. */
export interface Leases {
  /** This server has just stored a heartbeat of the node. */
  seen(node: string, seenAt: number): void;
  /**
   * Marks nodes unreachable after the lease, and fails tasks after their disconnect tolerance.
   * Returns when to check again. A loop that keeps to that time passes `isPeriodic`: a longer gap
   * then means that the server or its database was stalled, and is not counted.
   */
  check(options?: { readonly isPeriodic: boolean }): Promise<number | undefined>;
  /**
   * Until when schedules should wait after an outage, if they should: a run that ended meanwhile
   * would otherwise count as active, and skip what is to be caught up.
   */
  awaitsReportsUntil(): number | undefined;
}

/** Assigns waiting Jobs to polling nodes. */
export interface PendingPolls {
  /**
   * Resolves with the Jobs assigned to the node as soon as there are some, or with none on abort.
   */
  waitForJobs(node: NodeRecord, signal: AbortSignal): Promise<readonly StoredJob[]>;
  /** Assigns what is due to the node without waiting. */
  assignNow(node: NodeRecord): Promise<readonly StoredJob[]>;
  /** Assigns Jobs to the nodes that are polling. Returns when to run again. */
  pass(): Promise<number | undefined>;
}

/** The server's metrics, in the Prometheus text format. */
export interface Metrics {
  recordEvent(event: NewEvent): void;
  recordPass(controller: string, seconds: number, error?: unknown): void;
  recordRequest(request: { method: string; route: string; status: number }): void;
  /** Counts the error if it comes from the database. */
  recordError(error: unknown): void;
  read(
    fleet: Fleet,
    about: { readonly version: string; readonly zoneData: string },
  ): Promise<string>;
}

type Pass = () => Promise<number | undefined>;

/** The part of the health view that the fleet supplies. */
export type HealthFacts = Omit<HealthView, "version" | "zoneData" | "devMode">;

/** Reports whether the controllers and the database work. */
export interface Health {
  /** Wraps a pass, so that a controller which stops finishing passes is reported. */
  watch(controller: string, pass: Pass): Pass;
  /** Returns the current health. Probes the database with a write, at most once a second. */
  read(): Promise<HealthFacts>;
}
