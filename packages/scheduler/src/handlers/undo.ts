// Runs the `undo` functions of a finished Job, in the Job that follows it up. Each undone step is
// marked in the journal of the finished Job, so a crash repeats at most one function, and the
// follow-up needs no call of its own for any number of steps.

import { quote } from "@mesh/input";
import { headlineOf } from "../errors/thrown.ts";
import type { UndoContext, WorkDefinition } from "../model/handler.ts";
import type { HandlerContext } from "../model/handler-context.ts";
import { decodeInput } from "../model/input.ts";
import type { JobNotes } from "../model/job-notes.ts";
import { notesOf, undoerOf } from "../model/job-state.ts";
import { parseName } from "../model/journal-entries.ts";
import type { JobRecord } from "../model/records.ts";
import { parseSpec } from "../model/spec.ts";
import {
  doubtAfter,
  type Forgetting,
  forgettingOf,
  pastOf,
  stepsToUndo,
  type UndoableStep,
} from "../model/undo-plan.ts";
import { withNotes } from "../model/writes.ts";
import { pace } from "../runtime/pacing.ts";
import type { EntryEdit } from "../stores/job-data.ts";
import { deadlineNameOf } from "../stores/waits.ts";
import { parseValue } from "../validation/schema.ts";
import { executionOf, idempotencyKeyOf, uuidOf } from "./context.ts";
import { duringOutage } from "./execution/outage.ts";
import { decodeStepResult } from "./steps/steps.ts";

/** One execution of a follow-up, and the finished Job as it was last read. */
interface Undoing {
  readonly context: HandlerContext;
  readonly definition: Omit<WorkDefinition, "handler">;
  /** Which undoing of the Job this is, from 1. */
  readonly number: number;
  job: JobRecord;
}

/** Undoes the Job with this id, unless an earlier execution has completed that. */
export async function undoJob(
  context: HandlerContext,
  definition: Omit<WorkDefinition, "handler">,
  id: string,
): Promise<void> {
  const job = await loadIfOwn(context, id);
  if (job === undefined) return;
  const undoing: Undoing = { context, definition, job, number: (notesOf(job).undoings ?? 0) + 1 };
  const execution = executionOf(context);
  const read = () => execution.runtime.store.jobData.read(job, "step", `undone ${undoing.number}`);
  const readPast = async () => pastOf(await duringOutage(execution, read));
  const past = await readPast();
  const steps = stepsToUndo(past, Object.keys(definition.undo ?? {}));
  if (steps.length > 0) await undoSteps(undoing, steps);
  const forgetting = forgettingOf(steps.length > 0 ? await readPast() : past);
  if (forgetting) await forget(undoing, forgetting);
  const { doubt } = notesOf(job);
  await allowRetry(undoing, {
    undo: { jobId: context.id, isDone: true },
    ...(forgetting && { undoings: undoing.number, doubt: doubtAfter(doubt, forgetting) }),
  });
}

/** The Job with this id, if it still waits to be undone by the running Job. */
async function loadIfOwn(context: HandlerContext, id: string): Promise<JobRecord | undefined> {
  const execution = executionOf(context);
  const load = () => execution.runtime.store.loadJobs([{ namespace: context.namespace, id }]);
  const [job] = await duringOutage(execution, load);
  return job && undoerOf(job) === context.id ? job : undefined;
}

async function undoSteps(undoing: Undoing, steps: readonly UndoableStep[]): Promise<void> {
  const { context, definition, job, number } = undoing;
  const { signal } = context;
  const execution = executionOf(context);
  const input = await inputOf(undoing);
  const jobKey = idempotencyKeyOf(job);
  for (const { stored, name, key, entry } of steps) {
    await pace();
    signal.throwIfAborted();
    const step: UndoContext = {
      id: job.id,
      namespace: job.namespace,
      input,
      result: decodeStepResult(execution, name, entry),
      key,
      idempotencyKey: uuidOf([jobKey, "undo", stored]),
      signal,
    };
    try {
      await definition.undo?.[name]?.(step);
    } catch (error) {
      // The error itself is not wrapped, because its class can decide about the retry.
      const what = `the step ${quote(parseName(stored).label)} of ${job.id} was not undone`;
      context.log(`${what}: ${headlineOf(error).message}`);
      throw error;
    }
    const at = execution.runtime.store.now();
    const count = await edit(undoing, [{ kind: "step", name: stored, to: `undone ${number}`, at }]);
    if (count === 0) throw takenOver(undoing);
  }
}

/** The input as the handler got it. */
async function inputOf({ definition, job }: Undoing): Promise<unknown> {
  const { input: value } = decodeInput(parseSpec(job));
  if (definition.input === undefined) return value;
  const subject = { work: job.work, field: "input", value };
  return parseValue(definition.input, subject, (message) => new Error(message));
}

async function forget(undoing: Undoing, forgetting: Forgetting): Promise<void> {
  const { cut, calls, bookkeeping, failures, children } = forgetting;
  const execution = executionOf(undoing.context);
  const outcomes = [...children.forgotten];
  // A retry collects a later outcome again, and so gives it a sequence number that is free.
  for (const call of children.kept) {
    const read = () => execution.runtime.store.waits.outcome(undoing.job, call);
    const json = await duringOutage(execution, read);
    if (JSON.parse(json ?? "{}").position?.order >= cut) outcomes.push(call);
  }
  await edit(undoing, [
    ...calls.map((name): EntryEdit => ({ kind: "step", name, to: `forgotten ${undoing.number}` })),
    ...failures.map((one): EntryEdit => ({ kind: "step", ...one, to: "step" })),
    ...bookkeeping.map((name): EntryEdit => ({ kind: "step", name })),
    ...outcomes.map((name): EntryEdit => ({ kind: "outcome", name })),
    // A message for a forgotten call is not late, and a call that stays is known by its entry.
    { kind: "outcome", name: deadlineNameOf(""), isPrefix: true },
  ]);
}

/** Changes the Job's entries, and returns how many have changed their kind or value. */
function edit(undoing: Undoing, edits: readonly EntryEdit[]): Promise<number> {
  const { jobData } = executionOf(undoing.context).runtime.store;
  return whileOwn(undoing, (job) => jobData.edit(job, edits));
}

async function allowRetry(undoing: Undoing, notes: JobNotes): Promise<void> {
  const { store } = executionOf(undoing.context).runtime;
  await whileOwn(undoing, async (before) => {
    const write = { before, next: { ...before, version: before.version + 1 } };
    const [saved] = await store.saveJobs([withNotes(write, { ...notesOf(before), ...notes })]);
    return saved;
  });
}

/**
 * Repeats a write that returns undefined for a version conflict, which retention causes whenever it
 * keeps the Job for longer. Throws once the Job may be running again.
 */
async function whileOwn<T>(
  undoing: Undoing,
  write: (job: JobRecord) => Promise<T | undefined>,
): Promise<T> {
  const { context } = undoing;
  for (;;) {
    const result = await duringOutage(executionOf(context), () => write(undoing.job));
    if (result !== undefined) return result;
    const job = await loadIfOwn(context, undoing.job.id);
    if (job === undefined) throw takenOver(undoing);
    undoing.job = job;
  }
}

const takenOver = ({ job }: Undoing): Error =>
  new Error(`another attempt has gone on undoing ${job.id}, or that Job was deleted`);
