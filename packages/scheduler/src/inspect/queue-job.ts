import type { JobLink, JobStatus, QueueJobPage } from "@mesh/views";
import { unknownJob } from "../model/errors.ts";
import { factsOf } from "../model/job-state.ts";
import { type JobKey, keyText } from "../model/records.ts";
import { decodeOutcome } from "../model/values.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Store } from "../stores/store.ts";
import { PLAIN, pageOfJob } from "./job-page.ts";
import { jobReports } from "./views.ts";
import { explainJobWait } from "./why-job.ts";

/** A Job's details with what its handler has reported, and why it waits. */
export async function readQueueJob(runtime: Runtime, key: JobKey): Promise<QueueJobPage> {
  const { store } = runtime;
  const [record] = await store.loadJobs([key]);
  if (record === undefined) throw unknownJob(key);
  const { progress, logs = [], droppedLogs = 0, steps = [] } = await jobReports(store, record);
  const { value: result, error: resultError } = decodeOutcome(record.result);
  const wait = await explainJobWait(store, record);
  return {
    ...(await pageOfJob(runtime, PLAIN, record)),
    result,
    resultError,
    progress,
    logs: logs.map((line) => ({ ...line, at: line.at.toISOString() })),
    droppedLogs,
    steps: steps.map((step) => ({ ...step, at: step.at.toISOString() })),
    after: await linksTo(store, key.namespace, factsOf(record).after),
    wait: wait && {
      ...wait,
      until: wait.until?.toISOString(),
      blockedBy: await linksTo(store, key.namespace, wait.blockedBy),
    },
  };
}

/** Takes ids, or `namespace/id` for another namespace. An id may contain slashes, too. */
async function linksTo(
  store: Store,
  namespace: string,
  names: readonly string[] = [],
): Promise<readonly JobLink[]> {
  if (names.length === 0) return [];
  const keys = names.flatMap((id) => {
    const [other = "", ...rest] = id.split("/");
    return [
      { namespace, id },
      { namespace: other, id: rest.join("/") },
    ];
  });
  const jobs = new Map((await store.loadJobs(keys)).map((job) => [keyText(job), job]));
  return names.map((id) => {
    const job = jobs.get(keyText({ namespace, id })) ?? jobs.get(id);
    return job
      ? { namespace: job.namespace, id: job.id, status: job.status as JobStatus }
      : { namespace, id };
  });
}
