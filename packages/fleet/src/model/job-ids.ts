import { factsOf, type JobKey, type StoredJob } from "@mesh/scheduler/control-plane";
import { isFormat1Id } from "../db/upgraded-database.ts";

/**
 * The id that users and nodes know. A Job is stored under its name until another Job takes it,
 * which keeps active names unique; a suffix tells them apart. A Job of release 938587e keeps its
 * UUID.
 */
export function jobIdOf(record: StoredJob): string {
  const { uid } = factsOf(record);
  return uid !== undefined && isFormat1Id(uid) ? uid : retiredIdOf(record);
}

/** The id under which a Job is stored once another has its name. A run never gives up its name. */
export function retiredIdOf(record: StoredJob): string {
  const { uid } = factsOf(record);
  const keepsId = uid === undefined || record.scheduleUid !== undefined || record.id.includes(".");
  return keepsId ? record.id : `${record.id}.${uid}`;
}

/** The task ids of release 938587e name no namespace. */
export const ANY_NAMESPACE = "";

/** The id of a task, by which its node reports it. */
export function taskIdOf(record: StoredJob, jobId: string, taskId: string): string {
  const id = jobId + taskId.slice(taskId.lastIndexOf("-"));
  return jobId === factsOf(record).uid ? id : `${record.namespace}.${id}`;
}

/** The Job that a task belongs to, and its index among the Job's tasks. */
export function parseTaskId(taskId: string): { readonly job: JobKey; readonly index: number } {
  const [, namespace = ANY_NAMESPACE, id = "", attempt = "1"] =
    /^(?:([^.]*)\.)?(.*)-(\d+)$/.exec(taskId) ?? [];
  return { job: { namespace, id }, index: Number(attempt) - 1 };
}
