import type { Target } from "../libraries/library.ts";
import type { Load } from "./load.ts";
import type { Obstacle } from "./obstacles.ts";
import type { Serve } from "./serve.ts";
import type { Steady } from "./steady.ts";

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
