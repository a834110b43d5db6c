import { admitSchedule } from "@mesh/cron";
import { defaultMissed, type ScheduleSpec } from "../model/spec.ts";
import type { ScheduleState } from "../model/state.ts";

/** In version 1 these dialects defaulted to `Once`, so their `Literal` was a choice. */
const DEFAULTED_TO_ONCE: readonly unknown[] = ["cron-parser", "vixie", "quartz", "eventbridge"];

/** The tolerance that replaces a starting deadline of 0, under which almost nothing ran. */
const ON_TIME_SECONDS = 60;

/**
 * Migrates a state of version 1, whose spec has that version's defaults written into it. Each of
 * them becomes the present default. The checkpoint stays, so no run is lost or repeated.
 */
export function adoptDefaults(state: ScheduleState): ScheduleState {
  if (state.v !== 1) return state;
  const { dst, ...spec } = state.spec;
  const { dialect, everySeconds, concurrencyPolicy, missed, startingDeadlineSeconds } = spec;
  const isChosen = dst !== undefined && DEFAULTED_TO_ONCE.includes(dialect);
  const dropsRuns = concurrencyPolicy === "Queue" && missed === "Latest" && wasLatest(spec);
  return {
    ...state,
    v: 2,
    spec: {
      ...spec,
      ...(everySeconds === undefined && { dst: isChosen ? dst : "Once" }),
      ...(dropsRuns && { missed: "All" }),
      ...(startingDeadlineSeconds === 0 && { startingDeadlineSeconds: ON_TIME_SECONDS }),
    },
  };
}

/** Whether `missed` defaulted to `Latest` in version 1, where the policy had no effect on it. */
function wasLatest({ schedule, dialect }: ScheduleSpec): boolean {
  const admitted = admitSchedule(schedule, { dialect });
  return defaultMissed(undefined, admitted.ok ? admitted.value : undefined) === "Latest";
}
