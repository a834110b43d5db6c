// Each Job of a batch runs its own middleware and input validation. In place of a handler, it then
// joins one call of the batch's handler, and gets its part of what that call returns.

import { quote } from "@mesh/input";
import { PermanentError } from "../errors/errors.ts";
import type { BatchOptions, HandlerContext } from "../model/handler-context.ts";
import { asMeshHandler } from "../model/handler-frame.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { realTimers } from "../model/real-timers.ts";
import { executionOf } from "./context.ts";
import { SNOOZE } from "./execution/errors.ts";
import type { BatchCall, Execution } from "./execution/execution.ts";

/**
 * After this long without an arrival, the handler is called with the Jobs that have joined. The
 * middleware of the others may be waiting for something that those hold, such as a connection.
 */
const JOIN_MS = 250;

interface Member extends PromiseWithResolvers<unknown> {
  readonly context: HandlerContext;
  readonly execution: Execution;
}

/** The handler of each Job of a definition with `batch`. */
export const joinBatch = (context: HandlerContext): unknown =>
  executionOf(context).batch?.call?.join(context);

/** Calls `handler` once all executions have joined or left. Latecomers get a later call. */
export function batchCall(
  handler: BatchOptions["handler"],
  executions: Iterable<Execution>,
): BatchCall {
  const awaited = new Set(executions);
  const joined: Member[] = [];
  let calls = Promise.resolve();
  let timer: NodeJS.Timeout | undefined;
  const call = (): void => {
    realTimers.clearTimeout(timer);
    timer = undefined;
    // The handler serves many Jobs, so it runs in the async context of none of them.
    inNeutralContext(() => {
      calls = calls.then(() => callWith(handler, joined.splice(0)));
    });
  };
  const leave = (execution: Execution): void => {
    if (!awaited.delete(execution) || joined.length === 0) return;
    if (awaited.size === 0) call();
    else timer = timer?.refresh() ?? realTimers.setTimeout(call, JOIN_MS);
  };
  return {
    leave,
    join(context) {
      const execution = executionOf(context);
      if (execution.abortReason !== undefined) throw execution.abortReason;
      const member = { context, execution, ...Promise.withResolvers() };
      joined.push(member);
      leave(execution);
      return member.promise;
    },
  };
}

/** Settles the promise of each member, and never rejects. */
async function callWith(handler: BatchOptions["handler"], all: readonly Member[]): Promise<void> {
  for (const { execution, reject } of all) if (execution.abortReason) reject(execution.abortReason);
  const members = all.filter(({ execution }) => execution.abortReason === undefined);
  if (members.length === 0) return;
  const settle = (member: Member, outcome: unknown, isThrown: boolean): void => {
    if (outcome === SNOOZE) member.resolve(snoozeLike(member, members));
    else if (isThrown || isError(outcome)) member.reject(outcome);
    // The handler has returned the list of `Promise.allSettled`, and this Job has failed.
    else if (Object(outcome).status === "rejected" && isError(Object(outcome).reason))
      member.reject(Object(outcome).reason);
    else member.resolve(outcome);
  };
  try {
    // Sorting the list in place would pair each result with another Job.
    const jobs = Object.freeze(members.map(({ context }) => context));
    const returned = await asMeshHandler(() => handler(jobs));
    const outcomes = await Promise.allSettled(resultsOf(returned, members));
    for (const [i, outcome] of outcomes.entries()) {
      if (outcome.status === "rejected") settle(members[i] as Member, outcome.reason, true);
      else settle(members[i] as Member, outcome.value, false);
    }
  } catch (error) {
    for (const member of members) settle(member, error, true);
  }
}

const isError = (value: unknown): boolean => Error.isError(value) || value instanceof Error;

/** One result for each member. Throws if the handler's return value cannot be paired with them. */
function resultsOf(returned: unknown, members: readonly Member[]): readonly unknown[] {
  if (returned === undefined || returned === SNOOZE) return members.map(() => returned);
  if (Array.isArray(returned) && returned.length === members.length) return returned;
  const found = Array.isArray(returned) ? `a list of length ${returned.length}` : quote(returned);
  throw new PermanentError(
    `the batch handler of ${members[0]?.context.work} returned ${found} ` +
      `for a batch of length ${members.length}: ` +
      "return nothing, or a list with one result for each Job, in their order",
  );
}

/** Applies another member's `snooze` to a member that has not called its own. */
function snoozeLike({ context, execution }: Member, members: readonly Member[]): unknown {
  if (execution.snooze !== undefined) return SNOOZE;
  const { delayMs = 0, reason } =
    members.find((other) => other.execution.snooze)?.execution.snooze ?? {};
  return context.snooze({ seconds: delayMs / 1000, reason });
}
