import { type BulkStep, formatCount, type JobLink } from "@mesh/views";
import { countOf, WORDS } from "../format/words.ts";
import type { Action, Control, UncountedAction } from "./actions.ts";
import { postStep, type RequestError, reloadAll } from "./connection.ts";
import { describeFilter, type JobFilter, withQuery } from "./job-filter.ts";

const VERBS = {
  retry: { label: "Retry", past: "retried" },
  cancel: { label: "Cancel", past: "cancelled" },
} as const;

export type Verb = keyof typeof VERBS;

/** The action that applies to Jobs with this status, if any. */
export function verbFor(status: string | undefined): Verb | undefined {
  if (status === "failed") return "retry";
  return status === "pending" || status === "running" ? "cancel" : undefined;
}

function effectOf(verb: Verb, scope: { hasRunning: boolean; hasQueue: boolean }): string {
  if (verb === "retry") {
    return (
      "Each is queued again with a fresh retry budget. " +
      "Jobs whose unique key is in use are skipped."
    );
  }
  const effect = scope.hasRunning
    ? "Running attempts are asked to stop, and none is retried."
    : "They will not run.";
  return scope.hasQueue ? `${effect} Jobs that depend on them are cancelled too.` : effect;
}

interface Step {
  readonly changed: number;
  readonly skipped: number;
  readonly refusal?: string | undefined;
  readonly isLast: boolean;
}

/** Applies to the Jobs that match when they are counted, and to none that match only later. */
export function changeMatching(verb: Verb, filter: JobFilter): UncountedAction {
  const { label } = VERBS[verb];
  const effect = effectOf(verb, { hasRunning: filter.status !== "pending", hasQueue: true });
  const scope = describeFilter(filter);
  const isDanger = verb === "cancel";
  const noun = `${WORDS[filter.status ?? ""]} Job`;
  async function* steps(options: { dryRun?: true; asOf?: string | undefined }) {
    let { asOf } = options;
    let cursor: string | undefined;
    do {
      const query = { ...filter, ...options, asOf, cursor };
      const step = await postStep<BulkStep>(withQuery(`queue/${verb}`, query));
      asOf ??= step.asOf;
      cursor = step.cursor;
      yield { changed: step.count, skipped: 0, isLast: cursor === undefined, asOf };
    } while (cursor !== undefined);
  }
  const count = async ({ signal, onProgress }: Control): Promise<Action> => {
    let total = 0;
    let asOf: string | undefined;
    for await (const step of steps({ dryRun: true })) {
      signal.throwIfAborted();
      total += step.changed;
      asOf = step.asOf;
      onProgress(total);
    }
    const where = scope.length === 0 ? "across all handlers and groups" : "matching this filter";
    return {
      name: `${label} ${countOf(total, "Job")}`,
      will: `Found ${countOf(total, noun)} ${where}. ${total === 0 ? "" : effect}`,
      scope,
      total,
      isDanger,
      run: (_, control) => runSteps(verb, total, steps({ asOf }), control),
    };
  };
  return { name: `${label} ${noun}s`, will: `Counting ${noun}s…`, scope, isDanger, count };
}

const IDS_SHOWN = 5;

export function changeSelected(verb: Verb, jobs: readonly JobLink[], hasQueue: boolean): Action {
  const { label, past } = VERBS[verb];
  const hasRunning = jobs.some(({ status }) => status === "running");
  async function* steps(): AsyncIterable<Step> {
    for (const [i, { namespace, id }] of jobs.entries()) {
      const isLast = i === jobs.length - 1;
      const path = withQuery(`jobs/${encodeURIComponent(id)}/${verb}`, { namespace });
      try {
        const changed = (await postStep<Record<string, boolean>>(path))[past] ? 1 : 0;
        yield { changed, skipped: 1 - changed, isLast };
      } catch (error) {
        const { status, message } = error as RequestError;
        // These concern only this Job. Any other error would repeat for the rest.
        if (status !== 404 && status !== 409) throw error;
        yield { changed: 0, skipped: 1, refusal: message, isLast };
      }
    }
  }
  const ids = jobs.slice(0, IDS_SHOWN).map(({ id }) => id);
  const more = jobs.length > IDS_SHOWN ? ` and ${jobs.length - IDS_SHOWN} more` : "";
  return {
    name: `${label} ${countOf(jobs.length, "Job")}`,
    will: effectOf(verb, { hasRunning, hasQueue }),
    scope: [["Selected", `${ids.join(", ")}${more}`]],
    total: jobs.length,
    isDanger: verb === "cancel",
    run: (_, control) => runSteps(verb, jobs.length, steps(), control),
  };
}

/** Stops only between requests, so that the reported count is exact. */
async function runSteps(
  verb: Verb,
  total: number,
  steps: AsyncIterable<Step>,
  { signal, onProgress }: Control,
): Promise<string> {
  const { past } = VERBS[verb];
  let changed = 0;
  let skipped = 0;
  let refusal: string | undefined;
  const partial = (): string => `${formatCount(changed)} of ${countOf(total, "Job")} ${past}`;
  try {
    for await (const step of steps) {
      changed += step.changed;
      skipped += step.skipped;
      refusal ??= step.refusal;
      onProgress(changed + skipped);
      if (signal.aborted && !step.isLast) return `Stopped: ${partial()}.`;
    }
  } catch (error) {
    const reason = (error as Error).message.replace(/\.$/, "");
    throw new Error(`${reason}. ${partial()} before the failed request, which may have done more.`);
  } finally {
    reloadAll();
  }
  if (changed >= total) return `${countOf(changed, "Job")} ${past}.`;
  const why = refusal === undefined ? "" : ` (${refusal})`;
  const rest = formatCount(total - changed);
  return `${partial()}. Skipped ${rest} that had changed or could not be ${past}${why}.`;
}
