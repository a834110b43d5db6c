import { PermanentError } from "../errors/errors.ts";
import { errorFrom } from "../errors/stored-error.ts";
import { readQuoted } from "../jobs/quoted-data.ts";
import { isContract } from "../model/contract.ts";
import { hookNamesOf } from "../model/failure-hook.ts";
import type { WorkDefinition } from "../model/handler.ts";
import type {
  AnyHandler,
  FailedJobContext,
  HandlerContext,
  WorkByName,
} from "../model/handler-context.ts";
import { factsOf } from "../model/job-state.ts";
import { executionOf } from "./context.ts";
import { duringOutage } from "./execution/outage.ts";
import { hookEnqueueCalls } from "./hook-enqueue.ts";
import { saveQuoted } from "./steps/steps.ts";
import { undoJob } from "./undo.ts";

/**
 * The handlers by name, without contracts. Adds `NAME.onFailed` and `NAME.undo` for each handler
 * with that hook.
 */
export function withFailureHooks(work: WorkByName): readonly (readonly [string, AnyHandler])[] {
  const handlers = Object.entries(work).filter(([, given]) => !isContract(given));
  return (handlers as [string, AnyHandler][]).flatMap(([name, given]) => {
    if (typeof given === "function") return [[name, given] as const];
    const hooks = hookNamesOf(name, given).map((hook) => [hook, hookHandler(name, given)] as const);
    return [[name, given] as const, ...hooks];
  });
}

function hookHandler(work: string, definition: Omit<WorkDefinition, "handler">): AnyHandler {
  return async (context: HandlerContext): Promise<unknown> => {
    const { input, namespace, signal, idempotencyKey } = context;
    const execution = executionOf(context);
    const { failure: report, undoes } = factsOf(execution.record);
    if ((report ?? undoes) === undefined) {
      throw new PermanentError(`${context.work} cannot be enqueued: enqueue ${work} instead`);
    }
    if (undoes !== undefined) await undoJob(context, definition, undoes);
    if (report === undefined || definition.onFailed === undefined) return undefined;
    const { id, attempts, reason, exitCode } = report;
    const received = [{ namespace, id, text: report.error }];
    const read = () => readQuoted(execution.runtime.store, received);
    await saveQuoted(execution, (await duringOutage(execution, read)).quoted);
    const error = Object.assign(
      errorFrom(report.error),
      exitCode === undefined ? {} : { exitCode },
    );
    const job = { id, namespace, work, input, attempts, reason, error };
    const argument: FailedJobContext = {
      ...job,
      signal,
      idempotencyKey,
      ...hookEnqueueCalls(context),
    };
    return definition.onFailed(argument);
  };
}
