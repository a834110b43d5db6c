// The journal holds the stored outcomes of a Job's operations, as entries of the kind `step` that
// one statement reads, with the outcomes of its `children` calls and what the Job was waiting for.

import { type Instant, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { roundOf } from "@mesh/jobs/internal";
import { PermanentError } from "../../errors/errors.ts";
import { isSameJob, isStartedAnew } from "../../jobs/transitions.ts";
import { readJob } from "../../model/job-state.ts";
import {
  BOOKKEEPING,
  type Entry,
  isTimeout,
  type Origin,
  QUOTED,
  quotedName,
  type StoredOperation,
} from "../../model/journal-entries.ts";
import { isActive } from "../../model/phase.ts";
import type { JobRecord } from "../../model/records.ts";
import { storedName } from "../../model/stored-names.ts";
import { rethrowUnstorable } from "../../stores/encoding-errors.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import type { AwaitedFacts } from "../../stores/waits.ts";
import { entryWriterOf } from "../execution/entry-writes.ts";
import { fatal, leaseLost } from "../execution/errors.ts";
import { type Execution, isFirstClaim, stateOf } from "../execution/execution.ts";
import { duringOutage } from "../execution/outage.ts";

const MAX_STEPS = 1_000;
/** Bounds the results of all steps of a Job, because each replay loads them. */
const MAX_TOTAL_BYTES = 64 * 2 ** 20;
const TOO_LARGE =
  "the steps of a Job can return 64 MiB in all: store large results elsewhere and return keys";

/**
 * Stores a journal entry, with anything that must be atomic with it. False if the Job has changed.
 */
export type WriteEntry = (job: JobRecord, entry: JobDataEntry) => Promise<boolean>;

/** What the Job was waiting for, as it was at the time `at` or later. */
export interface Snapshot extends AwaitedFacts {
  readonly at: Instant;
}

export interface Journal {
  /**
   * The entry from an earlier execution, or one without a position that `save` has stored since.
   */
  get(name: string): Entry | undefined;
  /** Counts an operation towards the Job's limit of steps, and throws if that is exceeded. */
  admit(name: string): void;
  /** Counts a step's encoded `Outcome`. Returns it, or an error if the total would be too large. */
  admitResult(json: string): string;
  /** Stores an entry under `name`. `json` is an encoded `Outcome`, to which `fields` are added. */
  save(name: string, json: string, fields?: Partial<Entry>, write?: WriteEntry): Promise<void>;
  /** The JSON of the stored outcome of the `children` call with this id. */
  outcome(call: string): Promise<string | undefined>;
  saveOutcome(call: string, json: string, write?: WriteEntry): Promise<void>;
  /**
   * Returns, once, the snapshot that was read with the journal. Undefined if the Job was not
   * waiting for a message or children, or if this execution has stored something since.
   */
  takeSnapshot(): Snapshot | undefined;
  /** The highest sequence number among the outcomes that earlier executions have stored. */
  readonly lastOrder: number;
  /** The operations that earlier executions have stored. */
  readonly operations: readonly StoredOperation[];
  /**
   * Whether an operation has succeeded that the handler issued after this outcome. One from inside
   * a step counts only with `isNested`.
   */
  isFollowed(order: number, isNested?: boolean): boolean;
}

/** The journal as one operation uses it: its entries get its origin. */
export interface OperationJournal extends Journal {
  /** Whether a failure or a timeout stays, although a person has retried the Job. */
  isFinal(order: number): boolean;
  /** Which operation with its name this is, from 0. A handler may repeat a failed operation. */
  readonly repeat: number;
}

export async function loadJournal(execution: Execution): Promise<Journal> {
  const { store } = execution.runtime;
  const { steps, outcomes, ...read } = await readStored(execution);
  let { snapshot } = read;
  const entries = new Map<string, Entry>();
  const operations = new Set<string>();
  const earlier: StoredOperation[] = [];
  const followed = { outer: 0, nested: 0 };
  const noteSuccess = (name: string, entry: Partial<Entry>, { after, isNested }: Origin): void => {
    if (BOOKKEEPING.test(name) || isTimeout(name, entry)) return;
    followed.nested = Math.max(followed.nested, after);
    if (!isNested) followed.outer = Math.max(followed.outer, after);
  };
  let lastOrder = 0;
  let bytes = 0;
  for (const { name, value, at } of steps) {
    const entry: Partial<Entry> = JSON.parse(value);
    const isOutcome = !BOOKKEEPING.test(name) && !name.endsWith(" (children)");
    // An entry from an earlier release has no position. An outcome gets the next number, and other
    // entries, such as children, sort right after the previous outcome.
    const position = entry.position ?? { order: lastOrder + (isOutcome ? 1 : 0.5) };
    if (isOutcome) lastOrder = Math.max(lastOrder, position.order);
    if (isOutcome && !name.endsWith(" (message)")) bytes += Buffer.byteLength(value);
    if (!BOOKKEEPING.test(name)) operations.add(name);
    entries.set(name, { ...entry, at, position });
    const origin = entry.origin ?? { after: Math.ceil(position.order) - 1 };
    const order = isOutcome ? position.order : Infinity;
    if (entry.origin || !BOOKKEEPING.test(name)) earlier.push({ call: name, order, ...origin });
    noteSuccess(name, entry, origin);
    execution.hasQuoted ||= QUOTED.test(name);
  }
  return {
    operations: earlier,
    isFollowed: (order, isNested) => order <= followed[isNested ? "nested" : "outer"],
    lastOrder,
    get: (name) => entries.get(name),
    admit(name) {
      if (operations.has(name) || operations.size < MAX_STEPS) return void operations.add(name);
      const limit = `a Job can have ${MAX_STEPS} steps, including calls of children and receive`;
      throw new PermanentError(`${limit}: do more in each, or split the Job`);
    },
    admitResult(json) {
      const total = bytes + Buffer.byteLength(json);
      if (total > MAX_TOTAL_BYTES) return JSON.stringify({ error: TOO_LARGE });
      bytes = total;
      return json;
    },
    async outcome(call) {
      const json = outcomes.get(call);
      if (json !== null) return json;
      return duringOutage(execution, () => store.waits.outcome(execution.record, call));
    },
    saveOutcome(call, value, write = undefined) {
      snapshot = undefined;
      outcomes.set(call, null);
      return saveEntry(execution, { kind: "outcome", name: call, value }, write);
    },
    takeSnapshot() {
      const taken = snapshot;
      snapshot = undefined;
      return taken;
    },
    async save(name, json, fields = {}, write = undefined) {
      snapshot = undefined;
      const entry = { ...JSON.parse(json), ...fields };
      await saveEntry(execution, { kind: "step", name, value: JSON.stringify(entry) }, write);
      if (fields.origin) noteSuccess(name, entry, fields.origin);
      if (fields.position) execution.hasProgressed = true;
      // Cache only entries without a position, which later operations look up. An outcome is not
      // read again.
      if (!fields.position)
        entries.set(name, { ...entry, at: store.now(), position: { order: 0 } });
    },
  };
}

/** `outcomes` has null for an outcome that must be read from the store when it is needed. */
async function readStored(execution: Execution) {
  const steps: JobDataEntry[] = [];
  const outcomes = new Map<string, string | null>();
  if (isFirstClaim(execution)) return { steps, outcomes, snapshot: undefined };
  const { store } = execution.runtime;
  const waits = stateOf(execution).job.snooze?.waits ?? [];
  const at = store.now();
  const read = () => store.waits.resume(execution.record, waits);
  const { journal, awaited } = await duringOutage(execution, read);
  for (const row of journal) {
    if (row.kind === "step") steps.push(row);
    else outcomes.set(row.name, row.value);
  }
  return { steps, outcomes, snapshot: waits.length > 0 ? { ...awaited, at } : undefined };
}

export function operationJournalOf(
  execution: Execution,
  journal: Journal,
  call: string,
  origin: Origin,
  failures: Pick<OperationJournal, "isFinal" | "repeat">,
): OperationJournal {
  const save: Journal["save"] = (name, json, fields, write) => {
    const bookkeeping = name !== call && {
      ...roundOf(stateOf(execution)),
      origin: { ...origin, call },
    };
    return journal.save(name, json, { ...fields, origin, ...bookkeeping }, write);
  };
  return { ...journal, save, ...failures };
}

/**
 * The time that an operation waits for. Once stored, it holds even if a replay computes another
 * time.
 */
export interface DueTime {
  readonly at: Instant;
  /** When the operation was first reached. */
  readonly since: Instant;
  readonly isNew: boolean;
  /** Stores the due time, unless it is stored already. */
  persist(write?: WriteEntry): Promise<void>;
}

/** A due time that an attempt up to `staleRestartCount` has stored is replaced. */
export function dueTime(
  journal: Journal,
  stored: string,
  now: Instant,
  first: () => Instant,
  staleRestartCount = -1,
): DueTime {
  const name = storedName("due", stored);
  const current = (): Entry | undefined => {
    const found = journal.get(name);
    return (found?.restartCount ?? 0) > staleRestartCount ? found : undefined;
  };
  const entry = current();
  const at = entry ? Date.parse(entry.value as string) : first();
  const persist = async (write?: WriteEntry): Promise<void> => {
    if (!current()) await journal.save(name, JSON.stringify({ value: new Date(at) }), {}, write);
  };
  return { at, since: entry?.at ?? now, isNew: entry === undefined, persist };
}

/** Stores the data of other Jobs that a received error quotes, as `readQuoted` has found it. */
export async function saveQuoted(execution: Execution, quoted: readonly unknown[]): Promise<void> {
  if (quoted.length === 0) return;
  const value = JSON.stringify({ value: quoted });
  await saveEntry(execution, { kind: "step", name: quotedName(value), value });
  execution.hasQuoted = true;
}

/**
 * Stores an entry for the running attempt, and throws if the attempt has lost its Job. It retries
 * after a version conflict, since a deadline or cancellation changes the version but not the lease.
 */
export async function saveEntry(
  execution: Execution,
  given: Omit<JobDataEntry, "at"> & { readonly at?: Instant },
  write: WriteEntry = entryWriterOf(execution).writeStep,
): Promise<void> {
  const { store } = execution.runtime;
  const entry = { at: store.now(), ...given };
  let { record } = execution;
  const refuse = rethrowUnstorable("a step's name, result or error");
  while (!(await duringOutage(execution, () => write(record, entry)).catch(refuse))) {
    const [stored] = await duringOutage(execution, () => store.loadJobs([record]));
    const isOwn =
      stored !== undefined &&
      stored.version > record.version &&
      isActive(stored) &&
      isSameJob(stored, record) &&
      currentTask(readJob(stored)).id === currentTask(readJob(record)).id &&
      !isStartedAnew(readJob(record), readJob(stored));
    if (!isOwn) throw fatal(leaseLost(`the step ${quote(entry.name)} was not stored`));
    record = stored;
  }
}
