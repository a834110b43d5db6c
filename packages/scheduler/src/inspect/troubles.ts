// The schedules that do not keep up, for the dashboard and for a fleet's alerts.

import { explainTrouble, type Held, troubleOf } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { RECHECK_MS } from "../jobs/blocked-runs.ts";
import { isActive } from "../model/phase.ts";
import type { ScheduleRecord } from "../model/records.ts";
import { scheduleNotesOf } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import { blockingOverrun, describeOverrun } from "../schedules/overrun.ts";
import { findWaiting, type Waiting } from "./held.ts";

/** A schedule whose run takes too long, whose lag keeps growing, or whose runs are replaced. */
export interface ScheduleTrouble {
  readonly schedule: ScheduleRecord;
  readonly condition: "blocked" | "behind" | "replaced";
  readonly since: Instant;
  readonly message: string;
  readonly runId?: string | undefined;
  readonly held?: Held | undefined;
}

/** The most schedules that are read for each cause. */
export const MAX_TROUBLED = 1_000;

/** Each schedule's trouble. A control plane reports runs that take too long by itself. */
export async function findTroubles(runtime: Runtime): Promise<readonly ScheduleTrouble[]> {
  const { store, definitions } = runtime;
  const waitingUntil = store.now() + RECHECK_MS;
  const found = [
    ...(await store.listSchedules({ isTroubled: true, limit: MAX_TROUBLED })),
    ...(definitions ? await store.listSchedules({ waitingUntil, limit: MAX_TROUBLED }) : []),
  ];
  const schedules = [...new Map(found.map((record) => [record.uid, record])).values()];
  const waiting = await findWaiting(runtime, schedules);
  return schedules.flatMap(
    (schedule) => troubleIn(runtime, schedule, waiting.get(schedule.uid) as Waiting) ?? [],
  );
}

function troubleIn(
  { store, definitions, zones }: Runtime,
  schedule: ScheduleRecord,
  { runs, runId, held }: Waiting,
): ScheduleTrouble | undefined {
  const now = store.now();
  const { pace = {}, overrunId } = scheduleNotesOf(schedule);
  const isInTheWay = definitions && (schedule.waitsForRun || overrunId !== undefined);
  const overrun = isInTheWay ? blockingOverrun(schedule, runs, zones) : undefined;
  if (overrun !== undefined && overrun.at <= now) {
    const message = describeOverrun(overrun);
    const { at: since } = overrun;
    return { schedule, condition: "blocked", since, message, runId: overrun.runId, held };
  }
  const isDue = (schedule.wakeAt ?? Infinity) <= now;
  const trouble = troubleOf(pace, { isBusy: schedule.waitsForRun || isDue || runs.some(isActive) });
  if (trouble === undefined) return undefined;
  const { kind: condition, since } = trouble;
  return { schedule, condition, since, message: explainTrouble(pace), runId, held };
}
