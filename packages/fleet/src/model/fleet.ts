import type { HealthView } from "@mesh/protocol";
import type { ControlPlane, StoredJob } from "@mesh/scheduler/control-plane";
import type { Database, NodeRecord, Table } from "../db/tables.ts";
import type { Feed, NewEvent } from "../events/feed.ts";
import type { Waits } from "../events/long-poll.ts";
import type { FleetSettings } from "./settings.ts";

/** A scheduler whose Jobs are done by nodes. All parts of the control plane share this. */
export interface Fleet {
  readonly scheduler: ControlPlane<Table>;
  readonly database: Database;
  readonly settings: FleetSettings;
  readonly feed: Feed;
  readonly waits: Waits;
  readonly leases: Leases;
  readonly offers: Offers;
  readonly health: Health;
  readonly metrics: Metrics;
  /** Namespaces that are known to exist; none ever goes. */
  readonly namespaces: Set<string>;
  /** Jobs that this server has just given to nodes, by key: their reports come soon. */
  readonly placed: Map<string, StoredJob>;
  /**
   * Does everything that is due, once: for tests, whose time is their own. Answers when something
   * is due next.
   */
  pass(): Promise<number | undefined>;
  /** Does what is due from here on. */
  start(): void;
  stop(): Promise<void>;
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
  judge(options?: { readonly isPeriodic: boolean }): Promise<number | undefined>;
  /**
   * Until when schedules should wait after an outage, if they should: a run that ended meanwhile
   * would otherwise count as active, and skip what is to be caught up.
   */
  awaitsReportsUntil(): number | undefined;
}

/** Gives waiting Jobs to the nodes that ask for work. */
export interface Offers {
  /** The Jobs that this node gets as soon as there are some; none once the signal aborts. */
  ask(node: NodeRecord, signal: AbortSignal): Promise<readonly StoredJob[]>;
  /** The Jobs that this node gets at once. */
  askNow(node: NodeRecord): Promise<readonly StoredJob[]>;
  /** Gives Jobs to nodes that ask. Answers when to look again. */
  pass(): Promise<number | undefined>;
}

/** Figures about the server and its work, in the text format of Prometheus. */
export interface Metrics {
  /** Counts what has happened. */
  hear(event: NewEvent): void;
  passed(controller: string, seconds: number, error?: unknown): void;
  answered(request: { method: string; route: string; status: number }): void;
  /** Counts an error if it is one of the database. */
  failed(error: unknown): void;
  read(
    fleet: Fleet,
    about: { readonly version: string; readonly zoneData: string },
  ): Promise<string>;
}

type Pass = () => Promise<number | undefined>;

/** What the server knows of how it does. */
export type HealthFacts = Omit<HealthView, "version" | "zoneData" | "devMode">;

/** Says whether a server does what it is there for. */
export interface Health {
  /** The same pass, watched: a controller that no longer finishes one has to be noticed. */
  watch(controller: string, pass: Pass): Pass;
  /** Writes to the database to see whether it takes that, at most once a second. */
  read(): Promise<HealthFacts>;
}
