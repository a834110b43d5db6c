import type { Instant } from "@mesh/input";

/** What a schedule remembers between decisions. It is empty while every run starts on time. */
export interface Pace {
  /** The last decision left an occurrence or a run waiting for a run. */
  readonly isWaiting?: true | undefined;
  readonly lag?: Lag | undefined;
  /** How many runs in a row the policy has stopped for a newer occurrence. */
  readonly replaced?: number | undefined;
  readonly delay?: Delay | undefined;
  readonly condition?: Condition | undefined;
}

/** How late the runs have started, since the schedule last gained ground. */
export interface Lag {
  readonly leastMs: number;
  readonly mostMs: number;
  readonly lastMs: number;
  /** How often `mostMs` has grown. */
  readonly setbacks: number;
}

/** Under `Skip`: a backfill, rerun or retry has held occurrences, and their runs are not done. */
export interface Delay {
  readonly by: string;
  /** After this instant, the present run would have cost an occurrence without the delay too. */
  readonly until?: Instant | undefined;
}

/** Why a schedule needs attention: its lag keeps growing, or its runs are replaced. */
export interface Condition {
  readonly kind: "behind" | "replaced";
  readonly since: Instant;
}
