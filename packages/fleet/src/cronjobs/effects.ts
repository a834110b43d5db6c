import type { CronJobManifest, ManifestChange } from "@mesh/declaration";
import type { ApplyEffects } from "@mesh/protocol";
import type { Edited } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { activeRunsOf } from "./manage.ts";

/** An apply of a CronJob, stored or not. */
interface Application {
  readonly manifest: CronJobManifest;
  readonly edited: Edited;
  /** Absent if the CronJob is new. */
  readonly changes?: readonly ManifestChange[] | undefined;
  /** The owner that takes over a CronJob without one. */
  readonly newOwner?: string | undefined;
}

/** What an apply does beyond the changed fields, or undefined if that is nothing. */
export async function effectsOf(
  fleet: Fleet,
  { manifest, edited, changes, newOwner }: Application,
): Promise<ApplyEffects | undefined> {
  const { after, record, isRestored, warnings } = edited;
  const isChanged = record !== undefined && changes?.length !== 0;
  const preview = isChanged ? await fleet.scheduler.schedules.preview(record) : undefined;
  const { stopRunIds = [], isPaused, ...due } = preview ?? {};
  // An operator may expect these edits to reach the runs that exist.
  const leavesRuns = changes?.some(({ path: [field] }) =>
    field === "suspended" ? after.suspended : field === "jobTemplate",
  );
  const active = record && leavesRuns ? await activeRunsOf(fleet, record) : [];
  const activeRuns = active.filter(({ id }) => !stopRunIds.includes(id));
  const effects = Object.entries({
    staysSuspended: after.suspended && manifest.suspended === undefined,
    isPaused,
    newOwner,
    isRestored,
    keptStartAt: warnings.some(({ code }) => code === "timing.start-kept") && after.startAt,
    ...due,
    stopRunIds: stopRunIds.length > 0 && stopRunIds,
    activeRuns: activeRuns.length > 0 && activeRuns,
  }).filter(([, value]) => value);
  return effects.length === 0 ? undefined : Object.fromEntries(effects);
}
