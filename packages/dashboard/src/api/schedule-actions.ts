import type { Attention } from "@mesh/views";
import { occurrenceText } from "../format/times.ts";
import { countOf } from "../format/words.ts";
import type { Action } from "./actions.ts";
import { post, postStep, reloadAll } from "./connection.ts";
import { created } from "./job-actions.ts";
import { withQuery } from "./job-filter.ts";
import { idOf, labelOf, type Named } from "./schedule-names.ts";

// The actions on schedules.

const schedulePath = (row: Named, verb: string): string => `schedules/${idOf(row)}/${verb}`;

export const runNow = (row: Named): Action => ({
  name: "Run now",
  will: `Starts a run of ${labelOf(row)} now, or in its turn if its runs may not overlap.`,
  async run() {
    const path = withQuery(schedulePath(row, "trigger"), { namespace: row.namespace });
    const { jobId } = await post<{ jobId: string }>(path);
    return created({ namespace: row.namespace, id: jobId });
  },
});

/** The server refuses a backfill of more runs than this. */
const MAX_BACKFILL = 1_000;

export const canBackfill = ({ count }: Attention): boolean => count <= MAX_BACKFILL;

export const TOO_MANY_MISSED =
  "These are too many for one backfill: call backfill for shorter ranges.";

/** Only occurrences that have no run: doing it twice starts nothing twice. */
export function runMissed(item: Attention): Action {
  const { firstAt, lastAt, count } = item;
  const span =
    firstAt === lastAt
      ? `of ${occurrenceText(firstAt)}`
      : `from ${occurrenceText(firstAt)} to ${occurrenceText(lastAt)}`;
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
