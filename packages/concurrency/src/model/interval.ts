import type { Instant } from "@mesh/input";

/** One or more occurrences in a row. `firstAt` and `lastAt` are the first and the last of them. */
export interface Interval<Time = Instant> {
  readonly firstAt: Time;
  readonly lastAt: Time;
  /**
   * The number of occurrences. Counting stops at `missedScheduleLimit`, and `countIsExact` is then
   * false.
   */
  readonly count: number;
  readonly countIsExact: boolean;
}
