// The journal holds the stored outcomes of a Job's calls, as entries of the kind `step` that one
// statement reads.

import { type Instant, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isSameJob, isStartedAnew } from "../../jobs/transitions.ts";
import { PermanentError } from "../../model/errors.ts";
import { readJob, taskAt } from "../../model/job-state.ts";
import type { Loss } from "../../model/lost-values.ts";
import { isActive } from "../../model/phase.ts";
import type { JobRecord } from "../../model/records.ts";
import { storedName } from "../../model/stored-names.ts";
import type { Outcome } from "../../model/values.ts";
import { isEncodingError, unstorableOutcome } from "../../stores/encoding-errors.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import { type AttemptHandle, leaseLost } from "../attempt/attempt.ts";
import { duringOutage } from "../attempt/outage.ts";

const MAX_CALLS = 1_000;
/** Bounds the results of all steps of a Job, because each replay loads them. */
const MAX_TOTAL_BYTES = 64 * 2 ** 20;
const TOO_LARGE =
  "the steps of a Job can return 64 MiB in all: store large results elsewhere and return keys";
/**
 * Matches the names of internal journal entries (due times, race winners, errors), which are not
 * steps.
 */
export const BOOKKEEPING = / \((due|race|error) [\w-]{16}\)$/;

/**
 * Where the outcome of a call stands among the handler's other outcomes, so a replay keeps the
 * order.
 */
export interface Position {
  /** The sequence number of the outcome within its Job. */
  readonly order: number;
  /** Absent in some entries of earlier releases. */
  readonly timing?: Timing | undefined;
}

/**
 * Identifies the span between two failures or snoozes of a handler. Within one round, every replay
 * takes the same path.
 */
export interface Round {
  readonly restartCount: number;
  readonly snoozes: number;
}

export interface Timing extends Round {
  /** The sequence number of the last successful call outside any step before this outcome, or 0. */
  readonly after: number;
  /**
   * Whether the handler was awaiting no promise outside its calls, such as a timer, at that moment.
   */
  readonly isIdle: boolean;
}

export function roundOf({ attempt }: AttemptHandle): Round {
  const state = readJob(attempt.record);
  return { restartCount: currentTask(state).restartCount, snoozes: state.job.snooze?.count ?? 0 };
}

/**
 * Whether the handler has not failed, snoozed or been retried manually since `round`. An attempt
 * that was lost with its worker does not count, because the handler did not ask for another try.
 */
export function isCurrentRound({ attempt }: AttemptHandle, round: Round): boolean {
  const state = readJob(attempt.record);
  if ((state.job.budget?.earlierTasks ?? 0) > round.restartCount) return false;
  for (let count = round.restartCount; count < currentTask(state).restartCount; count += 1) {
    if (taskAt(state, count)?.failureReason !== "nodeLost") return false;
  }
  return (state.job.snooze?.count ?? 0) === round.snoozes;
}

/**
 * A journal entry. An entry from an earlier release gets its position from the order of the writes.
 */
export interface Entry extends Outcome {
  readonly at: Instant;
  readonly position: Position;
  /** For a call of `children`: the fingerprints of its Jobs. */
  readonly items?: string;
  /** In format 8, the parts of a step's result that JSON could not store. */
  readonly losses?: readonly (Loss & { readonly isUsable?: true })[];
}

/**
 * Stores a journal entry, with anything that must be atomic with it. False if the Job has changed.
 */
export type WriteEntry = (job: JobRecord, entry: JobDataEntry) => Promise<boolean>;

export interface Journal {
  /**
   * The entry from an earlier execution, or one without a position that `save` has stored since.
   */
  get(name: string): Entry | undefined;
  /** Counts a call towards the Job's limit of steps, and throws if that is exceeded. */
  admit(name: string): void;
  /** Counts a step's encoded `Outcome`. Returns it, or an error if the total would be too large. */
  admitResult(json: string): string;
  /** Stores an entry under `name`. `json` is an encoded `Outcome`, to which `fields` are added. */
  save(name: string, json: string, fields?: Partial<Entry>, write?: WriteEntry): Promise<void>;
  /** The highest sequence number among the outcomes that earlier executions have stored. */
  readonly lastOrder: number;
  /** Whether an earlier execution has stored an outcome with this sequence number. */
  hasOrder(order: number): boolean;
}

export async function loadJournal(handle: AttemptHandle): Promise<Journal> {
  const { store } = handle.runtime;
  const stored = await duringOutage(handle, () =>
    store.jobData.read(handle.attempt.record, "step"),
  );
  const entries = new Map<string, Entry>();
  const calls = new Set<string>();
  let lastOrder = 0;
  let bytes = 0;
  for (const { name, value, at } of stored) {
    const entry: Partial<Entry> = JSON.parse(value);
    const isOutcome = !BOOKKEEPING.test(name) && !name.endsWith(" (children)");
    // An entry from an earlier release has no position. An outcome gets the next number, and other
    // entries, such as children, sort right after the previous outcome.
    const position = entry.position ?? { order: lastOrder + (isOutcome ? 1 : 0.5) };
    if (isOutcome) lastOrder = Math.max(lastOrder, position.order);
    if (isOutcome && !name.endsWith(" (message)")) bytes += Buffer.byteLength(value);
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
    admitResult(json) {
      const total = bytes + Buffer.byteLength(json);
      if (total > MAX_TOTAL_BYTES) return JSON.stringify({ error: TOO_LARGE });
      bytes = total;
      return json;
    },
    async save(name, json, fields = {}, write = undefined) {
      const entry = { ...JSON.parse(json), ...fields };
      await saveEntry(handle, { kind: "step", name, value: JSON.stringify(entry) }, write);
      if (fields.position) handle.hasProgressed = true;
      // Cache only entries without a position, which later calls look up. An outcome is not read
      // again.
      if (!fields.position)
        entries.set(name, { ...entry, at: store.now(), position: { order: 0 } });
    },
  };
}

/** The stored name of a call, without the suffix of its kind. */
export const keyedName = (name: string, key: string | undefined): string =>
  key === undefined ? name : storedName("key", name, key);

/** The time that a call waits for. Once stored, it holds even if a replay computes another time. */
export interface DueTime {
  readonly at: Instant;
  /** When the call was first reached. */
  readonly since: Instant;
  readonly isNew: boolean;
  /** Stores the due time, unless it is stored already. */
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

/**
 * Stores an entry for the running attempt, and throws if the attempt has lost its Job. It retries
 * after a version conflict, since a deadline or cancellation changes the version but not the lease.
 */
export async function saveEntry(
  handle: AttemptHandle,
  given: Omit<JobDataEntry, "at"> & { readonly at?: Instant },
  write: WriteEntry = (...entry) => handle.runtime.store.jobData.writeStep(...entry),
): Promise<void> {
  const { store } = handle.runtime;
  const entry = { at: store.now(), ...given };
  let { record } = handle.attempt;
  const refuse = (error: unknown): never => {
    throw isEncodingError(error)
      ? unstorableOutcome("a step's name, result or error", error)
      : error;
  };
  while (!(await duringOutage(handle, () => write(record, entry)).catch(refuse))) {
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
