import { mapOf, oneOf, quote } from "@mesh/input";
import { type ChildrenFacts, decideChildren, explainJobReason } from "@mesh/jobs";
import { checkKeysFree, childIdOf, childRecords, takenError } from "../jobs/child-records.ts";
import { checkNoCycle } from "../jobs/ordered-children.ts";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { ChildFailedError, PermanentError } from "../model/errors.ts";
import { reopenedEvent } from "../model/events.ts";
import type { ChildOutcome, ChildrenOptions } from "../model/handler-context.ts";
import { readJob, requestedDeadlineOf, storedState } from "../model/job-state.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import { errorFrom } from "../model/stored-error.ts";
import { decodeOutcome } from "../model/values.ts";
import { callPrefixOf, NO_TIMEOUT } from "../model/waits.ts";
import { retryWrite } from "../model/writes.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import type { ChildRow } from "../stores/waits.ts";
import { check } from "../validation/input.ts";
import { type AttemptHandle, asPermanent } from "./attempt.ts";
import { duringOutage } from "./outage.ts";
import { checkStepName, type Steps, saveEntry, type WriteEntry } from "./steps.ts";
import type { Checked } from "./waits.ts";

// A call is one step, which is stored together with its children, and one entry for its outcome.

const MAX_RESULT_BYTES = 16 * 2 ** 20;
const MAX_ERROR_LENGTH = 1_000;
/** When to poll a cancelled child that must run again, but has not stopped yet. */
const STOPPING_MS = 1_000;

/** The result of the step. */
interface Created {
  readonly call: string;
  readonly count: number;
  /** Changes with each `retry` of the parent. */
  readonly budget: number;
}

interface StoredChild extends Pick<ChildOutcome, "id" | "status"> {
  readonly result: unknown;
  readonly error?: string | undefined;
}

/** A failure holds until the parent is retried, and the list of all outcomes permanently. */
interface Decided {
  readonly budget: number;
  readonly failed?: StoredChild & { readonly index: number };
  readonly all?: readonly StoredChild[];
}

interface Call {
  readonly handle: AttemptHandle;
  readonly name: string;
  readonly jobs: readonly EnqueuedJob[];
}

const optionsShape = /* @__PURE__ */ mapOf(
  {},
  { onFailure: /* @__PURE__ */ oneOf(["Fail", "Continue"]) },
);

/** Creates the children of a call unless they exist, and returns their outcomes if it is over. */
export async function checkChildren(
  steps: Steps,
  given: Call,
  options: ChildrenOptions = {},
): Promise<Checked<readonly ChildOutcome[]>> {
  const { handle, name } = given;
  const { store } = handle.runtime;
  const { waits } = partsOf(store);
  const parent = handle.attempt.record;
  checkStepName(name, options, "call of children");
  await asPermanent(labelOf(given), () => check(options, optionsShape, "invalid options"));
  const { onFailure = "Fail" } = options;
  const budget = readJob(parent).job.budget?.earlierTasks ?? 0;
  const { isNew, ...created } = await create(steps, given, budget);
  const { call, count } = created;
  const wait = { kind: "children", name, call, count, onFailure } as const;
  if (count === 0) return { value: [] };
  if (isNew) return { wait, until: NO_TIMEOUT };

  const stored = await duringOutage(handle, () => waits.outcome(parent, call));
  let decided: Decided = stored === undefined ? created : JSON.parse(stored);
  if (decided.all === undefined && decided.budget !== budget) {
    if (!(await runAgain(given, created, budget))) {
      return { wait: undefined, until: store.now() + STOPPING_MS };
    }
    decided = { budget };
  }
  if ((decided.all ?? decided.failed) === undefined) {
    const facts = await duringOutage(handle, () => waits.progress(parent, [call]));
    const isOver = decideChildren(facts.get(call) as ChildrenFacts, onFailure) !== "wait";
    const found = isOver ? await readOutcomes(given, created, onFailure) : undefined;
    if (found === undefined) return { wait, until: NO_TIMEOUT };
    decided = { budget, ...found };
    await saveEntry(handle, { kind: "outcome", name: call, value: JSON.stringify(decided) });
  }
  if (decided.failed) throw failureOf(given, decided.failed);
  return { value: (decided.all ?? []).map(withError) };
}

const labelOf = ({ name }: Call): string => `children ${quote(name)}`;

async function create(
  steps: Steps,
  given: Call,
  budget: number,
): Promise<Created & { readonly isNew: boolean }> {
  const { runtime, attempt } = given.handle;
  let records: readonly JobRecord[] | undefined;
  const prepare = async (): Promise<Created> => {
    const call = callPrefixOf(attempt.record) + runtime.newId();
    records = await recordsOf(given, call);
    return { call, count: records.length, budget };
  };
  const created = await steps.runPlain(`${given.name} (children)`, prepare, (...entry) =>
    withChildren(given, records ?? [])(...entry),
  );
  const checkCycles = (): Promise<void> =>
    checkNoCycle(runtime.store, attempt.record, records ?? []);
  await asPermanent(labelOf(given), () => duringOutage(given.handle, checkCycles));
  return { ...(created as Created), isNew: records !== undefined };
}

function recordsOf(given: Call, call: string): Promise<readonly JobRecord[]> {
  const { runtime, attempt } = given.handle;
  const trace = runtime.telemetry?.trace();
  return asPermanent(labelOf(given), () =>
    duringOutage(given.handle, () =>
      childRecords(runtime, attempt.record, { call, trace }, given.jobs),
    ),
  );
}

/** Writes an entry together with these children. */
function withChildren(given: Call, records: readonly JobRecord[]): WriteEntry {
  const { waits, jobData } = partsOf(given.handle.runtime.store);
  return async (parent, entry) => {
    if (records.length === 0) return jobData.writeStep(parent, entry);
    const result = await waits.addChildren(parent, entry, records);
    if (typeof result === "boolean") return result;
    return asPermanent(labelOf(given), () => Promise.reject(takenError(result)));
  };
}

/** The children in their order, with `undefined` for one that was deleted. */
async function loadChildren(
  { handle }: Call,
  { call, count }: Created,
  maxBytes: number,
): Promise<{ readonly children: readonly (ChildRow | undefined)[]; readonly bytes: number }> {
  const { waits } = partsOf(handle.runtime.store);
  const { rows, bytes } = await duringOutage(handle, () =>
    waits.children(handle.attempt.record, call, maxBytes),
  );
  const children = new Array<ChildRow | undefined>(count).fill(undefined);
  for (const row of rows) children[JSON.parse(row.run as string).parent.index] = row;
  return { children, bytes };
}

const hasFailed = (child: Pick<ChildRow, "status"> | undefined): boolean =>
  child?.status === "failed" || child?.status === "cancelled";

/** Undefined if a child was retried meanwhile, so that the wait goes on. */
async function readOutcomes(
  given: Call,
  created: Created,
  onFailure: "Fail" | "Continue",
): Promise<Omit<Decided, "budget"> | undefined> {
  const { children, bytes } = await loadChildren(given, created, MAX_RESULT_BYTES);
  const all = children.map((child, index): StoredChild => {
    if (child !== undefined) return outcomeOf(child);
    const id = given.jobs[index]?.id ?? childIdOf(created.call, index);
    return { id, status: "cancelled", result: undefined, error: "it was deleted" };
  });
  const index = all.findIndex(({ error }) => error !== undefined);
  const hasUnfinished = all.some((child) => child.status !== "succeeded" && !hasFailed(child));
  const decision = decideChildren({ hasUnfinished, hasFailed: index >= 0 }, onFailure);
  if (decision === "wait") return undefined;
  if (decision === "fail") return { failed: { ...(all[index] as StoredChild), index } };
  if (bytes <= MAX_RESULT_BYTES) return { all };
  const sizes = `${Math.ceil(bytes / 2 ** 20)} MiB, at most ${MAX_RESULT_BYTES / 2 ** 20} MiB`;
  const fix = "let the children store them elsewhere and return keys";
  throw new PermanentError(`${labelOf(given)}: the results have ${sizes} are allowed: ${fix}`);
}

function outcomeOf(child: ChildRow): StoredChild {
  const { id, status } = child as StoredChild;
  const { value: result, error } = decodeOutcome(child.result);
  if (!hasFailed(child)) {
    if (error === undefined) return { id, status, result };
    return { id, status: "failed", result, error: `its result was not stored: ${error}` };
  }
  const { job, tasks } = storedState(child);
  const reason = job?.reason ? explainJobReason(job.reason) : "it was cancelled";
  const text = (tasks?.at(-1)?.message ?? reason).replace(/\n +at .*/g, "");
  return { id, status, result, error: text.slice(0, MAX_ERROR_LENGTH) };
}

/** The message is enumerable, so that it survives when a handler returns the outcomes. */
function withError({ id, status, result, error }: StoredChild): ChildOutcome {
  const copy = error && Object.defineProperty(errorFrom(error), "message", { enumerable: true });
  return { id, status, result, error: copy } as ChildOutcome;
}

function failureOf(given: Call, failed: NonNullable<Decided["failed"]>): Error {
  const { id, status, index, error = "" } = failed;
  const ending = status === "cancelled" ? "was cancelled" : "failed";
  // Of a failure further down the tree, only the first cause is repeated.
  const [line] = error.replace(/^ChildFailedError: .*?\]\) failed: /, "").split("\n", 1);
  const cause = error === "it was cancelled" ? "" : `: ${line}`;
  const message = `${labelOf(given)}: the child ${id} (jobs[${index}]) ${ending}${cause}`;
  return new ChildFailedError(message, { childId: id, index, cause: errorFrom(error) });
}

/**
 * After a retry of the parent, reopens the children that did not succeed, with their own steps and
 * children, and creates the deleted ones again. False if one cannot be reopened yet.
 */
async function runAgain(given: Call, created: Created, budget: number): Promise<boolean> {
  const { handle } = given;
  const { store, retention, emit } = handle.runtime;
  const { namespace } = handle.attempt.record;
  const { children } = await loadChildren(given, created, 0);
  const keys = children.flatMap((child) =>
    child && hasFailed(child) ? { ...child, namespace } : [],
  );
  const at = store.now();
  const failed = await duringOutage(handle, () => store.loadJobs(keys));
  await asPermanent(labelOf(given), () => duringOutage(handle, () => checkKeysFree(store, failed)));
  const writes = failed.flatMap((child) => {
    const deadlineSeconds = requestedDeadlineOf(child);
    const event = { type: "retryRequested", at, deadlineSeconds, includesCancelled: true } as const;
    return retryWrite(child, event, retention) ?? [];
  });
  if (writes.length < keys.length) return false;
  const saved = new Set((await duringOutage(handle, () => store.saveJobs(writes))).map(keyText));
  for (const { before } of writes) if (saved.has(keyText(before))) emit(reopenedEvent(before, at));
  if (saved.size < keys.length) return false;
  // In a list of another length, an index may stand for another Job.
  const isMissing = children.includes(undefined) && given.jobs.length === created.count;
  const all = isMissing ? await recordsOf(given, created.call) : [];
  const deleted = all.filter((_, index) => children[index] === undefined);
  const entry = { kind: "outcome", name: created.call, value: JSON.stringify({ budget }) } as const;
  await saveEntry(handle, entry, withChildren(given, deleted));
  return true;
}
