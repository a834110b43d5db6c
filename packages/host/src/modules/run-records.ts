import { recordStep, resourceKey } from "@mesh/declaration";
import type { RunOnceRecord, RunRecord } from "@mesh/protocol";
import { isSuccess, type RunEnd } from "../containers/exit-status.ts";
import type { Journal, NewReport, OpenRun } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";

/** What is known of an end beside its kind. */
export interface EndFacts {
  readonly finishedAt: number;
  readonly output: string | undefined;
  /** Whether a cancellation has ended the run. */
  readonly isCancelled?: boolean;
}

/** Records a run's end and deletes its row. Call it in a transaction. */
export function recordEnd(
  { journal, clock }: { readonly journal: Journal; readonly clock: Clock },
  run: OpenRun,
  end: RunEnd,
  facts: EndFacts,
): void {
  journal.removeRun(run.runId);
  journal.addReport(endReport(run, end, facts, clock.now()));
  // The next attempt at a run-once step has the same id, and its output goes on from here.
  if (run.kind !== "runOnce") journal.removeOutput(run.runId);
  if (run.kind !== "runOnce" || !isSuccess(end)) return;
  // Done and known to be done, or neither: a step that succeeded is not run again.
  const { module, account, resource } = run;
  const step = {
    module,
    account,
    key: resourceKey(resource),
    action: "runOnce",
    resource,
  } as const;
  const applied = { v: 1, generation: 0, resources: journal.applied(module) } as const;
  journal.setApplied(module, recordStep(applied, step, { at: facts.finishedAt }).resources);
}

/** The report that a scheduled run has started. A run-once step reports only its end. */
export function startedReport(run: OpenRun, at: number): NewReport | undefined {
  const { occurrenceAt, startedAt, containerId, runId } = run;
  if (occurrenceAt === undefined || startedAt === undefined) return undefined;
  const record: RunRecord = {
    outcome: "started",
    runId,
    occurrenceAt,
    startedAt,
    ...(containerId === undefined ? {} : { containerId }),
  };
  return { kind: "run", at, module: run.module, container: run.resource.name, record };
}

function endReport(run: OpenRun, end: RunEnd, facts: EndFacts, at: number): NewReport {
  const { runId, module, occurrenceAt, startedAt, resource } = run;
  const fields = { at, module, container: resource.name };
  const { finishedAt } = facts;
  const output = facts.output === undefined ? {} : { output: facts.output };
  const started = startedAt === undefined ? {} : { startedAt };
  const failed = failedPart(end);
  if (run.kind === "runOnce") {
    const record: RunOnceRecord = isSuccess(end)
      ? { outcome: "succeeded", runId, ...started, finishedAt, exitCode: 0, ...output }
      : { outcome: "failed", runId, ...started, finishedAt, ...failed, ...output };
    return { kind: "runOnce", ...fields, record };
  }
  const common = { runId, occurrenceAt: occurrenceAt ?? 0 };
  if (facts.isCancelled) {
    const code = end.exitCode === undefined ? {} : { exitCode: end.exitCode };
    const details = { ...common, ...started, finishedAt, ...code, ...output };
    return { kind: "run", ...fields, record: { outcome: "cancelled", ...details } };
  }
  const record: RunRecord =
    isSuccess(end) && startedAt !== undefined
      ? { outcome: "succeeded", ...common, startedAt, finishedAt, exitCode: 0, ...output }
      : { outcome: "failed", ...common, ...started, finishedAt, ...failed, ...output };
  return { kind: "run", ...fields, record };
}

function failedPart(end: RunEnd) {
  const { kind: _, ...rest } = end;
  return rest;
}
