import { createHash } from "node:crypto";
import {
  type ClockRecovery,
  parseScheduleState,
  recoverClock,
  type ScheduleState,
} from "@mesh/concurrency";
import { DEPLOY_MS, type Pace } from "@mesh/concurrency/internal";
import { type Instant, isLabel } from "@mesh/input";
import type {
  JobKey,
  LedgerRecord,
  ScheduleFacts,
  ScheduleKey,
  ScheduleRecord,
} from "./records.ts";
import type { WorkSpec } from "./spec.ts";

export const MAX_SCHEDULE_NAME = 100;
const MAX_STORED_NAME = 40;
/** With the separator, these fill a stored name. */
const PREFIX_LENGTH = 22;
const HASH_LENGTH = 16;

/** Whether the library accepts this as the name of a schedule. */
export const isScheduleName = (name: unknown): name is string =>
  typeof name === "string" &&
  name.length <= MAX_SCHEDULE_NAME &&
  /^[A-Za-z0-9](?:[\w.-]*[A-Za-z0-9])?$/.test(name);

/**
 * The stored identity of a schedule. With a key, or a name that is not a short DNS label, the
 * stored name is such a label that ends in a hash, so run ids are valid and distinct and an older
 * release can decide the schedule. The derivation is part of the storage format.
 */
export function identityOf(namespace: string, name: string, key?: string): ScheduleKey {
  const needsId = key !== undefined || (isScheduleName(name) && !isLabel(name, MAX_STORED_NAME));
  if (!needsId) return { namespace, name };
  const hash = createHash("sha256")
    .update(`${name}\0${key ?? ""}`)
    .digest("hex");
  const prefix = name.slice(0, PREFIX_LENGTH).toLowerCase().replace(/[._]/g, "-");
  const stored = `${prefix}-k${hash.slice(0, HASH_LENGTH)}`;
  return { namespace, name: stored, declaredName: name, ...(key !== undefined && { key }) };
}

type Names = Omit<ScheduleKey, "namespace">;

/** The fields by which events and runs refer to their schedule. */
export function scheduleFields({ name, declaredName = name, key }: Names): {
  readonly schedule: string;
  readonly key?: string;
} {
  return key === undefined ? { schedule: declaredName } : { schedule: declaredName, key };
}

/** A schedule's name and key, for messages. */
export function scheduleLabel({ name, declaredName = name, key }: Names): string {
  return key === undefined ? declaredName : `${declaredName} (${key})`;
}

/** The Job that each run of a schedule creates. The schedule supplies its name. */
export type JobTemplate = Omit<WorkSpec, "name">;

export function stateOf(record: Pick<ScheduleRecord, "state">): ScheduleState {
  return parseScheduleState(JSON.parse(record.state));
}

/** The state as a decision takes it. `ahead` has the ledger's rows after the base, or after now. */
export function recoveredState(
  record: ScheduleRecord,
  ahead: readonly LedgerRecord[],
  now: Instant,
): ClockRecovery {
  // An expired run keeps its name, so it counts as created.
  const decided = ahead.map(({ outcome, jobId, firstAt, lastAt, count, countIsExact }) =>
    outcome === "create" || jobId !== undefined
      ? ({ outcome: "create", at: lastAt } as const)
      : ({ outcome, firstAt, lastAt, count, countIsExact } as const),
  );
  return recoverClock(stateOf(record), { now, decided });
}

/** The message of a run that the removal of its schedule has cancelled. */
export const REMOVED_SCHEDULE = "its schedule was removed";

/**
 * From when a schedule's unstarted runs are cancelled: from its removal, and never if it has none.
 * A removal by `sync` may come from an old replica during a deploy, so it first has time to be
 * undone. A fleet's prune also has an owner, but its runtime has no handlers' definitions.
 */
export function cancelsRunsAt(
  { deletedAt = Infinity, owner }: ScheduleRecord,
  { definitions }: { readonly definitions?: object | undefined },
): Instant {
  return owner !== undefined && definitions !== undefined ? deletedAt + DEPLOY_MS : deletedAt;
}

/** The keys of the runs that a schedule lists. */
export const runKeysOf = ({
  namespace,
  runs,
}: Pick<ScheduleRecord, "namespace" | "runs">): readonly JobKey[] =>
  (JSON.parse(runs) as readonly string[]).map((id) => ({ namespace, id }));

/** The last holder of each name, which may be a removed schedule. */
export function latestByName(stored: readonly ScheduleFacts[]): ReadonlyMap<string, ScheduleFacts> {
  const oldestFirst = stored.toSorted((a, b) => compareAge(a.record, b.record));
  return new Map(oldestFirst.map((facts) => [facts.record.name, facts]));
}

/** Only the last holder of a name may continue: an earlier checkpoint would repeat its runs. */
function compareAge(a: ScheduleRecord, b: ScheduleRecord): number {
  return (a.deletedAt ?? Infinity) - (b.deletedAt ?? Infinity) || a.baseAt - b.baseAt;
}

/** Adds the run ids that other Jobs already use; undefined if there are none. */
export function withNames(
  facts: readonly ScheduleFacts[],
  taken: readonly JobKey[],
): readonly ScheduleFacts[] | undefined {
  if (taken.length === 0) return undefined;
  return facts.map((one) => ({
    ...one,
    namesInUse: taken.flatMap(({ namespace, id }) =>
      namespace === one.record.namespace ? [id] : [],
    ),
  }));
}

/** An instant in UTC, without its seconds if there are none. */
export const utc = (at: Instant): string => new Date(at).toISOString().replace(/:00\.000Z$/, "Z");

/** Matches the ids that a schedule can give to its runs, and captures its name. For SQL. */
export const RUN_ID_PATTERN =
  "^(.+)-(?:19[7-9][0-9]|2[01][0-9]{2})(?:0[1-9]|1[0-2])(?:0[1-9]|[12][0-9]|3[01])" +
  "(?:[01][0-9]|2[0-3])[0-5][0-9](?:s(?:0[1-9]|[1-5][0-9]))?$";

/** What a schedule remembers between decisions. Usually that is nothing. */
export interface ScheduleNotes {
  readonly pace?: Pace | undefined;
  /** The run that was reported for taking too long, while it is in the way. */
  readonly overrunId?: string | undefined;
  /** A clock that was ahead has decided occurrences that are still to come. */
  readonly isAhead?: true | undefined;
  /** Its owner's last `sync` omits it, but a live worker's list has it. */
  readonly isUnlisted?: true | undefined;
  /** It was removed in a caller's transaction, so no event has reported that yet. */
  readonly isUnreported?: true | undefined;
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
