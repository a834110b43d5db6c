import type { Attention, JobLink, JobRow, RunRow } from "@mesh/views";
import { MINUTE, occurrenceTime } from "../format/times.ts";
import { countOf, countOfDependents } from "../format/words.ts";
import { post, postStep, reloadAll } from "./connection.ts";
import { withQuery } from "./job-filter.ts";
import { idOf, labelOf, type Named } from "./schedule-names.ts";

// Everything that can be changed from here.

const at = (instant: string): string =>
  occurrenceTime(Date.parse(instant), Date.now(), Date.parse(instant) % MINUTE !== 0);
const schedulePath = (row: Named, verb: string): string => `schedules/${idOf(row)}/${verb}`;

const created = (jobId: string): string => `${jobId} was created, and starts when it is its turn.`;

export const runNow = (row: Named): Action => ({
  name: "Run now",
  will: `Starts a run of ${labelOf(row)} now, or in its turn if its runs may not overlap.`,
  async run() {
    const path = withQuery(schedulePath(row, "trigger"), { namespace: row.namespace });
    const { jobId } = await post<{ jobId: string }>(path);
    return created(jobId);
  },
});

export function runAgain(
  run: Pick<RunRow, "namespace" | "jobId"> & { readonly at?: string | undefined },
  hasQueue: boolean,
): Action {
  const { namespace, jobId = "", at: occurrence } = run;
  const what = occurrence === undefined ? jobId : at(occurrence);
  const note = occurrence === undefined ? "" : " It keeps the same scheduled time.";
  return {
    name: `Run ${what} again`,
    will: `Repeats ${jobId} as a new run.${note}${hasQueue ? " Completed steps run again." : ""}`,
    async run() {
      const path = withQuery(`runs/${encodeURIComponent(jobId)}/rerun`, { namespace });
      return created((await post<{ jobId: string }>(path)).jobId);
    },
  };
}

/** The server refuses a backfill of more runs than this. */
const MAX_BACKFILL = 1_000;

export const canBackfill = ({ count }: Attention): boolean => count <= MAX_BACKFILL;

export const TOO_MANY_MISSED =
  "These are too many for one backfill: call backfill for shorter ranges.";

/** Only occurrences that have no run: doing it twice starts nothing twice. */
export function runMissed(item: Attention): Action {
  const { firstAt, lastAt, count } = item;
  const span = firstAt === lastAt ? `of ${at(firstAt)}` : `from ${at(firstAt)} to ${at(lastAt)}`;
  const many = count === 1 ? "a run for the occurrence" : "a run for each occurrence";
  return {
    name: count === 1 ? "Backfill missed run" : "Backfill missed runs",
    will: `Starts ${many} ${span} that has none: ${count} in all.`,
    async run() {
      const { jobIds, leftOut } = await backfill(item).finally(reloadAll);
      if (jobIds.length === 0 && !leftOut) return "All of them have a run already.";
      const created = jobIds.length === 1 ? jobIds[0] : `${jobIds.length} runs`;
      return `${created} created.${leftOutText(leftOut?.count)}`;
    },
  };
}

/** `runMissed` for the schedules of one name, one after the other. */
export const runAllMissed = (items: readonly Attention[]): Action => ({
  name: `Backfill ${countOf(items.length, "schedule")}`,
  will: "Starts a run for each missed occurrence of these schedules that has none.",
  total: items.length,
  async run(_, { signal, onProgress }) {
    let runs = 0;
    let unknown = 0;
    const result = (): string => `${countOf(runs, "run")} created.${leftOutText(unknown)}`;
    try {
      for (const [i, item] of items.entries()) {
        if (signal.aborted) return `Stopped: ${result()}`;
        const { jobIds, leftOut } = await backfill(item);
        runs += jobIds.length;
        unknown += leftOut?.count ?? 0;
        onProgress(i + 1);
      }
    } finally {
      reloadAll();
    }
    return result();
  },
});

const leftOutText = (count = 0): string =>
  count === 0 ? "" : ` Left out: ${countOf(count, "occurrence")} that may have run.`;

interface Backfilled {
  readonly jobIds: readonly string[];
  readonly leftOut?: { readonly count: number };
}

function backfill(item: Attention): Promise<Backfilled> {
  const { namespace, schedule = "", firstAt, lastAt } = item;
  const path = schedulePath({ namespace, name: schedule }, "backfill");
  const query = { namespace, from: firstAt, to: lastAt, only: "missed" };
  return postStep<Backfilled>(withQuery(path, query));
}

const many = (schedules: readonly Named[]): string =>
  schedules.length === 1 ? labelOf(schedules[0] as Named) : `${schedules.length} schedules`;

/** How many requests are under way at a time. */
const AT_ONCE = 8;

/** Rejects with the first refusal; requests for the other schedules may go on. */
async function forEach(
  schedules: readonly Named[],
  verb: string,
  query: Readonly<Record<string, string>> = {},
): Promise<void> {
  const left = [...schedules];
  const next = async (): Promise<void> => {
    for (let one = left.pop(); one !== undefined; one = left.pop()) {
      await postStep(withQuery(schedulePath(one, verb), { namespace: one.namespace, ...query }));
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, next)).finally(reloadAll);
}

export const suspend = (schedules: readonly Named[]): Action => ({
  name: `Pause ${many(schedules)}`,
  will: "No runs are scheduled until it is resumed. Active runs continue.",
  async run() {
    await forEach(schedules, "suspend");
    return `${many(schedules)} paused.`;
  },
});

export const resume = (schedules: readonly Named[]): Action => ({
  name: `Resume ${many(schedules)}`,
  will: "Scheduling continues with the next occurrence. Those during the pause are skipped.",
  async run() {
    await forEach(schedules, "resume");
    return `${many(schedules)} resumed.`;
  },
});

/** Also for schedules that are made meanwhile, which a pause of each would miss. */
export const suspendAll: Action = {
  name: "Pause all",
  will:
    "No schedule starts a run until then, or until resumed. " +
    "Occurrences during the pause are handled as after an outage. Active runs continue.",
  fields: [
    { name: "until", label: "Until", type: "datetime-local" },
    { name: "reason", label: "Reason", type: "text" },
  ],
  async run({ until, reason }) {
    const query = {
      ...(until === undefined ? {} : { until: new Date(until).toISOString() }),
      ...(reason === undefined ? {} : { reason }),
    };
    await post(withQuery("suspend-all", query));
    return "All schedules are paused.";
  },
};

export const resumeAll: Action = {
  name: "Resume all",
  will: "Occurrences during the pause follow each schedule's policy for missed runs.",
  async run() {
    await post("resume-all");
    return "All schedules were resumed.";
  },
};

export const remove = (row: Named): Action => ({
  name: `Delete ${labelOf(row)}`,
  will: "Waiting runs are cancelled. Started runs continue, and the history is kept.",
  isDanger: true,
  async run() {
    await post(withQuery(schedulePath(row, "remove"), { namespace: row.namespace }));
    return `${labelOf(row)} is deleted.`;
  },
});

export const retry = ({ namespace, id }: { namespace: string; id: string }): Action => ({
  name: "Retry",
  will: `Queues ${id} again with a fresh retry budget, unless its unique key is in use.`,
  isSure: true,
  async run() {
    const path = withQuery(`jobs/${encodeURIComponent(id)}/retry`, { namespace });
    const { retried } = await post<{ retried: boolean }>(path);
    return retried ? `${id} is queued again.` : `${id} is no longer failed, so it was not retried.`;
  },
});

export const cancel = ({ namespace, id, status }: JobLink, hasQueue: boolean): Action => ({
  name: `Cancel ${id}`,
  will:
    (status === "running"
      ? "A running attempt is asked to stop, and the Job is not retried."
      : "The Job will not run.") + (hasQueue ? " Jobs that depend on it are cancelled too." : ""),
  isDanger: true,
  async run() {
    const path = withQuery(`jobs/${encodeURIComponent(id)}/cancel`, { namespace });
    const { cancelled } = await post<{ cancelled: boolean }>(path);
    return cancelled ? `${id} is cancelled.` : `${id} had already finished.`;
  },
});

export const promote = ({ namespace, id }: JobLink): Action => ({
  name: "Run now",
  will: `Makes ${id} due now. Limits and pauses still apply.`,
  isSure: true,
  async run() {
    const path = withQuery(`jobs/${encodeURIComponent(id)}/promote`, { namespace });
    const { promoted } = await post<{ promoted: boolean }>(path);
    return promoted ? `${id} is due now.` : `${id} was already due, or has started or finished.`;
  },
});

/** `onDeleted` leaves the Job's page before that is reloaded. */
export function deleteJob({ namespace, id, dependents }: JobRow, onDeleted: () => void): Action {
  const cancelled = dependents && ` This cancels ${countOfDependents(dependents)} waiting for it.`;
  return {
    name: `Delete ${id}`,
    will: `Deletes 1 Job permanently, with its result, steps and logs.${cancelled ?? ""}`,
    isDanger: true,
    async run() {
      const path = withQuery(`jobs/${encodeURIComponent(id)}/delete`, { namespace });
      const { deleted } = await postStep<{ deleted: boolean }>(path);
      if (deleted) onDeleted();
      reloadAll();
      return deleted ? `${id} is deleted.` : `${id} is not finished, or was already deleted.`;
    },
  };
}

export interface Field {
  readonly name: string;
  readonly label: string;
  readonly type: "text" | "datetime-local" | "number" | "checkbox";
  /** What it holds at first. A checked checkbox has the value `true`. */
  readonly value?: number | boolean | undefined;
}

/** Lets a long operation report its progress, and the user stop it. */
export interface Control {
  readonly signal: AbortSignal;
  readonly onProgress: (done: number) => void;
}

/** A change on the server, with the text of its confirmation. */
export interface Action {
  readonly name: string;
  /** What will happen, in a sentence or two. */
  readonly will: string;
  /** What it applies to, as labels and values. */
  readonly scope?: readonly (readonly [string, string])[] | undefined;
  /** Optional inputs. Empty ones are not passed to `run`. */
  readonly fields?: readonly Field[] | undefined;
  /** The number of Jobs of a bulk action, which has a progress bar and can be stopped. */
  readonly total?: number | undefined;
  /** Resolves to a description of the result. */
  readonly run: (given: Readonly<Record<string, string>>, control: Control) => Promise<string>;
  readonly isDanger?: boolean | undefined;
  /** Runs without a confirmation. */
  readonly isSure?: boolean | undefined;
}

/** An action that cannot be confirmed until its Jobs have been counted. */
export interface UncountedAction extends Omit<Action, "run"> {
  readonly count: (control: Control) => Promise<Action>;
}

export type Proposal = Action | UncountedAction;
