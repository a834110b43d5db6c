// Implements `children`. The operation stores one step together with the child Jobs, waits until
// they have ended, and then stores their outcomes in a second entry.

import { type Instant, mapOf, oneOf, quote } from "@mesh/input";
import { budgetOf, type ChildrenFacts, decideChildren } from "@mesh/jobs/internal";
import { summarizeError } from "@mesh/views";
import { ChildFailedError, PermanentError } from "../../errors/errors.ts";
import { errorFrom } from "../../errors/stored-error.ts";
import { childIdOf } from "../../jobs/child-records.ts";
import { type Received, readQuoted } from "../../jobs/quoted-data.ts";
import { decodeValue } from "../../model/encoding/decoder.ts";
import type { TypeMarks } from "../../model/encoding/marks.ts";
import type { EnqueuedJob } from "../../model/enqueued-job.ts";
import type { ChildOutcome, ChildrenOptions } from "../../model/handler-context.ts";
import { type Created, operationName, type Position } from "../../model/journal-entries.ts";
import { decodeOutcome } from "../../model/values.ts";
import { NO_TIMEOUT } from "../../model/waits.ts";
import { type ChildSummary, hasFailed } from "../../stores/child-summaries.ts";
import { byCall, callsOf } from "../../stores/waits.ts";
import { anyValue, check } from "../../validation/input.ts";
import { asPermanent } from "../execution/errors.ts";
import { type Execution, stateOf, type Unmet } from "../execution/execution.ts";
import { duringOutage } from "../execution/outage.ts";
import {
  create,
  indexesOf,
  type List,
  loadChildren,
  type Obstacle,
  runAgain,
} from "./child-jobs.ts";
import { dueTime, type Journal, type OperationJournal, saveQuoted } from "./journal.ts";
import type { Condition, Met, Operation, Poll, Replayed } from "./operation.ts";
import { checkName, perPoll, RANK } from "./operation.ts";

const MAX_RESULT_BYTES = 16 * 2 ** 20;
const TOO_LARGE = "the results have more than 16 MiB in all: store them elsewhere and return keys";
/** The backoff while children cannot be created or reopened: `part` of the time spent so far. */
const RETRY_MS = { min: 1_000, max: 60_000, part: 0.25 };

interface StoredChild extends Pick<ChildOutcome, "id" | "status">, TypeMarks {
  readonly result: unknown;
  /** Why the result of a child that succeeded is missing. */
  readonly resultError?: string | undefined;
  readonly error?: string | undefined;
  /** Set by `encodeResult`. */
  readonly mayQuote?: true;
}

/**
 * The stored outcome of a `children` call. `failed` is replayed until a manual retry of the parent
 * runs it again, and `all` for good.
 */
interface Decided {
  readonly budget: number;
  readonly failed?: StoredChild & { readonly index: number };
  readonly all?: readonly StoredChild[];
  readonly position?: Position;
}

/** What the calls of `children` in one execution share. */
export interface ChildWaits {
  readonly execution: Execution;
  /** The ids of the `children` calls whose Jobs have not ended. */
  readonly open: Set<string>;
  progress(poll: Poll, call: string): Promise<ChildrenFacts | undefined>;
}

export function childWaitsOf(execution: Execution): ChildWaits {
  const open = new Set<string>();
  const read = () =>
    duringOutage(execution, () =>
      execution.runtime.store.waits.progress(callsOf(execution.record, open)).then(byCall),
    );
  const current = perPoll(read);
  const progress: ChildWaits["progress"] = async (poll, call) =>
    poll.snapshot?.progress.get(call) ?? (await current(poll)).get(call);
  return { execution, open, progress };
}

const optionsShape = /* @__PURE__ */ mapOf(
  {},
  { onFailure: /* @__PURE__ */ oneOf(["Fail", "Continue"]), key: anyValue },
);

export function childrenOperation(
  currentWaits: () => ChildWaits,
  name: string,
  jobs: readonly EnqueuedJob[],
  options: ChildrenOptions = {},
): Operation {
  checkName("call of children", name, options);
  const { key, onFailure = "Fail" } = options;
  const stored = operationName("children", name, key);
  const label = `children ${quote(name)}`;
  /** Set once the list is matched or stored, after which the handler may change its objects. */
  let matched: Pick<List, "indexes"> | undefined;
  return {
    kind: "children",
    name,
    key,
    stored,
    mayWait: true,
    async open(journal, isHeld) {
      const childWaits = currentWaits();
      const { execution } = childWaits;
      const { telemetry } = execution.runtime;
      await asPermanent(label, () => check(options, optionsShape, "invalid options"));
      const budget = budgetOf(stateOf(execution));
      const list = { execution, journal, label, stored, jobs, budget };
      const given = { ...list, trace: telemetry?.trace(), name, onFailure, childWaits, isHeld };
      const { indexes } = matched ?? { indexes: await indexesOf(given) };
      const found = await open({ ...given, indexes });
      if (journal.has(stored)) matched = { indexes };
      return found;
    },
  };
}

interface Given extends List {
  readonly journal: OperationJournal;
  readonly childWaits: ChildWaits;
  readonly isHeld: boolean;
  readonly name: string;
  readonly onFailure: "Fail" | "Continue";
}

async function open(given: Given): Promise<Replayed | Condition> {
  const { journal, stored, budget } = given;
  const entry = journal.get(stored);
  if (entry === undefined) return conditionOf(given, () => create(given));
  const created = entry.value as Created;
  const position = entry.position;
  if (created.count === 0) return { position, read: () => [] };
  const json = await journal.outcome(created.call);
  const decided: Decided = json === undefined ? created : JSON.parse(json);
  const isFinal = decided.position && journal.isFinal(decided.position.order);
  if (decided.all === undefined && decided.budget !== budget && !isFinal) {
    return conditionOf(given, () => runAgain(given, created));
  }
  if ((decided.all ?? decided.failed) === undefined) return conditionOf(given);
  return { position: decided.position ?? position, read: () => resultOf(given, decided) };
}

/**
 * The condition that an operation's children have ended. `prepare` creates or reopens them, and is
 * repeated as long as it returns an obstacle.
 */
async function conditionOf(
  given: Given,
  prepare?: () => Promise<Obstacle | undefined>,
): Promise<Condition> {
  const { execution, journal, stored, childWaits, name, onFailure } = given;
  const { store } = execution.runtime;
  const now = store.now();
  const created = (): Created => journal.get(stored)?.value as Created;
  let obstacle: Unmet | undefined;
  const tryPrepare = async (): Promise<void> => {
    const found = await prepare?.();
    obstacle = found && (await retryOf(journal, stored, store.now(), found));
    if (obstacle === undefined) childWaits.open.add(created().call);
  };
  if (given.isHeld && prepare) obstacle = { until: 0 };
  else await tryPrepare();
  let isNew = prepare !== undefined;
  let met: Met | undefined;
  return {
    since: journal.get(stored)?.at ?? now,
    async check(poll) {
      if (obstacle && obstacle.until <= poll.now) await tryPrepare();
      if (obstacle) return obstacle;
      const { call, count } = created();
      // Skip the read right after creating the children: if they have ended already, the store has
      // recorded a request to check the parent, which wakes it.
      const facts = isNew || met ? undefined : await childWaits.progress(poll, call);
      isNew = false;
      if (count === 0 || (facts && decideChildren(facts, onFailure) !== "wait")) {
        met = await readOutcomes(given, created(), poll);
      }
      if (met) childWaits.open.delete(call);
      return met ?? { until: NO_TIMEOUT, wait: { kind: "children", name, call, count, onFailure } };
    },
  };
}

async function retryOf(journal: Journal, stored: string, now: Instant, obstacle: Obstacle) {
  const first = dueTime(journal, stored, now, () => now);
  await first.persist();
  const { min, max, part } = RETRY_MS;
  const delayMs = Math.round(Math.min(Math.max((now - first.at) * part, min), max));
  return {
    ...obstacle,
    until: Math.min(now + delayMs, obstacle.until ?? Infinity),
  } satisfies Unmet;
}

/**
 * Reads the outcomes of ended children. Undefined if a child was retried meanwhile, so the wait
 * goes on.
 */
async function readOutcomes(given: Given, created: Created, poll: Poll): Promise<Met | undefined> {
  const { now, snapshot } = poll;
  const { execution, journal, stored, budget, onFailure } = given;
  if (created.count === 0) {
    const { items = "" } = journal.get(stored) ?? {};
    const run: Met["run"] = async ({ end }) => {
      await journal.save(stored, JSON.stringify({ value: created }), { items, position: end() });
      return [];
    };
    return { at: now, rank: RANK.first, run };
  }
  const { children, bytes } = await loadChildren(given, created, MAX_RESULT_BYTES, snapshot);
  const current = new Map(given.indexes?.map((first, index) => [first, index]));
  const all = children.map((child, index): StoredChild => {
    if (child !== undefined) return outcomeOf(child, bytes);
    const id = given.jobs?.[current.get(index) ?? index]?.id ?? childIdOf(created.call, index);
    return { id, status: "cancelled", result: undefined, error: "it was deleted" };
  });
  const ends = children.map((child) => child?.endedAt ?? now);
  const [index] = all
    .flatMap(({ error }, i) => (error === undefined ? [] : i))
    .sort((a, b) => (ends[a] as Instant) - (ends[b] as Instant));
  const hasUnfinished = all.some((child) => child.status !== "succeeded" && !hasFailed(child));
  const decision = decideChildren({ hasUnfinished, hasFailed: index !== undefined }, onFailure);
  if (decision === "wait") return undefined;
  const isFailure = decision === "fail" && index !== undefined;
  const found = isFailure ? { failed: { ...(all[index] as StoredChild), index } } : { all };
  const { namespace } = execution.record;
  const received = (isFailure ? [index] : [...all.keys()]).flatMap((i): Received | [] => {
    const { id, error, result, mayQuote } = all[i] as StoredChild;
    if (error !== undefined) return children[i] ? { namespace, id, text: error } : [];
    return mayQuote ? { namespace, id, text: JSON.stringify([result]), isResult: true } : [];
  });
  const { store } = execution.runtime;
  const { quoted, deleted } = await duringOutage(execution, () => readQuoted(store, received));
  // The error of a child that was deleted a moment ago could no longer be masked.
  if (deleted.some(({ isResult }) => !isResult))
    return readOutcomes(given, created, { ...poll, snapshot: undefined });
  const run: Met["run"] = async ({ end }) => {
    const decided: Decided = { budget, ...found, position: end() };
    await saveQuoted(execution, quoted);
    await journal.saveOutcome(created.call, JSON.stringify(decided));
    return resultOf(given, decided);
  };
  return { at: isFailure ? (ends[index] as Instant) : Math.max(...ends), rank: RANK.last, run };
}

/**
 * `bytes` is the size of all the operation's results, none of which is loaded if that is too large.
 */
function outcomeOf(child: ChildSummary, bytes: number): StoredChild {
  const { id, status } = child as Pick<StoredChild, "id" | "status">;
  const { value: result, error, ...marks } = decodeOutcome(child.result);
  const isOver = bytes > MAX_RESULT_BYTES && status === "succeeded";
  const resultError = isOver ? TOO_LARGE : error;
  return { id, status, result, ...marks, resultError, error: child.error };
}

const currentIndexOf = ({ indexes }: Given, index: number): number =>
  indexes?.indexOf(index) ?? index;

/**
 * The outcomes in the order of the current list of Jobs. Throws if the operation failed with a
 * child.
 */
function resultOf(given: Given, { failed, all = [] }: Decided): readonly ChildOutcome[] {
  if (failed) throw failureOf(given, { ...failed, index: currentIndexOf(given, failed.index) });
  return (given.indexes?.map((index) => all[index] as StoredChild) ?? all).map((child) =>
    decodeChild(given, child),
  );
}

/**
 * The `message` of a child's error is enumerable, so that JSON keeps it if the handler returns the
 * outcomes. A result that is missing throws when it is read.
 */
function decodeChild({ label }: Given, child: StoredChild): ChildOutcome {
  const { id, status, result: value, error, resultError, ...marks } = child;
  const copy = error && Object.defineProperty(errorFrom(error), "message", { enumerable: true });
  const outcome = { id, status, result: decodeValue({ value, ...marks }), error: copy };
  if (resultError === undefined) return outcome as ChildOutcome;
  const get = (): never => {
    throw new PermanentError(`${label}: the result of ${id} was not stored: ${resultError}`);
  };
  return Object.defineProperty(outcome as ChildOutcome, "result", { get });
}

function failureOf({ label }: Given, failed: NonNullable<Decided["failed"]>): Error {
  const { id, status, index, error = "" } = failed;
  const ending = status === "cancelled" ? "was cancelled" : "failed";
  // For a failure that came up through several generations, quote only the original cause.
  const line = summarizeError(
    error.replace(/^ChildFailedError: .*?\]\) failed: (.*)[\s\S]*/, "$1"),
  );
  const cause = error === "it was cancelled" ? "" : `: ${line}`;
  const message = `${label}: the child ${id} (jobs[${index}]) ${ending}${cause}`;
  return new ChildFailedError(message, { childId: id, index, cause: errorFrom(error) });
}
