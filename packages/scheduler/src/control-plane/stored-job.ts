import type { Instant } from "@mesh/input";
import type { Transition } from "@mesh/jobs";
import { newRecord, type WorkSpec, type WorkState } from "../model/job-state.ts";
import * as phase from "../model/phase.ts";
import type { JobRecord } from "../model/records.ts";
import { randomId } from "../runtime/ids.ts";
import { checkSize } from "../validation/input.ts";

/** A snapshot of a Job. It also carries private fields, so pass it back unchanged. */
export type StoredJob = Pick<
  JobRecord,
  | "namespace"
  | "id"
  | "version"
  | "work"
  | "status"
  | "spec"
  | "createdAt"
  | "worker"
  | "scheduleUid"
  | "run"
>;

/** Returns a Job to insert, with a random `uid`. Throws if its spec is too large. */
export function newStoredJob(
  created: Transition<WorkSpec> & { readonly state: WorkState },
): StoredJob {
  const record = newRecord(created, { uid: randomId(6) });
  checkSize(record.spec, record.id);
  return record;
}

/** Whether the Job waits or is on a worker. A cancelled Job is active until it has stopped. */
export function isActive(job: StoredJob): boolean {
  return phase.isActive(job);
}

/** Whether the Job could be assigned at this instant. */
export function isDue(job: StoredJob, now: Instant): boolean {
  return phase.isDue(job, now);
}
