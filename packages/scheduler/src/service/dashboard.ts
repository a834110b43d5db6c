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
  const apiOf = (adapt: (runtime: Runtime) => Runtime): ApiParts => {
    let adapted: Runtime | undefined;
    const ready = async (): Promise<Runtime> => {
      const runtime = await open();
      adapted ??= adapt(runtime);
      return adapted;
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
  // A GET route sees only redacted data. A POST route needs the real Job to retry or rerun it.
  const redactor = createRedactor(redact, store);
  const reader = apiOf((runtime) => ({
    ...runtime,
    redactor,
    store: redactedStore(store, redactor),
  }));
  const writer = apiOf((runtime) => ({ ...runtime, redactor }));
  return pageHandler(reader, authorize, writer);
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
