// The rules for schedules that have an owner, which `sync` and the control plane share.

import { quote } from "@mesh/input";
import { typeError } from "../errors/errors.ts";
import type { ScheduleChange, ScheduleFacts } from "../model/records.ts";
import {
  isListedIn,
  latestByName,
  type SyncedList,
  scheduleLabel,
  scheduleNotesOf,
  withScheduleNotes,
} from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import type { CronJobInput, Edited, PlannedEdit, PreparedSchedule } from "./edit.ts";
import { emitPassedOver, planEdit, prepareSchedule, warningsOf } from "./edit.ts";
import { cancelUnstartedRuns, removalOf } from "./removal.ts";

/** Applies one schedule as `sync` does, and removes none. A restored one counts as created. */
export async function applyOwned(
  runtime: Runtime,
  cronJob: CronJobInput,
  namespace: string,
  { owner, dryRun }: { readonly owner: string; readonly dryRun: boolean },
): Promise<Edited> {
  const schedule = prepareSchedule(runtime, cronJob, namespace);
  const { identity, spec } = schedule;
  const {
    outcome,
    before,
    after,
    passedOver,
    change,
    warnings = [],
  } = await runtime.store.editSchedules({ namespace, owner, names: [identity.name] }, (stored) => {
    const step = planStep(runtime, schedule, latestByName(stored).get(identity.name), owner);
    return { answer: step, changes: dryRun || step.change === undefined ? [] : [step.change] };
  });
  if (!dryRun) emitPassedOver(runtime, identity, passedOver);
  const all = [...warnings, ...warningsOf(runtime, spec)];
  const edited = { after, passedOver, record: change?.record, warnings: all };
  return outcome === "restored"
    ? { ...edited, outcome: "created", isRestored: true }
    : { ...edited, outcome, before };
}

/** Removes the owner's schedules that `keep` lacks, as `sync` does. Returns their names. */
export async function pruneOwned(
  runtime: Runtime,
  namespace: string,
  { owner, keep }: { readonly owner: string; readonly keep: readonly string[] },
): Promise<readonly string[]> {
  const removals = await runtime.store.editSchedules({ namespace, owner, names: [] }, (stored) => {
    const changes = planRemovals(runtime, stored, new Set(keep));
    return { answer: changes, changes };
  });
  for (const { record } of removals) await cancelUnstartedRuns(runtime, record);
  return removals.map(({ record }) => record.name).sort();
}

/**
 * A removal keeps the owner, so that `planStep` can restore the schedule. One that is in a list of
 * `others` is only marked, and its decisions remove it once no live worker lists it.
 */
export function planRemovals(
  runtime: Runtime,
  stored: readonly ScheduleFacts[],
  listed: ReadonlySet<string>,
  others: readonly SyncedList[] = [],
): readonly ScheduleChange[] {
  return stored
    .filter(({ record }) => !listed.has(record.name))
    .map((facts) => {
      if (!isListedIn(others, facts.record)) return { record: removalOf(runtime, facts) };
      const marked = withScheduleNotes(facts.record, { isUnlisted: true });
      return { record: { ...marked, wakeAt: runtime.store.now() } };
    });
}

/** What happens to one schedule of the list. */
export interface Step extends Omit<PlannedEdit, "outcome"> {
  readonly schedule: PreparedSchedule;
  readonly outcome: PlannedEdit["outcome"] | "restored";
}

/** Creates, updates, adopts or restores a schedule. Throws if it has another owner. */
export function planStep(
  runtime: Runtime,
  schedule: PreparedSchedule,
  latest: ScheduleFacts | undefined,
  owner: string,
): Step {
  const isRemoved = latest?.record.deletedAt !== undefined;
  const previousOwner = latest?.record.owner;
  if (!isRemoved && (previousOwner ?? owner) !== owner) {
    const what = `${scheduleLabel(schedule.identity)} belongs to the owner ${quote(previousOwner)}`;
    throw typeError("invalidArgument", `${what}: rename it, or sync that owner without it first`);
  }
  // `remove` clears the owner, so only a removal by `sync` is undone.
  const facts = isRemoved && previousOwner === undefined ? undefined : latest;
  // A list that was valid once must stay valid, also on an empty database.
  const { change, ...edit } = planEdit(runtime, schedule, facts, { allowEnded: true });
  const isUnlisted = facts !== undefined && scheduleNotesOf(facts.record).isUnlisted;
  const isClaimed = isRemoved || isUnlisted || !previousOwner;
  const edited = change?.record ?? (isClaimed ? facts?.record : undefined);
  if (edited === undefined) return { ...edit, schedule, outcome: "unchanged" };
  const listed = withScheduleNotes(edited, { isUnlisted: undefined });
  const record = { ...listed, owner, deletedAt: undefined, wakeAt: runtime.store.now() };
  const outcome =
    isRemoved && facts ? "restored" : facts && !previousOwner ? "updated" : edit.outcome;
  return { ...edit, schedule, outcome, change: { ...change, record } };
}
