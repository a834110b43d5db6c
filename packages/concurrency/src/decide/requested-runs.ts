import type { ScheduleSpec } from "../parse/spec.ts";

/**
 * How many of the `waiting` backfills and reruns of a schedule may start beside its `active` runs.
 * `Allow` and `Replace` start all of them. The other policies never start a run while one is
 * active, so they start one at a time.
 *
 * @example
 * startableRuns("Queue", { active: 0, waiting: 6 }); // 1
 */
export function startableRuns(
  policy: ScheduleSpec["concurrencyPolicy"],
  { active, waiting }: { readonly active: number; readonly waiting: number },
): number {
  if (policy === undefined || policy === "Allow" || policy === "Replace") return waiting;
  return active > 0 ? 0 : Math.min(1, waiting);
}

/**
 * The policy by which occurrences are decided while a backfill or rerun is active. They wait for
 * it, because `Skip` would leave new gaps and `Supersede` would cancel the run that fills one.
 */
export function policyBesideRequestedRun<P extends ScheduleSpec["concurrencyPolicy"]>(
  policy: P,
): P | "Queue" {
  return policy === "Skip" || policy === "Supersede" ? "Queue" : policy;
}
