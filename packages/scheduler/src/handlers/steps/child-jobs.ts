// Creates the Jobs of a call of `children`, and reopens them after a retry of their parent.

import {
  childRecords,
  describeEscape,
  describeTakenKey,
  isPermanentConflict,
  takenError,
} from "../../jobs/child-records.ts";
import { checkNoCycle } from "../../jobs/ordered-children.ts";
import type { EnqueuedJob } from "../../model/enqueued-job.ts";
import { reopenedEvent } from "../../model/events.ts";
import { requestedDeadlineOf } from "../../model/job-state.ts";
import type { Created } from "../../model/journal-entries.ts";
import { type JobRecord, keyText } from "../../model/records.ts";
import { callPrefixOf } from "../../model/waits.ts";
import { retryWrite } from "../../model/writes.ts";
import { loadableBatches } from "../../stores/batches.ts";
import { type ChildSummary, hasFailed } from "../../stores/child-summaries.ts";
import { asPermanent } from "../execution/errors.ts";
import { type Execution, signalOf } from "../execution/execution.ts";
import { duringOutage } from "../execution/outage.ts";
import { warn } from "../execution/warnings.ts";
import type { Journal, Snapshot, WriteEntry } from "./journal.ts";

/** A call of `children`, with its list of Jobs, in one execution of the handler. */
export interface List {
  readonly execution: Execution;
  readonly journal: Journal;
  /** The prefix of this operation's error messages. */
  readonly label: string;
  readonly stored: string;
  readonly jobs: readonly EnqueuedJob[];
  /** The fingerprints of `jobs`, to recognize the list in a replay. */
  readonly items: string;
  /**
   * For each Job, its index in the list that was first stored. Undefined in the first execution.
   */
  readonly indexes: readonly number[] | undefined;
  readonly budget: number;
  readonly trace: string | undefined;
}

/**
 * Stores the children together with their step. Returns undefined on success, or a description of
 * the unique key that another Job holds for now.
 */
export async function create(list: List): Promise<string | undefined> {
  const { execution, journal, stored, budget, items } = list;
  const { runtime } = execution;
  signalOf(execution).throwIfAborted();
  const call = callPrefixOf(execution.record) + runtime.newId();
  const records = await recordsOf(list, call, list.jobs);
  const json = JSON.stringify({ value: { call, count: records.length, budget } satisfies Created });
  const obstacle = await withChildren(list, records, (write) =>
    journal.save(stored, json, { items }, write),
  );
  if (obstacle !== undefined) return obstacle;
  await checked(list, () => checkNoCycle(runtime, execution.record, records));
  const mistake = await checked(list, () => describeEscape(runtime, execution.record, records));
  if (mistake) warn(execution, "childrenWithoutGroup", `${list.label}: ${mistake}`);
  return undefined;
}

/**
 * After a retry of the parent, reopens the children that did not succeed and recreates deleted
 * ones. Returns undefined on success, or why that is not possible yet.
 */
export async function runAgain(list: List, created: Created): Promise<string | undefined> {
  const { execution, budget, indexes } = list;
  const { store, retention, emit } = execution.runtime;
  const parent = execution.record;
  const { children } = await loadChildren(list, created, 0);
  const keys = children.flatMap((child) =>
    child && hasFailed(child) ? { id: child.id, namespace: parent.namespace } : [],
  );
  // Load the children in pages, because each record holds all of its attempts.
  for (const page of await duringOutage(execution, () => loadableBatches(store, keys, PAGE))) {
    const at = store.now();
    const failed = await duringOutage(execution, () => store.loadJobs(page));
    const taken = await checked(list, () => describeTakenKey(store, parent, failed));
    if (taken !== undefined) return taken;
    const writes = failed.flatMap((child) => {
      const deadlineSeconds = requestedDeadlineOf(child);
      const event = {
        type: "retryRequested",
        at,
        deadlineSeconds,
        includesCancelled: true,
      } as const;
      return retryWrite(child, event, retention) ?? [];
    });
    if (writes.length < page.length) return STOPPING;
    const saved = new Set(
      (await duringOutage(execution, () => store.saveJobs(writes))).map(keyText),
    );
    for (const { before } of writes)
      if (saved.has(keyText(before))) emit(reopenedEvent(before, at));
    if (saved.size < page.length) return STOPPING;
  }
  const isMissing = children.includes(undefined);
  const jobs = isMissing ? [...list.jobs] : [];
  for (const [i, first] of indexes?.entries() ?? []) jobs[first] = list.jobs[i] as EnqueuedJob;
  const all = isMissing ? await recordsOf(list, created.call, jobs) : [];
  const deleted = all.filter((_, index) => children[index] === undefined);
  const json = JSON.stringify({ budget });
  if (deleted.length > 0)
    execution.reporter?.logOnce(`${list.label}: created ${deleted.length} deleted Job(s) again`);
  return withChildren(list, deleted, (write) =>
    list.journal.saveOutcome(created.call, json, write),
  );
}

const PAGE = 100;
const STOPPING = "a cancelled child must run again, and has not stopped yet";

/** The children in their original order, with `undefined` for a child that was deleted. */
export async function loadChildren(
  { execution }: List,
  { call, count }: Created,
  maxBytes: number,
  snapshot?: Snapshot,
): Promise<{ readonly children: readonly (ChildSummary | undefined)[]; readonly bytes: number }> {
  const read = () => execution.runtime.store.waits.children(execution.record, call, maxBytes);
  const { rows, bytes } = snapshot?.children.get(call) ?? (await duringOutage(execution, read));
  const children = new Array<ChildSummary | undefined>(count).fill(undefined);
  for (const row of rows) children[row.index] = row;
  return { children, bytes };
}

const checked = <T>({ label, execution }: List, run: () => Promise<T>): Promise<T> =>
  asPermanent(label, () => duringOutage(execution, run));

function recordsOf(list: List, call: string, jobs: List["jobs"]): Promise<readonly JobRecord[]> {
  const { execution } = list;
  const { runtime } = execution;
  const { trace } = list;
  return checked(list, () => childRecords(runtime, execution.record, { call, trace }, jobs));
}

/**
 * Calls `save` with a writer that stores a journal entry and these children atomically. Returns
 * undefined on success, or a description of the unique key that another Job holds for now.
 */
async function withChildren(
  list: List,
  records: readonly JobRecord[],
  save: (write: WriteEntry) => Promise<void>,
): Promise<string | undefined> {
  const { execution } = list;
  const { runtime } = execution;
  const { waits, jobData } = runtime.store;
  let taken: JobRecord | undefined;
  try {
    await save(async (parent, entry) => {
      if (records.length === 0) return jobData.writeStep(parent, entry);
      const result = await waits.addChildren(parent, entry, records);
      if (typeof result === "boolean") return result;
      taken = result;
      throw takenError(result);
    });
    return undefined;
  } catch (error) {
    if (taken === undefined) throw error;
  }
  const child = taken;
  return checked(list, async () => {
    if (await isPermanentConflict(runtime.store, child, records)) throw takenError(child);
    return (await describeTakenKey(runtime.store, execution.record, [child])) ?? "a key was in use";
  });
}
