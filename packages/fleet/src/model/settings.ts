import type { SchedulerOptions } from "@mesh/scheduler";

export interface FleetSettings {
  /** How long a node may be silent before it gets no new tasks. */
  readonly leaseSeconds: number;
  /** How long it may be silent before its tasks are lost; the lease if absent. */
  readonly disconnectToleranceSeconds?: number | undefined;
  readonly keepDays?: SchedulerOptions["keepDays"];
  readonly ceilings: Ceilings;
  readonly output?: OutputLimits | undefined;
  /** Where users open the dashboard, for the links in notifications. */
  readonly publicUrl?: string | undefined;
  /** The address of an outside monitor. */
  readonly heartbeatUrl?: string | undefined;
}

/** Optional ceilings: they delay when tasks get a node, and change nothing that is created. */
export interface Ceilings {
  /** Tasks given to nodes in a second, by each server. */
  readonly startsPerSecond?: number | undefined;
  /** Tasks on nodes at a time, in each namespace. */
  readonly runningTasksPerNamespace?: number | undefined;
}

/** How much of what runs print is kept. */
export interface OutputLimits {
  /** Of each run, in characters. The middle is deleted first. */
  readonly ofRun: number;
  /** Of all runs. The least recently written are deleted first. */
  readonly ofAll: number;
  /** For how many days after a run has last printed something. */
  readonly days: number;
}

export const OUTPUT_LIMITS: OutputLimits = { ofRun: 100_000_000, ofAll: 1_000_000_000, days: 7 };
