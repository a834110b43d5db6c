import { compareManifests, type JobManifest } from "@mesh/declaration";
import {
  isJobSpecError,
  isTerminalJob,
  isTerminalTask,
  type JobSpec,
  type JobStatus,
} from "@mesh/jobs";
import { awaitsAttempt, DEFAULT_REQUESTS, decideApplication } from "@mesh/jobs/internal";
import type { ApplyAnswer, JobView } from "@mesh/protocol";
import {
  factsOf,
  type JobTransition,
  readJob,
  type StoredJob,
} from "@mesh/scheduler/control-plane";
import type { Admitted } from "../admission/manifests.ts";
import { notFound } from "../admission/not-found.ts";
import { invalid, type Refusal, refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, retiredIdOf } from "../model/job-ids.ts";
import { demandOf, nameOf, newJob, specOfRecord } from "../model/job-spec.ts";
import { jobEvent, jobView } from "../model/job-views.ts";
import { findJob, stateOf } from "../resources/job-lookup.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { saveOwned } from "../resources/owned.ts";
import { missingSecrets } from "../resources/secrets.ts";

async function requireJob(fleet: Fleet, namespace: string, nameOrId: string): Promise<StoredJob> {
  await requireNamespace(fleet, namespace);
  const record = await findJob(fleet, namespace, nameOrId);
  if (record === undefined) throw await notFound(fleet, "Job", nameOrId, { namespace });
  return record;
}

function refuseUnreadable(record: StoredJob): void {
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

/**
 * Returns the Job once this attempt has ended or if it does not exist, or else after the timeout.
 */
export async function waitForAttempt(
  fleet: Fleet,
  namespace: string,
  nameOrId: string,
  options: { attempt: number; waitSeconds: number; signal: AbortSignal },
): Promise<JobView> {
  const { attempt, waitSeconds: seconds, signal } = options;
  const ended = await fleet.waits.until({
    topic: "events",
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

/** Creates a Job, and throws if an active one has the name. */
export async function createJob(
  fleet: Fleet,
  namespace: string,
  { manifest }: Admitted<"Job">,
): Promise<JobView> {
  await requireNamespace(fleet, namespace);
  return jobView(await insertJob(fleet, namespace, specOfManifest(manifest)));
}

/**
 * Creates or replaces a Job. Identical content changes nothing, whether it is active or finished.
 * The Job is kept until it is deleted or its TTL ends, because a later apply would run it again.
 */
export async function applyJob(
  fleet: Fleet,
  namespace: string,
  { manifest, warnings: found }: Admitted<"Job">,
  {
    replace,
    dryRun,
    owner,
  }: { readonly replace: boolean; readonly dryRun: boolean; readonly owner?: string | undefined },
): Promise<ApplyAnswer> {
  await requireNamespace(fleet, namespace);
  const spec = specOfManifest(manifest);
  const warnings = [...found, ...(await missingSecrets(fleet, namespace, spec.secrets))];
  const known = await findJob(fleet, namespace, spec.name);
  if (known !== undefined) refuseUnreadable(known);
  const before = known && ({ kind: "Job", ...specOfRecord(known) } as const);
  const isSame = known && hasDefinition(known, manifest);
  const isWaiting = known !== undefined && awaitsAttempt(readJob(known));
  const decided = decideApplication(
    known && { status: known.status as JobStatus, isSame: isSame === true, isWaiting },
    { replace, hasOwner: owner !== undefined },
  );
  const keep = async (record: StoredJob): Promise<void> => {
    if (dryRun) return;
    await keepApplied(fleet, record);
    if (owner === undefined) return;
    await saveOwned(fleet, { owner, namespace, kind: "Job", name: spec.name, id: jobIdOf(record) });
  };
  const insert = async (): Promise<void> =>
    keep(await insertJob(fleet, namespace, spec, { dryRun }));
  switch (decided) {
    case "create":
      await insert();
      return { outcome: "created", warnings };
    case "unchanged":
      await keep(known as StoredJob);
      return { outcome: "unchanged", warnings };
    case "replace": {
      const deleteKnown = () => deleteJob(fleet, namespace, jobIdOf(known as StoredJob));
      // A waiting Job holds its name, so it goes first, once its successor has proved valid.
      if (isWaiting) {
        refusing(() => newJob(namespace, spec, fleet.scheduler.now()));
        if (!dryRun) await deleteKnown().then(insert);
      } else {
        await insert();
        if (!dryRun) await deleteKnown();
      }
      return { outcome: "replaced", warnings, ...(before && { before }) };
    }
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

/**
 * Whether the manifest describes this Job. One that 0.5.0 created has its default requests as
 * limits. A Job is immutable, so counting that as a change would refuse its file or run it again.
 */
function hasDefinition(record: StoredJob, manifest: JobManifest): boolean {
  const stored = { kind: "Job", ...specOfRecord(record) } as const;
  const matches = (one: JobManifest): boolean => compareManifests(stored, one).changes.length === 0;
  if (matches(manifest)) return true;
  const resources = { ...DEFAULT_REQUESTS, ...manifest.resources };
  return demandOf(record.work).limited.length === 0 && matches({ ...manifest, resources });
}

/** Exempts the Job from retention, in place of any earlier Job of its name. */
async function keepApplied({ scheduler: { jobs } }: Fleet, record: StoredJob): Promise<void> {
  // The Job's record stops the next `mesh apply` from running it again. A separate table of applied
  // names could disagree with the Jobs.
  if (factsOf(record).isKept) return;
  const earlier = await jobs.loadRenamed({ namespace: record.namespace, id: nameOf(record) });
  await jobs.setKept(record, true);
  for (const job of earlier) if (factsOf(job).isKept) await jobs.setKept(job, false);
}

/** Stores a new Job under its name. An ended one that has the name keeps its id, and is kept. */
async function insertJob(
  fleet: Fleet,
  namespace: string,
  spec: JobSpec,
  { dryRun }: { readonly dryRun: boolean } = { dryRun: false },
): Promise<StoredJob> {
  const { scheduler, feed } = fleet;
  const record = refusing(() => newJob(namespace, spec, scheduler.now()));
  const findEnded = async (): Promise<StoredJob | undefined> => {
    const [known] = await scheduler.jobs.load([record]);
    const isFree = known === undefined || isTerminalJob(known.status as JobStatus);
    if (!isFree || (known && retiredIdOf(known) === known.id))
      throw nameInUse(namespace, spec.name);
    return known;
  };
  if (dryRun) {
    await findEnded();
    return record;
  }
  while (!(await scheduler.jobs.insert(record))) {
    const known = await findEnded();
    if (known && (await scheduler.jobs.replace(known, retiredIdOf(known), record))) break;
  }
  feed.emit(jobEvent(record, "job.created", `is created: ${spec.image}`));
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

/** Maps a validation error to a 400 response. */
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
  await fleet.scheduler.jobs.purge(record);
  const text = "is removed: its stored state could not be read";
  fleet.feed.emit(jobEvent(record, "job.removed", text));
}

async function send(
  { scheduler, feed }: Fleet,
  record: StoredJob,
  type: "cancelRequested" | "deleteRequested",
): Promise<StoredJob | undefined> {
  const event = { type, at: scheduler.now() } as const;
  const transition: JobTransition = { record, state: readJob(record), event };
  let isRecorded = false;
  const { jobs } = scheduler.mapEvents((emitted) => {
    isRecorded = true;
    return emitted;
  });
  const [sent] = await jobs.transition([transition]);
  // The scheduler reports only the end of a Job, which may be past or still to come.
  if (sent !== undefined && !sent.wasIgnored && !isRecorded) {
    feed.emit(
      type === "cancelRequested"
        ? jobEvent(record, "job.cancel-requested", "is being cancelled")
        : jobEvent(record, "job.delete-requested", "is being deleted"),
    );
  }
  return sent?.record;
}
