import { mapOf } from "@mesh/input";
import { cached } from "../inspect/cache.ts";
import { DASHBOARD_FIELDS } from "../inspect/filter.ts";
import { readFailureGroups, readJobList, readTotals } from "../inspect/job-list.ts";
import type { Naming } from "../inspect/job-page.ts";
import type { Runtime } from "../runtime/context.ts";
import { check, whatever } from "../validation/input.ts";
import type { Query } from "./request.ts";
import { get, limitOf, type Route } from "./routes.ts";

const INDEXED = ["namespace", "work", "group", "since", "until"];

/** The routes of the Job list, which services and fleet servers both have. */
export const LIST_ROUTES: readonly Route[] = [
  listRoute(
    /^queue\/jobs$/,
    [...Object.keys(DASHBOARD_FIELDS), "limit"],
    (runtime, naming, query) => readJobList(runtime, naming, { ...query, ...limitOf(query) }),
  ),
  listRoute(/^queue\/totals$/, INDEXED, (runtime, _, query) => readTotals(runtime, query)),
  listRoute(/^queue\/failures$/, [...INDEXED, "search"], readFailureGroups),
];

function listRoute(
  path: RegExp,
  parameters: readonly string[],
  read: (runtime: Runtime, naming: Naming, query: Query) => Promise<unknown>,
): Route {
  return get(path, parameters, async ({ ready, naming }, _, query) => {
    check(query, mapOf({}, { ...DASHBOARD_FIELDS, limit: whatever }), "this filter is not valid");
    const runtime = await ready();
    return cached(runtime, `${path} ${JSON.stringify(query)}`, () => read(runtime, naming, query));
  });
}
