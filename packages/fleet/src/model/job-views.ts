import { scheduleOfRun } from "@mesh/concurrency/internal";
import type { JobState, JobStatus } from "@mesh/jobs";
import type { JobView, RunOrigin } from "@mesh/protocol";
import { factsOf, readJob, type StoredJob, type WorkState } from "@mesh/scheduler/control-plane";
import { jobIdOf, taskIdOf } from "./job-ids.ts";
import { nameOf, specOfRecord } from "./job-spec.ts";

/** A Job as its users see it. An unreadable one has a `problem`. */
export function jobView(record: StoredJob): JobView {
  const origin = originOf(record);
  const common = origin === undefined ? {} : { origin };
  try {
    return { state: publicState(record, readJob(record)), ...common };
  } catch (error) {
    const { namespace, status, createdAt } = record;
    const state: JobState = {
      v: 1,
      job: {
        id: jobIdOf(record),
        namespace,
        status: status as JobStatus,
        spec: { name: nameOf(record), image: "", backoffLimit: 0, resources: {} },
        attempts: 0,
        ignoredFailures: 0,
        taskIds: [],
        createdAt,
        updatedAt: createdAt,
      },
      tasks: [],
    };
    return { state, ...common, problem: (error as Error).message };
  }
}

/** The state with the spec that the user wrote, and the ids that users know. */
function publicState(record: StoredJob, { v, job, tasks }: WorkState): JobState {
  const jobId = jobIdOf(record);
  const idOf = (taskId: string): string => taskIdOf(record, jobId, taskId);
  return {
    v,
    job: { ...job, id: jobId, spec: specOfRecord(record), taskIds: job.taskIds.map(idOf) },
    tasks: tasks.map((task) => ({ ...task, id: idOf(task.id), jobId })),
  };
}

export function originOf(record: StoredJob): RunOrigin | undefined {
  const { scheduleUid } = record;
  const { origin, scheduledAt: occurrenceAt } = factsOf(record);
  if (scheduleUid === undefined || origin === undefined) return undefined;
  const scheduleName = scheduleOfRun(nameOf(record), origin) ?? nameOf(record);
  const isNow = origin.startsWith("trigger:");
  const at = isNow || occurrenceAt === undefined ? {} : { occurrenceAt };
  return { scheduleUid, scheduleName, origin, ...at };
}

/** Something that happened to a Job, for the list of events. */
export function jobEvent(
  record: StoredJob,
  type: string,
  predicate: string,
  data: Readonly<Record<string, unknown>> = {},
) {
  const { namespace } = record;
  const name = nameOf(record);
  return {
    type,
    subject: { kind: "job", namespace, name },
    message: `Job ${namespace}/${name} ${predicate}`,
    data: { jobId: jobIdOf(record), ...data },
  } as const;
}
