import { isDeepStrictEqual } from "node:util";
import { flowCalls } from "../api/flow.ts";
import { manageCalls } from "../api/jobs.ts";
import { queueCalls } from "../api/queues.ts";
import { scheduleCalls } from "../api/schedules.ts";
import { type PageHandler, pageHandler } from "../http/handler.ts";
import { LIST_ROUTES, queueRoutes } from "../http/queue-routes.ts";
import type { ApiParts } from "../http/routes.ts";
import { PLAIN } from "../inspect/job-page.ts";
import { createRedactor } from "../inspect/redactor.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import type { Redactor, Runtime } from "../runtime/context.ts";
import type { InternalStore } from "../stores/store.ts";
import type { SchedulerOptions } from "./options.ts";
import { redactReader } from "./shared-settings.ts";

/** What the handler needs from its scheduler. */
interface Service {
  readonly open: () => Promise<Runtime>;
  readonly works: () => readonly string[];
  readonly cancel: ApiParts["calls"]["cancel"];
  readonly onCancelled: () => void;
}

/** The dashboard of `createScheduler`. */
export function serviceHandler(
  { open, works, cancel, onCancelled }: Service,
  store: InternalStore,
  {
    title = "Mesh",
    authorize,
    loginUrl,
    redact = [],
  }: Pick<SchedulerOptions, "title" | "authorize" | "loginUrl" | "redact">,
): PageHandler {
  const readFields = redactReader(store, redact);
  let current: RedactedRuntimes | undefined;
  const apiOf = (role: "reader" | "writer"): ApiParts => {
    const ready = async (): Promise<Runtime> => {
      const runtime = await open();
      const fields = await readFields();
      // New runtimes also drop the cached results that were masked with other fields.
      if (current === undefined || !isDeepStrictEqual(current.fields, fields)) {
        current = redactedRuntimes(runtime, fields);
      }
      return current[role];
    };
    const calls = { ...manageCalls(ready, onCancelled), ...flowCalls(ready), ...queueCalls(ready) };
    return {
      ready,
      calls: { ...scheduleCalls(ready, () => (works().length > 0 ? works() : undefined)), cancel },
      naming: PLAIN,
      loginUrl,
      about: { title, parts: [], hasQueue: true },
      more: [...LIST_ROUTES, ...queueRoutes(calls, onCancelled)],
    };
  };
  return pageHandler(apiOf("reader"), authorize, apiOf("writer"));
}

/** A request for a page of Jobs takes at most this many bounded reads, so that it ends. */
const MAX_PAGE_READS = 50;

/** A GET route sees only redacted data. A POST route needs the real Job to retry or rerun it. */
interface RedactedRuntimes {
  readonly fields: readonly string[];
  readonly reader: Runtime;
  readonly writer: Runtime;
}

function redactedRuntimes(runtime: Runtime, fields: readonly string[]): RedactedRuntimes {
  const redactor = createRedactor(fields, runtime.store);
  const writer = { ...runtime, redactor, maxPageReads: MAX_PAGE_READS };
  return { fields, writer, reader: { ...writer, store: redactedStore(runtime.store, redactor) } };
}

/** `manage.scan` is left out: its callers discard most Jobs, and redact only the rest. */
export function redactedStore(store: InternalStore, redactor: Redactor): InternalStore {
  const { jobData, mailbox } = store;
  const read: InternalStore["jobData"]["read"] = async (job, kind) => {
    const [stored] = await store.loadJobs([job]);
    return stored ? redactor.entries(stored, await jobData.read(stored, kind)) : [];
  };
  const redactAll = (shown: "errors" | "results") => async (records: readonly JobRecord[]) => {
    await redactor.prepare(records, shown);
    return records.map(redactor.job);
  };
  return {
    ...store,
    loadJobs: (keys) => store.loadJobs(keys).then(redactAll("results")),
    listJobs: (filter) => store.listJobs(filter).then(redactAll("errors")),
    async listRuns(filter) {
      const runs = await store.listRuns(filter);
      await redactor.prepare(
        runs.flatMap(({ job }) => job ?? []),
        "errors",
      );
      return runs.map((run) => ({ ...run, job: run.job && redactor.job(run.job) }));
    },
    listSchedules: async (filter) =>
      (await store.listSchedules(filter)).map((one) => ({
        ...one,
        template: redactor.template(one.template),
      })),
    mailbox: {
      ...mailbox,
      async loadJobs(...query) {
        const jobs = await mailbox.loadJobs(...query);
        await redactor.prepare(
          jobs.map(({ record }) => record),
          "results",
        );
        return jobs.map((job) => ({ ...job, record: redactor.job(job.record) }));
      },
    },
    jobData: {
      ...jobData,
      read,
      async progress(jobs) {
        const found = new Map<string, string>();
        for (const job of jobs) {
          const [entry] = await read(job, "progress");
          if (entry !== undefined) found.set(keyText(job), entry.value);
        }
        return found;
      },
    },
  };
}
