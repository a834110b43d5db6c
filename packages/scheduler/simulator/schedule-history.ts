import type { CronJobInput, RunView, ScheduleView } from "../src/index.ts";
import { isCallError } from "../src/index.ts";
import type { Call, Journal } from "./journal.ts";
import { START } from "./scenario.ts";

// What the callers of a scenario have asked of one schedule, and when.

/** The clocks of the journal and of the database may differ by this much. */
export const SKEW_MS = 100;

/** A time in which a schedule is as one call has left it. Times are instants. */
export interface Period {
  readonly call: Call;
  /** The call took effect between these two. */
  readonly earliestAt: number;
  readonly certainAt: number;
  readonly spec: CronJobInput;
  readonly isSuspended: boolean;
  /** `suspend` has suspended it, which a spec that omits `suspended` does not undo. */
  readonly isSuspendedByCall: boolean;
  /** A `sync` has removed it, and another may restore it. */
  readonly isRemoved: boolean;
  readonly owner: string | undefined;
}

export interface History {
  readonly view: ScheduleView;
  readonly label: string;
  /** Its ledger, and when that was read. */
  readonly runs: readonly RunView[];
  readonly observedAt: number;
  readonly periods: readonly Period[];
}

type Options = { namespace?: string; key?: string; owner?: string } | undefined;

/**
 * The schedules that exist after the last step. One is left out if the order or the effect of its
 * edits is unknown, and all are after a step of the clock.
 */
export function historiesOf({ schedules, calls, faults }: Journal): readonly History[] {
  if (faults.some(({ kind }) => kind === "stepClock")) return [];
  return schedules.flatMap(({ view, runs, at }) => {
    const periods = periodsOf(view, calls);
    const label = [view.namespace, view.name, view.key].filter(Boolean).join("/");
    return periods.length === 0 ? [] : [{ view, label, runs, observedAt: START + at, periods }];
  });
}

/** The periods that may have been in force at an instant. */
export const periodsAt = ({ periods }: History, at: number): readonly Period[] =>
  periods.filter((one, i) => one.earliestAt <= at && at <= (periods[i + 1]?.certainAt ?? at));

export const isSameSchedule = (a: Pick<CronJobInput, "name" | "key">, b: typeof a): boolean =>
  a.name === b.name && a.key === b.key;

export const namespaceOf = ({ args }: Call): string => (args[1] as Options)?.namespace ?? "default";

function periodsOf(view: ScheduleView, calls: readonly Call[]): readonly Period[] {
  let periods: Period[] = [];
  let previous: Call | undefined;
  for (const call of calls.filter((one) => isEditOf(view, one))) {
    if (isCallError(call.error) || call.transaction === "rollback") continue;
    if (call.error !== undefined || call.hasCrashed || call.from < (previous?.to ?? 0)) return [];
    previous = call;
    const last = periods.at(-1);
    const change = changeOf(view, call, last);
    const times = {
      earliestAt: START + call.from - SKEW_MS,
      certainAt: START + call.to + SKEW_MS,
    };
    // `remove` ends a schedule, and `apply` does not restore what `sync` has removed.
    if (change === "new" || call.method === "remove") periods = [];
    const next = change === "new" ? changeOf(view, call, undefined) : change;
    if (typeof next === "object") periods.push({ ...next, ...times, call });
  }
  return periods;
}

function isEditOf(view: ScheduleView, call: Call): boolean {
  const { method, args } = call;
  if (!/^(apply|sync|suspend|resume|remove)$/.test(method)) return false;
  if (namespaceOf(call) !== view.namespace) return false;
  if (method === "apply") return isSameSchedule(args[0] as CronJobInput, view);
  const named = { name: args[0] as string, key: (args[1] as Options)?.key };
  return method === "sync" || isSameSchedule(named, view);
}

type State = Omit<Period, "call" | "earliestAt" | "certainAt">;

function changeOf(view: ScheduleView, call: Call, last?: State): State | "new" | undefined {
  const [first, options] = call.args as [unknown, Options];
  const declare = (spec: CronJobInput, owner: string | undefined): State => ({
    spec,
    isSuspended: spec.suspended ?? last?.isSuspendedByCall ?? false,
    isSuspendedByCall: spec.suspended !== false && (last?.isSuspendedByCall ?? false),
    isRemoved: false,
    owner,
  });
  switch (call.method) {
    case "apply":
      return last?.isRemoved ? "new" : declare(first as CronJobInput, last?.owner);
    case "sync": {
      const spec = (first as CronJobInput[]).find((one) => isSameSchedule(one, view));
      if (spec !== undefined) return declare(spec, options?.owner);
      return last && last.owner === options?.owner ? { ...last, isRemoved: true } : undefined;
    }
    case "remove":
      return undefined;
    default: {
      const isSuspended = call.method === "suspend";
      return last && { ...last, isSuspended, isSuspendedByCall: isSuspended };
    }
  }
}
