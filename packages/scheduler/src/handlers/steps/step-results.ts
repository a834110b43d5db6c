// Stores what a step's function has returned, and makes the copy that the handler receives. The
// step has had its effect, so what cannot be stored is an error only for code that uses it.

import { quote } from "@mesh/input";
import { budgetOf } from "@mesh/jobs/internal";
import { PermanentError } from "../../errors/errors.ts";
import { holdInstanceTests } from "../../errors/instance-tests.ts";
import { decodeValue } from "../../model/encoding/decoder.ts";
import { asUnstored, helpFor } from "../../model/encoding/lost-values.ts";
import { type Entry, lossName, withLosses } from "../../model/journal-entries.ts";
import { decodeOutcome, encodeOutcome, type Outcome } from "../../model/values.ts";
import { fatal } from "../execution/errors.ts";
import { type Execution, stateOf } from "../execution/execution.ts";
import type { Journal } from "./journal.ts";

const MAX_STEP_BYTES = 8 * 2 ** 20;

/** The JSON to store, and its parsed form. Throws for a result that no copy can stand in for. */
export function encodeStepResult(
  journal: Journal,
  name: string,
  value: unknown,
): readonly [json: string, outcome: Outcome] {
  const refuse = (what: string, help: string): Error =>
    fatal(new PermanentError(`the step ${quote(name)} returned ${what}: ${help}`));
  // A symbol is only compared, and nothing can make a comparison throw.
  if (typeof value === "symbol") throw refuse("a symbol, which cannot be stored", "use a string");
  const encoded = encodeOutcome(value, { maxBytes: MAX_STEP_BYTES, allowsLosses: true });
  const json = journal.admitResult(encoded);
  const outcome = decodeOutcome(json);
  // The work of an Observable has not been done.
  if (hasPart(outcome, "Observable")) throw refuse("an Observable", helpFor("Observable"));
  if (outcome.error === undefined || !Array.isArray(value)) return [json, outcome];
  const ofArray = { ...outcome, isArray: true };
  return [JSON.stringify(ofArray), ofArray];
}

/** The copy of a step's result, in the execution that has run the step and in each replay. */
export function decodeStepResult(
  execution: Execution,
  name: string,
  entry: Omit<Entry, "at">,
): unknown {
  const { error, isArray = false, losses, position } = entry;
  const step = { name, jobId: execution.record.id, order: position.order };
  if (error !== undefined) return asUnstored(error, isArray, step);
  const outcome = withLosses(entry, losses);
  if (hasPart(outcome, "Error")) holdInstanceTests(execution);
  return decodeValue(outcome, step);
}

/** `decodeStepResult` for an entry of an earlier execution. */
export function replayStepResult(execution: Execution, name: string, entry: Entry): unknown {
  if (entry.error === undefined || entry.origin) return decodeStepResult(execution, name, entry);
  // Up to format 8 such a step threw, and a Job that waits may have caught that.
  const what = `the step ${quote(name)} finished, but its result was not stored`;
  throw new PermanentError(`${what}: ${entry.error}`);
}

/** The errors of format 9 for results that no copy can stand in for. Each has failed its Job. */
const WITHOUT_STAND_IN = /^it is not JSON \((symbol|bigint|NaN|-?Infinity)\)|\(Observable\)/;

/** Whether a stored step runs again, for the retry of a Job that has failed on its lost result. */
export function needsNewResult(execution: Execution, journal: Journal, entry: Entry): boolean {
  if (entry.origin && WITHOUT_STAND_IN.test(entry.error ?? "")) return true;
  if ((entry.error ?? entry.types ?? entry.losses) === undefined) return false;
  const loss = journal.get(lossName(entry.position.order));
  return loss !== undefined && loss.value !== budgetOf(stateOf(execution));
}

const hasPart = ({ types = [] }: Outcome, wanted: string): boolean =>
  types.some(([, type]) => type === wanted);
