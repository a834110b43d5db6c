import { checkObject, checkString, checkTime, type Instant } from "@mesh/input";
import type { Interval } from "./interval.ts";
import type { ScheduleSpec } from "./spec.ts";

/** Everything that you store for a schedule, as plain JSON. Each edit and decision replaces it. */
export interface ScheduleState {
  /** `parseScheduleState` and `updateSchedule` migrate version 1 to the present defaults. */
  readonly v: 1 | 2;
  /** The identity of the schedule. A later schedule with the same name must have another one. */
  readonly uid: string;
  readonly spec: ScheduleSpec;
  /** 1 for a new schedule, and one more after each edit of the spec. */
  readonly generation: number;
  readonly createdAt: Instant;
  /** The checkpoint: every occurrence up to this instant is decided. */
  readonly lastScheduleAt?: Instant;
  /** `spec` applies after this instant, which an edit of the timing or a resume has set. */
  readonly effectiveFrom?: Instant;
  /** The occurrences up to `effectiveFrom` that are still due, oldest first. */
  readonly backlog?: readonly Period[];
  /** When the schedule was suspended. A resume passes over only what came due since. */
  readonly suspendedAt?: Instant;
  /** Present if only a spec has asked for the suspension, so a spec without it resumes. */
  readonly suspendedBy?: "spec";
  /** The occurrences up to this instant had come due when an edit changed `spreadSeconds`. */
  readonly dueThrough?: Instant;
  /** Present once an edit has given another `startAt`. */
  readonly start?: StartOrigin;
  /** The occurrence that waits until a run has stopped, with `Supersede` and `missed: "None"`. */
  readonly heldAt?: Instant;
  /** With `missed: "Latest"`: the missed occurrences that the next run will replace. */
  readonly passedOver?: Interval;
}

/** The occurrences of a spec that are later than `after`, up to and including `through`. */
export interface Period {
  readonly after: Instant;
  readonly through: Instant;
  readonly spec: ScheduleSpec;
}

/** When `startAt` got its value, which tells a deliberate start from one that follows the clock. */
export interface StartOrigin {
  readonly setAt: Instant;
  /** Whether it had then moved about as far as the clock. */
  readonly hasMoved?: boolean;
  /** The latest value that was not applied, because it had moved with the clock. */
  readonly ignoredAt?: Instant;
}

/**
 * The schedule's base: the instant up to which every occurrence is decided, so that only later ones
 * can be due. It is the checkpoint (`createdAt` at first), or if that is earlier, the start of the
 * `backlog` or else `effectiveFrom`.
 */
export function baseOf(state: ScheduleState): Instant {
  const createdAt = checkTime(state?.createdAt, "state.createdAt");
  const base = checkTime(state.lastScheduleAt ?? createdAt, "state.lastScheduleAt");
  const from = state.backlog?.[0]?.after ?? state.effectiveFrom ?? base;
  return Math.max(base, checkTime(from, "state.effectiveFrom"));
}

/**
 * How many milliseconds after each occurrence its run is due: whole seconds, less than
 * `spreadSeconds`. It depends only on that field and the `uid`, so every process agrees.
 */
export function spreadOffsetMs(state: Pick<ScheduleState, "uid" | "spec">): number {
  const spec = checkObject(state?.spec, "state.spec");
  if (!spec.spreadSeconds) return 0;
  const uid = checkString(state.uid, "state.uid");
  let hash = 0;
  for (let i = 0; i < uid.length; i++) {
    // Multiplicative hashing: ids that differ in one character land far apart.
    hash = Math.imul((hash ^ (hash >>> 15)) + uid.charCodeAt(i), 0x9e3779b1);
  }
  return Math.floor(((hash >>> 0) / 2 ** 32) * spec.spreadSeconds) * 1000;
}
