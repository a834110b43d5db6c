import type { Lease, Report } from "@mesh/protocol";
import type { Journal, NewReport } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";

type ServerRun = NonNullable<Lease["openRuns"]>[number];

export interface OpenRunsContext {
  readonly journal: Journal;
  readonly clock: Clock;
  readonly onReport: () => void;
}

/**
 * Returns a function that takes the runs which the server believes active, and reports the end of
 * those that are not: the server was restored from a backup, or this host has lost its journal.
 */
export function openRunsReporter(context: OpenRunsContext): (runs: readonly ServerRun[]) => void {
  const { journal, clock, onReport } = context;
  // The server lists a run until the report arrives, and one report is enough.
  let reported = new Set<string>();
  return (runs) => {
    const active = new Set(runs.length === 0 ? [] : journal.runs().map(({ runId }) => runId));
    const ended = runs.filter(({ runId }) => !active.has(runId));
    const unreported = ended.filter(({ runId }) => !reported.has(runId));
    if (unreported.length > 0) {
      const kept = journal.records();
      journal.transaction(() => {
        for (const run of unreported) journal.addReport(endOf(run, kept, clock.now()));
      });
      onReport();
    }
    reported = new Set(ended.map(({ runId }) => runId));
  };
}

/** The run's own end if the journal still has it, or else a failure for an unknown reason. */
function endOf(run: ServerRun, kept: readonly Report[], now: number): NewReport {
  const { module, container, ...start } = run;
  const common = { kind: "run", at: now, module, container } as const;
  for (const report of kept) {
    if (report.kind !== "run") continue;
    const { record } = report;
    if ("finishedAt" in record && record.runId === run.runId) return { ...common, record };
  }
  const message = "the agent has no record of its end";
  return {
    ...common,
    record: { outcome: "failed", ...start, finishedAt: now, reason: "unknown", message },
  };
}
