import type { Pace } from "@mesh/concurrency/internal";
import type { ScheduleRecord } from "./records.ts";

/** What a schedule remembers between decisions. A schedule whose runs are on time has no notes. */
export interface ScheduleNotes {
  readonly pace?: Pace | undefined;
  /** The run that was reported for taking too long, while it is in the way. */
  readonly overrunId?: string | undefined;
  /** A clock that was ahead has decided occurrences that are still to come. */
  readonly isAhead?: true | undefined;
  /** Its owner's last `sync` omits it, but a live worker's list has it. */
  readonly isUnlisted?: true | undefined;
}

export const scheduleNotesOf = ({ notes = "{}" }: Pick<ScheduleRecord, "notes">): ScheduleNotes =>
  JSON.parse(notes);

/** The record with these notes replaced. An undefined or empty one is deleted. */
export function withScheduleNotes(record: ScheduleRecord, changes: ScheduleNotes): ScheduleRecord {
  const { pace = {}, ...others } = { ...scheduleNotesOf(record), ...changes };
  const text = JSON.stringify({ ...others, pace: Object.keys(pace).length > 0 ? pace : undefined });
  return { ...record, notes: text === "{}" ? undefined : text };
}

/** The stored names in the last `sync` of one scheduler for an owner. */
export interface SyncedList {
  /** Tells the schedulers apart, since one can have several workers. */
  readonly by: string;
  readonly namespace: string;
  readonly owner: string;
  readonly names: readonly string[];
}

/** Whether one of the lists has this schedule, under its owner. */
export const isListedIn = (lists: readonly SyncedList[], record: ScheduleRecord): boolean =>
  lists.some(
    ({ namespace, owner, names }) =>
      namespace === record.namespace && owner === record.owner && names.includes(record.name),
  );
