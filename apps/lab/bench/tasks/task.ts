import type { StartOptions, Target } from "../libraries/library.ts";
import type { Load } from "../libraries/load.ts";
import type { Traffic } from "./arrivals.ts";
import type { Obstacle } from "./obstacles.ts";

export interface Work extends Load {
  readonly concurrency: number;
  /** Who enqueues during the run. Without a producer the Jobs are already stored. */
  readonly producer?: "same process" | "other process" | undefined;
  readonly cutoffSeconds?: number | undefined;
}

export interface FanOut extends Load {
  readonly concurrency: number;
  readonly hasParent: boolean;
}

export interface Serve extends Load {
  /** The slots of all processes together. */
  readonly slots: number;
  readonly processes: number;
  readonly processIndex: number;
  readonly prefetch?: StartOptions["prefetch"];
  /** A file that gets one byte for every handler that returns, and so survives a kill. */
  readonly journal?: string | undefined;
}

export interface Steady extends Traffic {
  readonly workers: number;
  readonly slotsPerWorker: number;
  /** Opens a snapshot before the warm-up, so that it is old when the window begins. */
  readonly holdsSnapshot?: boolean;
}

export interface Transactions {
  readonly statement: "enqueue" | "minimal" | "insert";
  readonly commits: number;
}

/** What one fresh process does. */
export type Task =
  | ({ readonly kind: "bulk" | "produce" } & Load)
  | { readonly kind: "queries" | "views" }
  | ({ readonly kind: "obstacle"; readonly obstacle: Obstacle } & Load)
  | { readonly kind: "incident" | "watched" | "expired"; readonly jobs: number }
  | ({ readonly kind: "work" } & Work)
  | ({ readonly kind: "fan-out" } & FanOut)
  | ({ readonly kind: "serve" } & Serve)
  | ({ readonly kind: "steady" | "steady-serve" } & Steady)
  | ({ readonly kind: "transactions" } & Transactions);

export interface Assignment<T = Task> {
  readonly target: Target;
  readonly task: T;
  readonly profileFile?: string | undefined;
}

/** The program that takes an assignment as JSON and prints its sample as JSON. */
export const TASK_PROGRAM: URL = new URL("main.ts", import.meta.url);
