import type { ScheduleCalls } from "../client.ts";
import { typeError } from "../errors.ts";
import type { Runtime } from "../jobs/maintenance.ts";
import { runView, scheduleView } from "../queries/why.ts";
import type { RunFilter } from "../stores/filters.ts";
import type { ScheduleKey } from "../stores/store.ts";
import { checkCallOptions } from "../validation/call-options.ts";
import { checkLimit, checkOnly, namespaceOf } from "../validation/input.ts";
import { checkOrder, optionalInstantOf } from "../validation/instants.ts";

/** The calls that list schedules and their runs. */
export function listCalls(
  ready: () => Promise<Runtime>,
): Pick<ScheduleCalls, "schedules" | "runs"> {
  return {
    async schedules(options = {}) {
      checkCallOptions("schedules", options);
      const { namespace, after, limit = 100 } = options;
      checkLimit(limit);
      const { store } = await ready();
      const from = after === undefined ? undefined : keyAfter(after, namespace);
      return (await store.listSchedules({ namespace, after: from, limit })).map(scheduleView);
    },
    async runs(options = {}) {
      checkCallOptions("runs", options);
      const { schedule, since, until, limit = 100, ...filter } = options;
      checkLimit(limit);
      checkOnly(filter.only);
      const { store } = await ready();
      const span = {
        since: optionalInstantOf(since, "since", store.now()),
        until: optionalInstantOf(until, "until", store.now()),
      };
      checkOrder(span, "since", "until");
      const query: RunFilter = { ...filter, ...span, limit };
      if (schedule === undefined) {
        // A namespace that never had a schedule has no runs, and no index that would say so.
        const { namespace } = filter;
        const one = { namespace, limit: 1 };
        const isEmpty =
          namespace !== undefined &&
          (await store.listSchedules(one)).length === 0 &&
          (await store.listSchedules({ ...one, isRemoved: true })).length === 0;
        return isEmpty ? [] : (await store.listRuns(query)).map(runView);
      }
      const key = { namespace: namespaceOf(filter), name: schedule };
      const [found] = await store.listSchedules({ ...key, limit: 1 });
      if (found === undefined) return [];
      return (await store.listRuns({ ...query, scheduleUid: found.uid })).map(runView);
    },
  };
}

function keyAfter(after: string, namespace?: string): ScheduleKey {
  const [first = "", name] = after.split("/", 2);
  if (namespace !== undefined && name !== undefined && first !== namespace) {
    throw typeError(
      "invalidArgument",
      `after must name a schedule in ${namespace}, found ${after}`,
    );
  }
  if (namespace !== undefined) return { namespace, name: name ?? first };
  if (name !== undefined) return { namespace: first, name };
  throw typeError("invalidArgument", "after must be namespace/name where no namespace is given");
}
