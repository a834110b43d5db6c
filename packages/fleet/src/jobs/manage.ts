import { scheduleOfRun } from "@mesh/concurrency";
import { compareManifests, type JobManifest } from "@mesh/declaration";
import {
  decideApplication,
  isJobSpecError,
  isTerminalJob,
  isTerminalTask,
  type JobSpec,
  type JobState,
  type JobStatus,
} from "@mesh/jobs";
import type { ApplyAnswer, JobView, RunOrigin } from "@mesh/protocol";
import {
  factsOf,
  gather,
  type JobRecord,
  readJob,
  type Sending,
  sendEvents,
  type WorkState,
} from "@mesh/scheduler/engine";
import { type Admitted, requireNamespace } from "../admission/manifests.ts";
import { invalid, type Refusal, refusal } from "../errors/api-error.ts";
import { notFound } from "../errors/not-found.ts";
import type { Fleet } from "../fleet.ts";
import { missingSecrets } from "../resources/secrets.ts";
import { findJob, jobIdOf, retiredIdOf, stateOf, taskIdOf } from "./lookup.ts";
import { nameOf, newJob, specOfRecord } from "./spec.ts";

async function requireJob(fleet: Fleet, namespace: string, nameOrId: string): Promise<JobRecord> {
  await requireNamespace(fleet, namespace);
  const record = await findJob(fleet, namespace, nameOrId);
  if (record === undefined) throw await notFound(fleet, "Job", nameOrId, { namespace });
  return record;
}

function refuseUnreadable(record: JobRecord): void {
  if (stateOf(record) !== undefined) return;
  const text = `the stored state of Job ${nameOf(record)} cannot be read`;
  throw refusal(409, "job.unreadable", text, "delete it and create it again");
}

export async function readJobView(
  fleet: Fleet,
  namespace: string,
  nameOrId: string,
): Promise<JobView> {
  const record = await requireJob(fleet, namespace, nameOrId);
  refuseUnreadable(record);
  return jobView(record);
}

/** The Job once this attempt has ended, or has not been made; as it stands when time is up. */
export async function waitForAttempt(
  fleet: Fleet,
  namespace: string,
  nameOrId: string,
  options: { attempt: number; waitSeconds: number; signal: AbortSignal },
): Promise<JobView> {
  const { attempt, waitSeconds: seconds, signal } = options;
  const ended = await fleet.waits.until({
    news: "events",
    seconds,
    async read() {
      const view = await readJobView(fleet, namespace, nameOrId);
      const task = view.state.tasks[attempt - 1];
      return task === undefined || isTerminalTask(task.actualStatus) ? view : undefined;
    },
    signal,
  });
  return ended ?? readJobView(fleet, namespace, nameOrId);
}

/** A Job as its users see it. One that cannot be read says why. */
export function jobView(record: JobRecord): JobView {
  const origin = originOf(record);
  const common = origin === undefined ? {} : { origin };
  try {
    return { state: publicState(record, readJob(record)), ...common };
  } catch (error) {
    const { namespace, status, createdAt } = record;
    const state: JobState = {
      v: 1,
      job: {
        ...{ id: jobIdOf(record), namespace, status: status as JobStatus },
        spec: { name: nameOf(record), image: "", backoffLimit: 0, resources: {} },
        ...{ attempts: 0, ignoredFailures: 0, taskIds: [], createdAt, updatedAt: createdAt },
      },
      tasks: [],
    };
    return { state, ...common, problem: (error as Error).message };
  }
}

/** The state with the spec that the user wrote, and the ids that users know. */
function publicState(record: JobRecord, { v, job, tasks }: WorkState): JobState {
  const jobId = jobIdOf(record);
  const idOf = (taskId: string): string => taskIdOf(record, jobId, taskId);
  return {
    v,
    job: { ...job, id: jobId, spec: specOfRecord(record), taskIds: job.taskIds.map(idOf) },
    tasks: tasks.map((task) => ({ ...task, id: idOf(task.id), jobId })),
  };
}

export function originOf(record: JobRecord): RunOrigin | undefined {
  const { scheduleUid } = record;
  const { origin, scheduledAt: occurrenceAt } = factsOf(record);
  if (scheduleUid === undefined || origin === undefined) return undefined;
  const scheduleName = scheduleOfRun(nameOf(record), origin) ?? nameOf(record);
  const isNow = origin.startsWith("trigger:");
  const at = isNow || occurrenceAt === undefined ? {} : { occurrenceAt };
  return { scheduleUid, scheduleName, origin, ...at };
}

/** A new Job: refused where an active one has the name. */
export async function createJob(
  fleet: Fleet,
  namespace: string,
  { manifest }: Admitted<"Job">,
): Promise<JobView> {
  await requireNamespace(fleet, namespace);
  return jobView(await insertJob(fleet, namespace, specOfManifest(manifest)));
}

/** The Job as the manifest says: the same content changes nothing, active or ended. */
export async function applyJob(
  fleet: Fleet,
  namespace: string,
  { manifest, warnings: found }: Admitted<"Job">,
  options: { readonly replace: boolean; readonly dryRun: boolean },
): Promise<ApplyAnswer> {
  await requireNamespace(fleet, namespace);
  const spec = specOfManifest(manifest);
  const warnings = [...found, ...(await missingSecrets(fleet, namespace, spec.secrets))];
  const known = await findJob(fleet, namespace, spec.name);
  if (known !== undefined) refuseUnreadable(known);
  const before = known && ({ kind: "Job", ...specOfRecord(known) } as const);
  const isSame = before && compareManifests(before, manifest).changes.length === 0;
  const decided = decideApplication(
    known && { status: known.status as JobStatus, isSame: isSame === true },
    options,
  );
  switch (decided) {
    case "create":
      await insertJob(fleet, namespace, spec, options);
      return { outcome: "created", warnings };
    case "unchanged":
      return { outcome: "unchanged", warnings };
    case "replace":
      await insertJob(fleet, namespace, spec, options);
      if (!options.dryRun) await deleteJob(fleet, namespace, jobIdOf(known as JobRecord));
      return { outcome: "replaced", warnings, ...(before && { before }) };
    case "active": {
      const text = `Job ${spec.name} is still active with a different spec`;
      const help = "a Job is immutable: wait for it to finish, delete it, or use another name";
      throw refusal(409, "job.active", text, help);
    }
    case "ended": {
      const text = `Job ${spec.name} has finished with a different spec`;
      const help = "apply with the replace option, or use another name";
      throw refusal(409, "job.differs", text, help);
    }
  }
}

/** Inserts new Jobs, of which many may come at a time. */
export const inserter = ({ store }: Pick<Fleet, "store">) =>
  gather(async (jobs: readonly JobRecord[]) => {
    const added = new Set(
      (await store.insertJobs(jobs)).map(({ namespace, id }) => `${namespace}/${id}`),
    );
    // The same name may be among them twice: only the first is new.
    return jobs.map(({ namespace, id }) => added.delete(`${namespace}/${id}`));
  });

/** Stores a new Job under its name. An ended one that has the name keeps its id, and is kept. */
async function insertJob(
  fleet: Fleet,
  namespace: string,
  spec: JobSpec,
  { dryRun }: { readonly dryRun: boolean } = { dryRun: false },
): Promise<JobRecord> {
  const { store, feed } = fleet;
  const record = refusing(() => newJob(namespace, spec, store.now()));
  const findEnded = async (): Promise<JobRecord | undefined> => {
    const [known] = await store.loadJobs([record]);
    const isFree = known === undefined || isTerminalJob(known.status as JobStatus);
    if (!isFree || (known && retiredIdOf(known) === known.id))
      throw nameInUse(namespace, spec.name);
    return known;
  };
  if (dryRun) {
    await findEnded();
    return record;
  }
  while (!(await fleet.insert(record))) {
    const known = await findEnded();
    if (known && (await store.replaceJob(known, retiredIdOf(known), record))) break;
  }
  feed.tell(jobEvent(record, "job.created", `is created: ${spec.image}`));
  return record;
}

function nameInUse(namespace: string, name: string): Refusal {
  return refusal(
    409,
    "job.name-in-use",
    `an active Job of namespace ${namespace} has the name ${name}`,
    "wait for it to finish, delete it, or use another name",
  );
}

/** What the packages refuse is the caller's fault. */
function refusing<T>(create: () => T): T {
  try {
    return create();
  } catch (error) {
    if (isJobSpecError(error)) throw invalid(error.diagnostics);
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    throw refusal(400, "job.invalid", error.message);
  }
}

function specOfManifest({ kind: _, ...spec }: JobManifest): JobSpec {
  return spec;
}

export async function cancelJob(
  fleet: Fleet,
  namespace: string,
  nameOrId: string,
): Promise<JobView> {
  const record = await requireJob(fleet, namespace, nameOrId);
  refuseUnreadable(record);
  return jobView((await send(fleet, record, "cancelRequested")) ?? record);
}

/** Marks for removal; the record stays until nothing of it is live. */
export async function deleteJob(fleet: Fleet, namespace: string, nameOrId: string): Promise<void> {
  const record = await requireJob(fleet, namespace, nameOrId);
  if (stateOf(record) !== undefined) {
    await send(fleet, record, "deleteRequested");
    return;
  }
  await fleet.store.saveJobs([{ before: record, endsRun: true }]);
  const text = "is removed: its stored state could not be read";
  fleet.feed.tell(jobEvent(record, "job.removed", text));
}

async function send(
  { runtime, feed }: Fleet,
  record: JobRecord,
  type: "cancelRequested" | "deleteRequested",
): Promise<JobRecord | undefined> {
  const event = { type, at: runtime.store.now() } as const;
  const sending: Sending = { record, state: readJob(record), event };
  let isRecorded = false;
  const emit: typeof runtime.emit = (emitted) => {
    isRecorded = true;
    runtime.emit(emitted);
  };
  const [sent] = await sendEvents({ ...runtime, emit }, [sending]);
  // The scheduler reports only the end of a Job, which may be past or still to come.
  if (sent !== undefined && !sent.wasIgnored && !isRecorded) {
    feed.tell(
      type === "cancelRequested"
        ? jobEvent(record, "job.cancel-requested", "is being cancelled")
        : jobEvent(record, "job.delete-requested", "is being deleted"),
    );
  }
  return sent?.record;
}

/** Something that happened to a Job, for the list of events. */
export function jobEvent(
  record: JobRecord,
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
