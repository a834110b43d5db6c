// Implements `patched`. Only true is stored. False follows from what the Job has stored beyond that
// point, so the first replay after a deploy writes nothing for the turns that are past.

import { mapOf, quote } from "@mesh/input";
import type { PatchOptions } from "../../model/handler-context.ts";
import { operationName, parseName, type StoredOperation } from "../../model/journal-entries.ts";
import { nextIteration } from "../../model/real-timers.ts";
import { anyValue, check } from "../../validation/input.ts";
import { asPermanent } from "../execution/errors.ts";
import { warn } from "../execution/warnings.ts";
import { hasPlain } from "./awaits.ts";
import { tooManyCalls } from "./journal.ts";
import { suspend } from "./loop.ts";
import { checkName, type Operation, type Ready } from "./operation.ts";
import { hasGoneOnAfter } from "./replay.ts";
import type { StepsState } from "./state.ts";
import { someUnissued } from "./unissued.ts";

const optionsShape = /* @__PURE__ */ mapOf({}, { key: anyValue });

export function patchOperation(
  state: StepsState,
  name: string,
  options: PatchOptions = {},
): Operation {
  checkName("call of patched", name, options);
  const { key } = options;
  const stored = operationName("patch", name, key);
  const { loop } = state;
  const [last, lastReplayed] = [loop.last?.position?.order ?? 0, loop.lastReplayed];
  return {
    kind: "patch",
    name,
    key,
    stored,
    mayWait: false,
    async open(journal) {
      const entry = journal.get(stored);
      if (entry) return { position: entry.position, read: () => true };
      const checkOptions = (): void => check(options, optionsShape, "invalid options");
      await asPermanent(`patched ${quote(name)}`, checkOptions);
      if (wasPassed(state, last, lastReplayed))
        return { position: { order: last }, read: () => false };
      if (!journal.admit(stored)) throw tooManyCalls();
      const run: Ready["run"] = async ({ end }) => {
        await journal.save(stored, JSON.stringify({ value: true }), { position: end() });
        return true;
      };
      return { run };
    },
  };
}

/** Whether an earlier execution has passed the point that follows the outcome `last`. */
function wasPassed(state: StepsState, last: number, lastReplayed = last): boolean {
  // A new outcome since `lastReplayed` may be that of a step which the same deploy has added.
  const isNext = ({ after }: StoredOperation): boolean => after === lastReplayed;
  return hasGoneOnAfter(state, last) || someUnissued(state.outcomes.unissued, isNext);
}

/** How long a worker that lacks a patch leaves the Job to the others. */
const OLDER_CODE_MS = 5_000;

/**
 * Suspends the handler if it makes a new call where the Job has taken a patched branch, as an old
 * worker does during a deploy. Resolves to whether it has. Code from which the call of `patched`
 * was removed makes the branch's stored calls there instead.
 */
export async function suspendIfUnpatched(
  state: StepsState,
  patch: StoredOperation,
): Promise<boolean> {
  const { execution, outcomes, watcher } = state;
  // Another function of the handler may be about to call `patched`.
  await nextIteration();
  const isSkipped = outcomes.unissued.byCall.has(patch.call) && !hasPlain(watcher.graph);
  if (!isSkipped || !someUnissued(outcomes.unissued, ({ after }) => after === patch.order))
    return false;
  const label = quote(parseName(patch.call).label);
  const fix = "it waits for a worker with that call, so keep the call if you roll back";
  warn(
    execution,
    "patchMissing",
    `the Job has passed patched ${label}, which this code lacks: ${fix}`,
  );
  const until = execution.runtime.store.now() + OLDER_CODE_MS;
  suspend(state, [{ until, reason: "its last worker had older code" }]);
  return true;
}
