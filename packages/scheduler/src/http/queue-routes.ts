import type { FlowCalls } from "../flow/client.ts";
import type { BulkFilter } from "../manage/bulk.ts";
import type { ManageCalls } from "../manage/client.ts";
import { FILTER_FIELDS } from "../manage/filter.ts";
import type { JobHandlers } from "../worker/handler.ts";
import type { Query } from "./request.ts";
import { flagOf, get, limitOf, post, type Route } from "./routes.ts";

const NAMESPACE = ["namespace"];
const SCOPE = ["namespace", "group"];

/** The routes that only the library's handler serves. `jobs/NAME` would hide a Job with that id. */
export function queueRoutes(calls: ManageCalls & FlowCalls<JobHandlers>): readonly Route[] {
  return [
    get(/^job-list$/, Object.keys(FILTER_FIELDS.jobs), (_, __, query) =>
      calls.jobs({ ...query, ...limitOf(query) }),
    ),
    get(/^counts$/, NAMESPACE, (_, __, query) => calls.counts(query)),
    get(/^workers$/, [], () => calls.workers()),
    get(/^jobs\/([^/]+)\/why$/, NAMESPACE, async (_, id, query) => ({
      why: (await calls.whyJob(id, query)) ?? null,
    })),
    post(/^jobs\/([^/]+)\/retry$/, NAMESPACE, async (_, id, query) => ({
      retried: await calls.retry(id, query),
    })),
    post(/^retry-many$/, Object.keys(FILTER_FIELDS.retryMany), (_, __, query) =>
      calls.retryMany(bulkFilterOf(query)),
    ),
    post(/^cancel-many$/, Object.keys(FILTER_FIELDS.cancelMany), (_, __, query) =>
      calls.cancelMany(bulkFilterOf(query)),
    ),
    post(/^work\/([^/]+)\/pause$/, [...SCOPE, "until", "reason"], async (_, name, query) => {
      await calls.pauseWork(name, query);
      return {};
    }),
    post(/^work\/([^/]+)\/resume$/, SCOPE, async (_, name, query) => {
      await calls.resumeWork(name, query);
      return {};
    }),
  ];
}

const bulkFilterOf = (query: Query): BulkFilter => ({ ...query, dryRun: flagOf(query, "dryRun") });
