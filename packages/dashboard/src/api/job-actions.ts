import { inNamespace, type JobLink, type JobRow, type RetryDoubt, type RunRow } from "@mesh/views";
import { occurrenceText } from "../format/times.ts";
import { countOfDependents } from "../format/words.ts";
import type { Action, Outcome } from "./actions.ts";
import { post, postStep, reloadAll } from "./connection.ts";
import { withQuery } from "./job-filter.ts";
import { jobPath, segmentOf, to } from "./links.ts";

// The actions on one Job.

export const jobLabel = ({ namespace, id }: JobLink): string => inNamespace(namespace, id);

/** Reports what became of a Job, with a link to it. `text` follows its name. */
export const aboutJob = (job: JobLink, text: string): Outcome => ({
  text: `${jobLabel(job)} ${text}`,
  link: { label: "View Job", href: to.job(job.namespace, job.id) },
});

export const created = (job: JobLink): Outcome =>
  aboutJob(job, "was created, and starts when it is its turn.");

export function runAgain(
  run: Pick<RunRow, "namespace" | "jobId"> & { readonly at?: string | undefined },
  hasQueue: boolean,
): Action {
  const { namespace, jobId: id = "", at } = run;
  const label = jobLabel({ namespace, id });
  const note = at === undefined ? "" : " It keeps the same scheduled time.";
  return {
    name: `Run ${at === undefined ? label : occurrenceText(at)} again`,
    will: `Repeats ${label} as a new run.${note}${hasQueue ? " Completed steps run again." : ""}`,
    async run() {
      const path = withQuery(`runs/${segmentOf(id)}/rerun`, { namespace });
      return created({ namespace, id: (await post<{ jobId: string }>(path)).jobId });
    },
  };
}

export const retry = (job: JobLink): Action => ({
  name: "Retry",
  will: `Queues ${jobLabel(job)} again with a fresh retry budget, unless its unique key is in use.`,
  isSure: true,
  run: () => postRetry(job, {}),
});

/** The retry with `force`, which is always confirmed. */
export const retryAnyway = (job: JobLink, doubt: RetryDoubt): Action => ({
  name: `Retry ${jobLabel(job)} anyway`,
  will: effectOfForce(doubt),
  isDanger: true,
  run: () => postRetry(job, { force: true }),
});

function effectOfForce(doubt: RetryDoubt): string {
  switch (doubt.kind) {
    case "stepAfterFailure":
      return (
        `Continues at the step "${doubt.failed}", and takes the steps before it as done. ` +
        `If "${doubt.later}" has undone one of them, choose Run again instead.`
      );
    case "changedChildren":
      return "Gives each Job in the new list the outcome of the child that had its position.";
    case "missingError":
      return "Runs the step whose error was not stored again.";
  }
}

async function postRetry(job: JobLink, options: { readonly force?: true }): Promise<Outcome> {
  const path = withQuery(`jobs/${segmentOf(job.id)}/retry`, {
    namespace: job.namespace,
    ...options,
  });
  const { retried } = await post<{ retried: boolean }>(path);
  return aboutJob(
    job,
    retried ? "is queued again." : "is no longer failed, so it was not retried.",
  );
}

export const cancel = (job: JobLink, hasQueue: boolean): Action => ({
  name: `Cancel ${jobLabel(job)}`,
  will:
    (job.status === "running"
      ? "A running attempt is asked to stop, and the Job is not retried."
      : "The Job will not run.") +
    (hasQueue ? " Its unfinished children and Jobs that depend on it are cancelled too." : ""),
  isDanger: true,
  async run() {
    const { cancelled } = await post<{ cancelled: boolean }>(jobPath(job, "cancel"));
    return aboutJob(job, cancelled ? "is cancelled." : "had already finished.");
  },
});

export const promote = (job: JobLink): Action => ({
  name: "Run now",
  will: `Makes ${jobLabel(job)} due now. Limits and pauses still apply.`,
  isSure: true,
  async run() {
    const { promoted } = await post<{ promoted: boolean }>(jobPath(job, "promote"));
    return aboutJob(job, promoted ? "is due now." : "no longer has a delay that Run now can end.");
  },
});

/** `onDeleted` leaves the Job's page before that is reloaded. */
export function deleteJob(job: JobRow, onDeleted: () => void): Action {
  const { dependents } = job;
  const label = jobLabel(job);
  const cancelled = dependents && ` This cancels ${countOfDependents(dependents)} waiting for it.`;
  return {
    name: `Delete ${label}`,
    will: `Deletes 1 Job permanently, with its result, steps and logs.${cancelled ?? ""}`,
    isDanger: true,
    async run() {
      try {
        const { deleted } = await postStep<{ deleted: boolean }>(jobPath(job, "delete"));
        if (!deleted) return `${label} is not finished, or was already deleted.`;
        onDeleted();
        return `${label} is deleted.`;
      } finally {
        reloadAll();
      }
    },
  };
}
