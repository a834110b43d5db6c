import type { Instant } from "@mesh/input";
import type { Interval } from "./interval.ts";
import type { ScheduleState } from "./state.ts";

/** A decision about a schedule. Store all of it in one transaction, with the runs it creates. */
export interface Decision {
  readonly v: 1;
  /** Oldest first. All outcomes are final except `hold`: held occurrences stay due. */
  readonly outcomes: readonly Outcome[];
  /** Occurrences on excluded dates, one interval for each date. They are final, like a `skip`. */
  readonly excluded?: readonly Interval[];
  /** The ids of the runs to stop. `stopRequest` says how. */
  readonly stopRunIds: readonly string[];
  /** The next state of the schedule. */
  readonly schedule: ScheduleState;
  readonly wake: Wake;
  /** Present if `now` is before the schedule's checkpoint, so that nothing could be decided. */
  readonly clockBehind?: true;
  readonly evidence: Evidence;
}

/** What happens to one occurrence, or to several in a row. */
export type Outcome =
  | {
      readonly outcome: "create";
      readonly at: Instant;
      readonly runName: string;
      readonly reason: "due";
      /** With `missed: "Latest"`: the missed occurrences that this run replaces. */
      readonly standsFor?: Interval;
    }
  | (Interval & { readonly outcome: "skip"; readonly reason: "activeRun" | "olderStarted" })
  | (Interval & {
      readonly outcome: "hold";
      /** `nameTaken`: an unrelated active Job has the run's name. Later ones are `afterHeld`. */
      readonly reason: "activeRun" | "queued" | "nameTaken" | "afterHeld";
    })
  | (Interval & { readonly outcome: "supersede"; readonly reason: "newerDue" })
  | (Interval & {
      readonly outcome: "expire";
      readonly reason: "missed" | "deadline" | "suspended" | "edited" | "removed" | "restored";
    });

/** Why an occurrence has its outcome. `explainReason` formats it as readable text. */
export type OutcomeReason = Outcome["reason"];

/** When to decide again: at an instant, when a run ends, or only after an edit of the schedule. */
export type Wake =
  | { readonly kind: "at"; readonly at: Instant }
  | { readonly kind: "runEnd" }
  | { readonly kind: "edit" };

/** The facts from which a decision was made. `replayDecision` makes the same decision from them. */
export interface Evidence {
  readonly v: 1;
  /** The version of the rules by which the decision was made. */
  readonly rules: 1 | 2;
  /** The version of the zone data from which the occurrences were computed. */
  readonly zoneData: string;
  readonly schedule: ScheduleState;
  readonly active: readonly ActiveRun[];
  readonly now: Instant;
  /** `baseOf` the schedule: only occurrences after this instant could be due. */
  readonly baseAt: Instant;
  /** The due occurrences on which the policy decided, oldest first. */
  readonly due: readonly Instant[];
  /** True if `missedScheduleLimit` left some due occurrences for the next decision. */
  readonly truncated: boolean;
  /** Occurrences that are not started because they are too old or were missed. */
  readonly expired?: Interval;
  /** Occurrences that are not started because a newer one is due. */
  readonly superseded?: Interval;
  /**
   * When the next occurrence comes due, including the delay `offsetMs`. It is later than both `now`
   * and `baseAt`.
   */
  readonly nextAt?: Instant;
  /** With `spreadSeconds`: how long after an occurrence it comes due. */
  readonly offsetMs?: number;
  /** Occurrences on excluded dates since `baseAt`: one interval for each date. */
  readonly excluded?: readonly Interval[];
  /** When to wake to record the next excluded date, if that is before `nextAt`. */
  readonly nextExcludedAt?: Instant;
  readonly namesInUse?: readonly string[];
  readonly decided?: readonly (Instant | Interval)[];
}

/** A run of a schedule that has not finished. */
export interface ActiveRun<Time = Instant> {
  readonly id: string;
  /** `stopping` means that the Job has ended or is deleted, but its container may still run. */
  readonly status: "pending" | "running" | "stopping";
  readonly occurrenceAt?: Time;
}
