// What the order of a handler's outcomes says about its failure: which failed calls run again, and
// whether the handler may have undone earlier steps.

import { causesOf } from "../errors/thrown.ts";
import type { Origin } from "./journal-entries.ts";

/** The outcome of a call, new or replayed, that the handler has received in this execution. */
export interface ReceivedOutcome extends Pick<Origin, "after" | "isNested"> {
  readonly kind: "step" | "children" | "message";
  /** The name without the key. */
  readonly name: string;
  readonly order: number;
  readonly failure?: { readonly error: unknown } | undefined;
}

/** How a handler, or the function of a step, has failed. */
export interface Thrown {
  readonly error: unknown;
  /** `prompt` right after an outcome, `later` after other work, `imposed` if not its own error. */
  readonly timing: "prompt" | "later" | "imposed";
}

/**
 * The sequence numbers of the failures that run again even though a later call has succeeded: the
 * causes of the error, or else those of a loop after which no other call has ended.
 */
export function failuresToRepeat(
  received: readonly ReceivedOutcome[],
  { error, timing }: Thrown,
): ReadonlySet<number> {
  const causes = causesOf(error);
  const isInFailedLoop = (failed: ReceivedOutcome): boolean => {
    const peers = received.filter(({ isNested }) => isNested === failed.isNested);
    const isOwn = !peers.some(({ failure }) => failure && causes.has(failure.error));
    const hasMovedOn = peers.some((one) => one.after >= failed.order && !isSameCall(one, failed));
    if (timing === "imposed" || !isOwn || hasMovedOn) return false;
    // A loop that stops at its first success is a fallback, as from one card to the next. An error
    // of the code after it must not charge the first card too.
    const loop = peers.filter((one) => isSameCall(one, failed));
    return timing === "prompt" || loop.findIndex((one) => !one.failure) < loop.length - 1;
  };
  const repeated = received.filter(
    (one) => one.failure && (causes.has(one.failure.error) || isInFailedLoop(one)),
  );
  return new Set(repeated.map(({ order }) => order));
}

/**
 * A cause of `error`, and a call of another name that succeeded after it. That call may have sent
 * an alert, or undone the steps on which a retry would build.
 */
export function findStepAfterFailure(
  received: readonly ReceivedOutcome[],
  error: unknown,
): { readonly failed: string; readonly later: string } | undefined {
  const causes = causesOf(error);
  const effects = received.filter(({ kind, failure }) => kind !== "message" && !failure);
  for (const failed of received.filter(({ failure }) => failure && causes.has(failure.error))) {
    const later = effects.find((one) => one.after >= failed.order && !isSameCall(one, failed));
    if (later) return { failed: failed.name, later: later.name };
  }
  return undefined;
}

const isSameCall = (a: ReceivedOutcome, b: ReceivedOutcome): boolean =>
  a.name === b.name && a.kind === b.kind;
