import type { ScheduleState } from "@mesh/concurrency";
import { timetable } from "@mesh/cron";
import type { LedgerRecord, ScheduleRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { ListedRun } from "../stores/listing.ts";
import { specOf, summaryOf, unlessInvalid } from "./views.ts";

/** The policies under which an occurrence waits for the previous run. */
const WAITING_POLICIES: ReadonlySet<string | undefined> = new Set(["Forbid", "Queue", "Supersede"]);
const RUNS_READ = 100;

/**
 * Returns a test for expired occurrences that `missed: Latest` has merged into the next run because
 * the previous one was still active. The policy asks for that, so they are no problem, unlike those
 * of an outage. Once the previous run's Job is gone, they count as merged.
 */
export async function mergedTest(
  { store, zones }: Runtime,
  { uid, state }: Pick<ScheduleRecord, "uid" | "state">,
): Promise<(row: LedgerRecord) => boolean> {
  const spec = mergingSpecOf(state);
  if (spec === undefined) return () => false;
  const runs = await store.listRuns({ scheduleUid: uid, outcome: "create", limit: RUNS_READ });
  return (row) => {
    if (row.outcome !== "expire" || row.jobId !== undefined) return false;
    const previous = runs.find((run) => run.row.lastAt < row.lastAt);
    if (previous === undefined) return runs.length === RUNS_READ;
    if (endOf(previous) < row.lastAt) return false;
    if (row.reason === "missed") return true;
    // A deadline can also expire the newest occurrence, and then no run replaces them.
    const nextAt = unlessInvalid(() => timetable(spec, { zones }).first(row.lastAt));
    return (nextAt ?? Infinity) <= row.decidedAt;
  };
}

/**
 * Returns `mergedTest`, widened to the occurrences of an outage for which `missed: Latest` has
 * started a later run. The schedule has then caught up as its policy asks.
 */
export async function caughtUpTest(
  runtime: Runtime,
  schedule: Pick<ScheduleRecord, "uid" | "state">,
): Promise<(row: LedgerRecord) => boolean> {
  const isMerged = await mergedTest(runtime, schedule);
  if (specOf(schedule.state)?.missed !== "Latest") return isMerged;
  const scheduled = { scheduleUid: schedule.uid, origin: "schedule", outcome: "create" } as const;
  const [newest] = await runtime.store.listRuns({ ...scheduled, limit: 1 });
  const ranAt = newest?.row.lastAt ?? -Infinity;
  return (row) => isMerged(row) || (row.reason === "missed" && row.lastAt < ranAt);
}

/** Whether a stored schedule merges the occurrences that come due while it has an active run. */
export const mergesBehindRuns = (state: string): boolean => mergingSpecOf(state) !== undefined;

function mergingSpecOf(state: string): ScheduleState["spec"] | undefined {
  const spec = specOf(state);
  const merges = spec?.missed === "Latest" && WAITING_POLICIES.has(spec.concurrencyPolicy);
  return merges ? spec : undefined;
}

const endOf = ({ job }: ListedRun): number => (job && summaryOf(job).endedAt) ?? Infinity;
