import type { Fleet } from "../model/fleet.ts";
import { alertOf } from "./alert-rule.ts";
import type { Problem } from "./problem.ts";

export const paceKey = (scheduleUid: string): string => `pace:${scheduleUid}`;

/** The schedule's uid in a `paceKey`. */
export const uidOfPaceKey = (key: string): string | undefined => /^pace:(.+)$/.exec(key)?.[1];

/** Schedules whose lag keeps growing, or whose runs are all replaced. */
export async function laggingSchedules({ scheduler }: Fleet): Promise<readonly Problem[]> {
  return (await scheduler.monitoring.lagging()).map(({ uid, attention }) => {
    const { namespace, schedule = "", message: reason } = attention;
    const notice = alertOf({ namespace, schedule }, { kind: "lagging", reason });
    return { key: paceKey(uid), attention, notice };
  });
}
