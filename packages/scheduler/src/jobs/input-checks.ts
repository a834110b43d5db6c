// What follows the encoding of the input of a Job or a template.

import { decodeInput, type InputLosses } from "../model/input.ts";
import { describeLoss } from "../model/lost-values.ts";
import type { Runtime } from "../runtime/context.ts";

/** A path can contain data, such as an id, so a scheduler warns of no more for one handler. */
const MAX_PATHS = 100;

/** The paths that a scheduler has warned of, by its `emit` and the handler. */
const reported = /* @__PURE__ */ new WeakMap<object, Map<string, Set<string>>>();

/** Warns, once for each handler and path, of what JSON loses of the result of a `toJSON`. */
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

/** Checks the input in the JSON of a spec or template, because that is what the handler gets. */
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
