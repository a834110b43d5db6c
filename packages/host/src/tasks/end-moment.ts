import { type ContainerResult, EXIT_TIME_ERROR_MS } from "../containers/lifecycle.ts";
import { ageOf, type Clock, type Moment, momentAgo } from "../runtime/clock.ts";

/**
 * When a container ended, which is long ago if the agent was not running. The engine has only wall
 * times, so the end is measured both from the start and back from now. A step of the wall clock
 * falsifies one of the two: the result is the latest that lies between the start and now.
 */
export function endMomentOf(
  clock: Clock,
  started: Moment | undefined,
  { finishedAt, ranMs = Number.NaN }: Pick<ContainerResult, "finishedAt" | "ranMs">,
): Moment {
  const startAgeMs = started === undefined ? Infinity : ageOf(clock, started);
  const possible = [startAgeMs - ranMs, clock.now() - finishedAt].filter(
    (ageMs) => ageMs >= -EXIT_TIME_ERROR_MS && ageMs <= startAgeMs + EXIT_TIME_ERROR_MS,
  );
  const ageMs = Math.min(...possible);
  return momentAgo(clock, Number.isFinite(ageMs) ? Math.max(0, ageMs) : 0);
}
