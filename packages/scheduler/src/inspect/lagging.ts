// The schedules that do not keep up, for the dashboard and for a fleet's alerts.

import { explainPace, type Held } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { RECHECK_MS } from "../jobs/blocked-runs.ts";
import type { JobRecord, ScheduleRecord } from "../model/records.ts";
import { scheduleNotesOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { blockingOverrun, describeOverrun } from "../schedules/overrun.ts";
import { findHeld, loadListedRuns } from "./held.ts";

/** A schedule whose run takes too long, whose lag keeps growing, or whose runs are replaced. */
export interface LaggingSchedule {
  readonly schedule: ScheduleRecord;
  readonly condition: "blocked" | "behind" | "replaced";
  readonly since: Instant;
  readonly message: string;
  /** The run that takes too long. */
  readonly runId?: string | undefined;
  readonly held?: Held | undefined;
}

/** The most schedules that are read for each cause. */
export const MAX_LAGGING = 1_000;

/** A control plane, which has no definitions, reports runs that take too long by itself. */
export async function findLaggingSchedules(runtime: Runtime): Promise<readonly LaggingSchedule[]> {
  const { store, definitions } = runtime;
  const waitingUntil = store.now() + RECHECK_MS;
  const found = [
    ...(await store.listSchedules({ isLagging: true, limit: MAX_LAGGING })),
    ...(definitions ? await store.listSchedules({ waitingUntil, limit: MAX_LAGGING }) : []),
  ];
  const schedules = [...new Map(found.map((record) => [record.uid, record])).values()];
  const runsOf = await loadListedRuns(runtime, definitions ? schedules : []);
  const lagging = schedules.flatMap((record) => lagOf(runtime, record, runsOf(record)) ?? []);
  const held = await findHeld(
    runtime,
    lagging.map(({ schedule }) => schedule),
  );
  return lagging.map((one, i) => ({ ...one, held: held[i] }));
}

function lagOf(
  { store, zones }: Runtime,
  schedule: ScheduleRecord,
  runs: readonly JobRecord[],
): LaggingSchedule | undefined {
  const now = store.now();
  const overrun = blockingOverrun(schedule, runs, { zones, now });
  if (overrun !== undefined && overrun.at <= now) {
    const { at: since, runId } = overrun;
    return { schedule, condition: "blocked", since, message: describeOverrun(overrun), runId };
  }
  const { pace = {} } = scheduleNotesOf(schedule);
  if (pace.condition === undefined) return undefined;
  const { kind: condition, since } = pace.condition;
  return { schedule, condition, since, message: explainPace(pace) };
}
