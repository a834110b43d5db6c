import type { WaitReason } from "@mesh/concurrency/internal";
import { type Backlog, type BacklogCause, formatCount, inNamespace } from "@mesh/views";
import { sumOf } from "../model/collections.ts";
import { groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import type { WorkGroup } from "../stores/flow.ts";

/** Queued Jobs with one reason. `groupKey` is empty unless the cause lies in their group. */
export interface Waiting extends WorkGroup {
  readonly reason: WaitReason | "unknown";
  readonly count: number;
  readonly isEstimate: boolean;
  readonly hasFailedDependency?: boolean | undefined;
  /** Narrows `ordered`: the Jobs are runs that take turns, in a queue that need not be ordered. */
  readonly isBehindRun?: boolean | undefined;
  /** Narrows `workersBusy`: the cause is the queue's `perProcess`, and not a lack of slots. */
  readonly isAtProcessLimit?: boolean | undefined;
  /** Set if the cause lies in a shared queue. */
  readonly queue?: string | undefined;
}

/** A handler or group is named if it has this share of its reason's Jobs, or is one of two. */
const NAMED_SHARE = 0.2;
const CAUSES_IN_SUMMARY = 4;

type Phrases =
  | { readonly plain: string; readonly named?: undefined }
  | {
      readonly plain: string;
      /** Takes the handler, queue or group in which the cause lies. */
      readonly named: (name: string) => string;
      /** For the Jobs that are left beside the named ones. */
      readonly others: string;
    };

// The word "waiting" is reserved for `snoozed`, which the overview counts apart from queued Jobs.
const PHRASES: Readonly<Record<Waiting["reason"], Phrases>> = {
  groupLimit: {
    plain: "at their group's limit",
    named: (name) => `at ${name}'s limit`,
    others: "at other groups' limits",
  },
  globalLimit: {
    plain: "at their handler's limit",
    named: (name) => `at ${name}'s limit`,
    others: "at other handlers' limits",
  },
  rateLimit: {
    plain: "at a rate limit",
    named: (name) => `at ${name}'s rate limit`,
    others: "at other rate limits",
  },
  paused: { plain: "paused", named: (name) => `paused in ${name}`, others: "paused elsewhere" },
  ordered: {
    plain: "behind earlier Jobs",
    named: (name) => `behind earlier Jobs of ${name}`,
    others: "behind earlier Jobs of other groups",
  },
  noWorker: {
    plain: "with no worker",
    named: (name) => `with no worker for ${name}`,
    others: "with no worker for other handlers",
  },
  workersBusy: { plain: "with no free worker slot" },
  backoff: { plain: "in backoff" },
  delayed: { plain: "delayed" },
  snoozed: { plain: "waiting" },
  debounced: { plain: "debounced" },
  dependency: { plain: "blocked by unfinished Jobs" },
  ready: { plain: "ready to start" },
  unknown: { plain: "not examined" },
};

const AT_PROCESS_LIMIT: Phrases = {
  plain: "at their handler's limit per process",
  named: (name) => `at ${name}'s limit per process`,
  others: "at other handlers' limits per process",
};

export const WAIT_REASONS: readonly string[] = Object.keys(PHRASES);

/** Merges the reasons into a few causes, and puts them in words. */
export function backlogOf(waiting: readonly Waiting[]): Backlog {
  const byReason = Map.groupBy(waiting.filter(countOf), (one) => {
    if (one.hasFailedDependency) return "failed";
    if (one.isBehindRun) return "behindRun";
    return one.isAtProcessLimit ? "processLimit" : one.reason;
  });
  const causes = [...byReason.values()]
    .flatMap(causesOf)
    .sort((a, b) => b.count - a.count || (a.text < b.text ? -1 : 1));
  const queued = sumOf(causes, countOf);
  const suspended = causes.find(({ reason }) => reason === "snoozed");
  const summary = summaryOf(causes.filter((cause) => cause !== suspended));
  return {
    queued,
    waiting: suspended?.count ?? 0,
    causes,
    isEstimate: waiting.some(({ isEstimate }) => isEstimate),
    summary: suspended ? `${summary}; ${suspended.text}` : summary,
  };
}

function summaryOf(causes: readonly BacklogCause[]): string {
  if (causes.length === 0) return "Nothing queued";
  const texts = causes.slice(0, CAUSES_IN_SUMMARY).map(({ text }) => text);
  const rest = sumOf(causes.slice(CAUSES_IN_SUMMARY), countOf);
  if (rest > 0) texts.push(`${formatCount(rest)} for other reasons`);
  return `${formatCount(sumOf(causes, countOf))} queued: ${texts.join(", ")}`;
}

function causesOf(sameReason: readonly Waiting[]): readonly BacklogCause[] {
  const { reason, hasFailedDependency, isBehindRun, isAtProcessLimit } = sameReason[0] as Waiting;
  if (hasFailedDependency) return [causeOf(sameReason, "blocked by a failed Job")];
  if (isBehindRun) return [causeOf(sameReason, "behind an earlier run of their schedule")];
  const phrases = isAtProcessLimit ? AT_PROCESS_LIMIT : PHRASES[reason];
  if (phrases.named === undefined) return [causeOf(sameReason, phrases.plain)];
  const { plain, named, others } = phrases;
  const least = NAMED_SHARE * sumOf(sameReason, countOf);
  const causes: BacklogCause[] = [];
  const unnamed: Waiting[][] = [];
  const byName = Map.groupBy(sameReason, ({ work, groupKey, queue }) => groupKey || queue || work);
  for (const own of byName.values()) {
    if (byName.size > 2 && sumOf(own, countOf) < least) {
      unnamed.push(own);
      continue;
    }
    const { work, groupKey, queue } = own[0] as Waiting;
    const group = groupKey === NO_GROUP ? undefined : groupOfKey(groupKey);
    const whole = queue === undefined ? work : `queue ${queue}`;
    causes.push({
      ...causeOf(own, named(group ? `group ${inNamespace(group.namespace, group.name)}` : whole)),
      group,
    });
  }
  if (unnamed.length === 0) return causes;
  return [...causes, causeOf(unnamed.flat(), causes.length === 0 ? plain : others)];
}

function causeOf(waiting: readonly Waiting[], phrase: string): BacklogCause {
  const { reason, work } = waiting[0] as Waiting;
  const count = sumOf(waiting, countOf);
  // Rounding down keeps a part from exceeding the total.
  const unit = 10 ** Math.max(0, String(count).length - 3);
  const amount = waiting.some(({ isEstimate }) => isEstimate)
    ? `about ${formatCount(count - (count % unit))}`
    : formatCount(count);
  const handler = waiting.every((one) => one.work === work)
    ? { work }
    : { mainWork: mainHandlerOf(waiting) };
  return { reason, count, ...handler, text: `${amount} ${phrase}` };
}

function mainHandlerOf(waiting: readonly Waiting[]): string {
  const totals = Array.from(
    Map.groupBy(waiting, ({ work }) => work),
    ([work, own]) => ({ work, count: sumOf(own, countOf) }),
  );
  return totals.reduce((a, b) => (b.count > a.count ? b : a)).work;
}

const countOf = ({ count }: { readonly count: number }): number => count;
