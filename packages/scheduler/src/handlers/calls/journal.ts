// What a Job's calls have stored: entries of the kind `step`, which one statement reads. Earlier
// releases read the field `value` of an entry and ignore the others.

import { type Instant, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { partsOf } from "../../compat/fallbacks.ts";
import { isSameJob, isStartedAnew } from "../../jobs/transitions.ts";
import { PermanentError } from "../../model/errors.ts";
import { readJob, taskAt } from "../../model/job-state.ts";
import type { Loss } from "../../model/lost-values.ts";
import { isActive } from "../../model/phase.ts";
import type { JobRecord } from "../../model/records.ts";
import { storedName } from "../../model/stored-names.ts";
import type { Outcome } from "../../model/values.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import { type AttemptHandle, leaseLost } from "../attempt/attempt.ts";
import { duringOutage } from "../attempt/outage.ts";

const MAX_CALLS = 1_000;
/** The entries that are no call of the handler. */
export const BOOKKEEPING = / \((due|race|error) [\w-]{16}\)$/;

/** When the handler saw the outcome of a call, relative to all else. */
export interface Position {
  /** Counts the outcomes of the Job. */
  readonly order: number;
  /** Absent in some entries of earlier releases. */
  readonly timing?: Timing | undefined;
}

/** The time between two failures or snoozes of the handler, within which it takes one path. */
export interface Round {
  readonly restartCount: number;
  readonly snoozes: number;
}

export interface Timing extends Round {
  /** The order of the last result outside any step before this outcome, or 0. */
  readonly after: number;
  /** Whether no branch was in a plain await. */
  readonly isIdle: boolean;
}

export function roundOf({ attempt }: AttemptHandle): Round {
  const state = readJob(attempt.record);
  return { restartCount: currentTask(state).restartCount, snoozes: state.job.snooze?.count ?? 0 };
}

/** The loss of a worker does not end a round: it is not the handler's wish to try again. */
export function isCurrentRound({ attempt }: AttemptHandle, round: Round): boolean {
  const state = readJob(attempt.record);
  if ((state.job.budget?.earlierTasks ?? 0) > round.restartCount) return false;
  for (let count = round.restartCount; count < currentTask(state).restartCount; count += 1) {
    if (taskAt(state, count)?.failureReason !== "nodeLost") return false;
  }
  return (state.job.snooze?.count ?? 0) === round.snoozes;
}

/** A stored entry. One of an earlier release gets its position from the order of the writes. */
export interface Entry extends Outcome {
  readonly at: Instant;
  readonly position: Position;
  /** Identifies each item of a list of children. */
  readonly items?: string;
  /** What the JSON lacks of a step's result. */
  readonly losses?: readonly Loss[];
}

/** Stores an entry, and what must be stored with it. False if the Job has changed. */
export type WriteEntry = (job: JobRecord, entry: JobDataEntry) => Promise<boolean>;

export interface Journal {
  /** The entry as it was stored before this run, or by `save`. */
  get(name: string): Entry | undefined;
  /** Counts a call of the handler, and throws beyond the limit. */
  admit(name: string): void;
  /** `json` is that of an `Outcome`. */
  save(name: string, json: string, fields?: Partial<Entry>, write?: WriteEntry): Promise<void>;
  /** The highest order among the entries of earlier runs. */
  readonly lastOrder: number;
  /** Whether an earlier run has stored the entry with this order. */
  hasOrder(order: number): boolean;
}

export async function loadJournal(handle: AttemptHandle): Promise<Journal> {
  const { store } = handle.runtime;
  const { jobData } = partsOf(store);
  const stored = await duringOutage(handle, () => jobData.read(handle.attempt.record, "step"));
  const entries = new Map<string, Entry>();
  const calls = new Set<string>();
  let lastOrder = 0;
  for (const { name, value, at } of stored) {
    const entry: Partial<Entry> = JSON.parse(value);
    const isOutcome = !BOOKKEEPING.test(name) && !name.endsWith(" (children)");
    // Children of an earlier release have no position of their own, and follow the outcome before.
    const position = entry.position ?? { order: lastOrder + (isOutcome ? 1 : 0.5) };
    if (isOutcome) lastOrder = Math.max(lastOrder, position.order);
    if (!BOOKKEEPING.test(name)) calls.add(name);
    entries.set(name, { ...entry, at, position });
  }
  return {
    lastOrder,
    hasOrder: (order) => [...entries.values()].some(({ position }) => position.order === order),
    get: (name) => entries.get(name),
    admit(name) {
      if (calls.has(name) || calls.size < MAX_CALLS) return void calls.add(name);
      const limit = `a Job can have ${MAX_CALLS} steps, including calls of children and receive`;
      throw new PermanentError(`${limit}: do more in each, or split the Job`);
    },
    async save(name, json, fields = {}, write = undefined) {
      const entry = { ...JSON.parse(json), ...fields };
      await saveEntry(handle, { kind: "step", name, value: JSON.stringify(entry) }, write);
      if (fields.position) handle.hasProgressed = true;
      // An outcome is read once, so only what later calls look up is kept.
      if (!fields.position)
        entries.set(name, { ...entry, at: store.now(), position: { order: 0 } });
    },
  };
}

/** The stored name of a call, without the suffix of its kind. */
export const keyedName = (name: string, key: string | undefined): string =>
  key === undefined ? name : storedName("key", name, key);

/** The time that a call waits for. It holds whatever a later run computes. */
export interface DueTime {
  readonly at: Instant;
  /** When the call was first reached. */
  readonly since: Instant;
  readonly isNew: boolean;
  /** Stores it, unless it is stored. */
  persist(): Promise<void>;
}

export function dueTime(
  journal: Journal,
  stored: string,
  now: Instant,
  first: () => Instant,
): DueTime {
  const name = storedName("due", stored);
  const entry = journal.get(name);
  const at = entry ? Date.parse(entry.value as string) : first();
  const persist = async (): Promise<void> => {
    if (!journal.get(name)) await journal.save(name, JSON.stringify({ value: new Date(at) }));
  };
  return { at, since: entry?.at ?? now, isNew: entry === undefined, persist };
}

/** A deadline or cancellation changes the Job's version, but the attempt keeps its lease. */
export async function saveEntry(
  handle: AttemptHandle,
  given: Omit<JobDataEntry, "at"> & { readonly at?: Instant },
  write: WriteEntry = (...entry) => partsOf(handle.runtime.store).jobData.writeStep(...entry),
): Promise<void> {
  const { store } = handle.runtime;
  const entry = { at: store.now(), ...given };
  let { record } = handle.attempt;
  while (!(await duringOutage(handle, () => write(record, entry)))) {
    const [stored] = await duringOutage(handle, () => store.loadJobs([record]));
    const isOwn =
      stored !== undefined &&
      stored.version > record.version &&
      isActive(stored) &&
      isSameJob(stored, record) &&
      currentTask(readJob(stored)).id === currentTask(readJob(record)).id &&
      !isStartedAnew(readJob(record), readJob(stored));
    if (!isOwn) throw leaseLost(`the step ${quote(entry.name)} was not stored`);
    record = stored;
  }
}
