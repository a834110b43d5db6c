// Warnings and schema checks for the input of a Job or template, after it is encoded as JSON.

import { decodeInput, type InputLosses } from "../model/input.ts";
import { describeLoss } from "../model/lost-values.ts";
import type { Runtime } from "../runtime/context.ts";

/** The most input paths to warn of per handler. Paths can contain ids, so they are unbounded. */
const MAX_PATHS = 100;

/** The input paths already warned of, by scheduler (identified by its `emit`) and handler. */
const reported = /* @__PURE__ */ new WeakMap<object, Map<string, Set<string>>>();

/** Warns, once per handler and path, of values in a `toJSON` result that JSON cannot store. */
export function warnOfLosses({ emit, store }: Runtime, work: string, losses: InputLosses): void {
  if (losses.size === 0) return;
  const byWork = reported.get(emit) ?? new Map<string, Set<string>>();
  const paths = byWork.get(work) ?? new Set();
  reported.set(emit, byWork.set(work, paths));
  for (const [path, loss] of losses) {
    if (paths.has(path) || paths.size === MAX_PATHS) continue;
    paths.add(path);
    const message = `in what toJSON returns for a Job of ${work}, ${describeLoss(loss)}`;
    emit({ type: "worker.warning", code: "valueNotStored", at: store.now(), work, message });
  }
}

/**
 * Validates a Job's input against its schema after a round trip through JSON, because the handler
 * gets the decoded value.
 */
export function checkStoredInput(
  { definitions }: Runtime,
  work: string,
  json: string,
  index?: number,
): Promise<unknown> | undefined {
  const hasSchema = definitions?.contractOf(work)?.input !== undefined;
  const input: unknown = hasSchema ? decodeInput(JSON.parse(json)).input : undefined;
  return definitions?.checkInput({ work, input }, index);
}
