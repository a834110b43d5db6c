// The words for a schedule that does not keep up, which the library, the fleet and the CLI share.

import type { Interval } from "../model/interval.ts";
import type { Pace } from "../model/pace.ts";
import { formatDuration, formatUtc } from "./time.ts";

/** The occurrences that are due and have not started, and the run that holds them. */
export interface Held extends Interval {
  readonly runId?: string | undefined;
}

/** What is wrong with a schedule whose pace has a `condition`, and what to do about it. */
export function explainPace({ condition, lag, replaced }: Pace): string {
  const faster = "make them faster or less frequent";
  if (condition?.kind === "replaced") {
    return `its last ${replaced} runs were replaced before they finished: ${faster}`;
  }
  const late = `now ${formatDuration(lag?.lastMs ?? 0)} late`;
  return `its runs start later and later, ${late}: ${faster}`;
}

/** Which occurrences are held, and by what. */
export function explainHeld(
  held: Held,
  { suspended }: { suspended?: boolean | undefined },
): string {
  const { firstAt, lastAt, count, countIsExact, runId } = held;
  const span = `from ${formatUtc(firstAt)} to ${formatUtc(lastAt)}`;
  const what =
    count === 1
      ? `the occurrence of ${formatUtc(firstAt)} is`
      : `${countIsExact ? "" : "more than "}${count} occurrences ${span} are`;
  const behind = runId === undefined ? "" : ` behind ${runId}`;
  return `${what} held${behind}${suspended ? ", and still due after a resume" : ""}`;
}
