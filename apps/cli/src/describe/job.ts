import { explainFailure, explainJobReason, type Task } from "@mesh/jobs";
import { explainNoRetry } from "@mesh/jobs/internal";
import type { EventView, JobView, TaskView } from "@mesh/protocol";
import { formatDuration } from "@mesh/views";
import { attemptColumns, attemptsText } from "../output/columns.ts";
import { jobExitText } from "../output/exit-text.ts";
import { printable } from "../output/paint.ts";
import { fieldLines, tableLines } from "../output/table.ts";
import { bothTexts, utcText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import type { Terminal } from "../runtime/surroundings.ts";
import { containerFields } from "./container.ts";
import { eventLines } from "./event.ts";
import { section } from "./section.ts";

/** A Job in full: its definition, attempts, the reason for its status, and its output. */
export function jobLines(
  context: Context,
  view: JobView,
  details: {
    readonly output: string | undefined;
    readonly events: readonly EventView[];
    readonly lastAttempt: TaskView | undefined;
  },
): readonly string[] {
  const { job } = view.state;
  const { paint, reader } = context;
  const both = (at: number | undefined) => (at === undefined ? undefined : bothTexts(at, reader));
  const attempts = view.state.tasks.map((task, index) => ({ attempt: index + 1, task }));
  return [
    ...fieldLines(
      [
        ["name", job.spec.name],
        ["namespace", job.namespace],
        ["id", job.id],
        ["status", job.status],
        ["why", whyText(view, details.lastAttempt)],
        ["attempts", attemptsText(job)],
        ["last exit", jobExitText(view.state)],
        ...containerFields(job.spec, job.namespace),
        ["schedule", view.origin?.scheduleName],
        ["occurrence", both(view.origin?.occurrenceAt)],
        ["created", both(job.createdAt)],
        ["ended", both(job.completedAt)],
        ["took", tookText(job.createdAt, job.completedAt)],
      ],
      paint,
    ),
    ...section("Attempts", tableLines(attempts, attemptColumns(reader), paint), paint),
    ...section(
      "Output of the last attempt",
      outputLines(details.output, context.surroundings.terminal, "out"),
      paint,
    ),
    ...section("Events", eventLines(context, details.events), paint),
  ];
}

/** A Job's output as lines for a report on `stream`, made safe if that is a terminal. */
export function outputLines(
  output: string | undefined,
  { verbatim }: Terminal,
  stream: "out" | "err",
): readonly string[] {
  if (output === undefined || output === "") return [];
  return (verbatim?.[stream] ? output : printable(output)).replace(/\n$/, "").split("\n");
}

/** The reason for a Job's status. The server's view of its last attempt says why that waits. */
export function whyText({ state }: JobView, lastAttempt?: TaskView): string | undefined {
  const { job, tasks } = state;
  const { message = "no ready node has capacity and matches its placement" } = lastAttempt ?? {};
  switch (job.status) {
    case "failed": {
      const why = explainNoRetry(state);
      const last = tasks.at(-1);
      const cause =
        failedStart(last) ?? (last?.failureReason && explainJobReason(last.failureReason));
      const detail = last?.failureReason === "unknown" && last.message;
      const parts = [...new Set([why, cause, detail])].filter(Boolean);
      return parts.join(": ") || explainFailure({ exitCode: last?.exitCode }) || undefined;
    }
    case "cancelled": {
      if (job.deletedAt !== undefined) return "it was deleted";
      const last = tasks.at(-1);
      return (last?.nodeId === undefined && last?.message) || "it was cancelled";
    }
    case "pending": {
      if (job.suspendedAt !== undefined) return "it is suspended";
      if (lastAttempt?.waitsForTurn) return message;
      const live = tasks.at(-1);
      if (live?.notBefore !== undefined)
        return `its next attempt waits until ${utcText(live.notBefore)}`;
      return live?.nodeId === undefined
        ? `not assigned to a node yet: ${message}`
        : `assigned to node ${live.nodeId} but not started; an image or a mount may be slow`;
    }
    case "running":
      return lastAttempt?.message;
    case "succeeded":
      return undefined;
  }
}

/** What kept an attempt from its start, such as a secret that is not there. */
export function failedStart(task: Task | undefined): string | undefined {
  const { failureReason, message } = task ?? {};
  return failureReason === "neverStarted" && message ? printable(message) : undefined;
}

function tookText(from: number, to: number | undefined): string | undefined {
  return to === undefined ? undefined : formatDuration(to - from);
}
