import type { Trial } from "./trial.ts";

export type Store = "postgres" | "sqlite" | "memory";
export type Peer = "bullmq" | "pgBoss" | "graphile" | "dbos";
export type System = Store | Peer;

/** Sets a feature up, times it once with `trial`, and throws if the result is wrong. */
export type Measure = (trial: Trial) => Promise<unknown>;

/** A row of the results: one function for Mesh, and one for each peer that has the feature. */
export interface Feature extends Partial<Record<Peer, Measure>> {
  readonly name: string;
  /** What one unit is. N stands for the size. */
  readonly unit: string;
  /** The usual size. */
  readonly size: number;
  /** By default PostgreSQL and SQLite. */
  readonly stores?: readonly Store[];
  /** The row whose time this one is also expressed in. */
  readonly yardstick?: string;
  /** Gives each measurement a process that has run nothing yet. */
  readonly isCold?: boolean;
  readonly mesh: Measure;
}

export interface Section {
  readonly name: string;
  readonly heading: string;
  readonly note: string;
  readonly features: readonly Feature[];
}

export const PEER_TITLES: Readonly<Record<Peer, string>> = {
  bullmq: "BullMQ",
  pgBoss: "pg-boss",
  graphile: "graphile-worker",
  dbos: "DBOS",
};

export const PEER_VERSIONS = {
  "@dbos-inc/dbos-sdk": "5.3.0",
  bullmq: "6.9.14",
  "graphile-worker": "0.18.1",
  ioredis: "6.2.0",
  "pg-boss": "12.45.0",
} as const;

/** The Jobs that every worker runs at a time. */
export const SLOTS = 50;

export function storesOf(feature: Feature): readonly Store[] {
  return feature.stores ?? ["postgres", "sqlite"];
}

export function peersOf(feature: Feature): readonly Peer[] {
  return (Object.keys(PEER_TITLES) as Peer[]).filter((peer) => feature[peer]);
}
