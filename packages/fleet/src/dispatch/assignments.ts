import { deadlineOf, type JobSpec } from "@mesh/jobs";
import { isPastStartDeadline } from "@mesh/jobs/internal";
import { HEARTBEAT_MS, type TaskAssignment } from "@mesh/protocol";
import { factsOf, type StoredJob, type WorkState } from "@mesh/scheduler/control-plane";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, taskIdOf } from "../model/job-ids.ts";
import { demandOf, nameOf, specOfRecord } from "../model/job-spec.ts";
import { originOf } from "../model/job-views.ts";
import { limitsOf } from "../model/quantities.ts";
import { earliestDeadline } from "../nodes/deadlines.ts";
import { successorsOf } from "../nodes/replacement.ts";
import { isRestored } from "../nodes/restored-jobs.ts";
import { useClaims } from "../resources/claims.ts";
import { readSecrets } from "../resources/secrets.ts";

/** Builds the assignments for these Jobs. A Job whose secret is missing fails to start. */
export async function assignmentsOf(
  fleet: Fleet,
  { name: node }: NodeRecord,
  jobs: readonly StoredJob[],
): Promise<readonly TaskAssignment[]> {
  const read = await fleet.scheduler.assignments.readStates(jobs);
  const wanted = read.map((one) => ({ ...one, spec: specOfRecord(one.record) }));
  const secretsOf = await readSecrets(
    fleet,
    wanted.flatMap(({ record: { namespace }, spec }) =>
      (spec.secrets ?? []).map(({ name }) => ({ namespace, name })),
    ),
  );
  const successors = await successorsOf(fleet, node, read);
  const assignments: TaskAssignment[] = [];
  for (const { record, state, spec } of wanted) {
    // A task that runs needs nothing more, and its agent would stop it if it were not listed.
    const mayHaveRun = isRestored({ record, state });
    const hasStarted = mayHaveRun || state.tasks.at(-1)?.startedAt !== undefined;
    const found = secretsOf(record.namespace, spec.secrets ?? []);
    if ("missing" in found && !hasStarted) {
      await failStart(fleet, record, state, `${found.missing}; set it with ${found.help}`);
      continue;
    }
    // A claim can be deleted after placement has read where it is.
    const claims = hasStarted ? [] : demandOf(record.work).claims;
    const isWanted = state.tasks.at(-1)?.desiredStatus === "running";
    const place = { namespace: record.namespace, node };
    const existing = isWanted ? await useClaims(fleet, place, claims) : [];
    if (existing === undefined) {
      await fleet.scheduler.assignments.release([record]);
      continue;
    }
    const { files: secrets, variables } = "missing" in found ? { files: [], variables: {} } : found;
    const now = fleet.scheduler.now();
    const isLate = isPastStartDeadline(state, now) || now >= (deadlineOf(state.job) ?? Infinity);
    const isDeadlineNear = earliestDeadline(state, now) < now + 2 * HEARTBEAT_MS;
    assignments.push({
      ...identityOf(record, state),
      disconnectToleranceSeconds: spec.disconnectToleranceSeconds,
      ...(successors.get(record) !== "otherNode" && { isIrreplaceable: true }),
      ...((isLate || mayHaveRun) && { isLate: true }),
      ...(isDeadlineNear && { isDeadlineNear }),
      work: containerOf(record, spec, { secrets, variables, existingClaims: existing }),
    });
  }
  return assignments;
}

async function failStart(
  { scheduler }: Fleet,
  record: StoredJob,
  state: WorkState,
  message: string,
): Promise<void> {
  const taskId = state.tasks.at(-1)?.id as string;
  const report = { status: "failed", reason: "neverStarted", message } as const;
  const event = { type: "taskReported", taskId, at: scheduler.now(), ...report } as const;
  await scheduler.jobs.transition([{ record, state, event }]);
}

/** Which attempt of which Job the task is, and whether it is to run. */
function identityOf(record: StoredJob, { job, tasks }: WorkState): Omit<TaskAssignment, "work"> {
  const jobId = jobIdOf(record);
  const task = tasks.at(-1) as (typeof tasks)[number];
  const { standsFor } = factsOf(record);
  return {
    taskId: taskIdOf(record, jobId, task.id),
    jobId,
    jobName: nameOf(record),
    namespace: record.namespace,
    attempt: job.taskIds.length,
    scheduledAt: originOf(record)?.occurrenceAt,
    standsFor: standsFor && { firstAt: standsFor.firstAt, count: standsFor.count },
    desiredStatus: task.desiredStatus,
  };
}

/** What the server adds to a Job's spec: the values of its secrets, and its claims with data. */
interface Resolved {
  readonly secrets: readonly { readonly name: string; readonly value: string }[];
  readonly variables: Readonly<Record<string, string>>;
  readonly existingClaims: readonly string[];
}

/** The container that the node starts. The response's JSON omits the undefined fields. */
function containerOf(
  record: StoredJob,
  spec: JobSpec,
  { secrets, variables, existingClaims }: Resolved,
): TaskAssignment["work"] {
  return {
    image: spec.image,
    imagePullPolicy: spec.imagePullPolicy,
    entrypoint: spec.entrypoint?.slice(),
    command: spec.command?.slice(),
    environment: spec.environment,
    ...demandOf(record.work).request,
    limits: limitsOf(spec.resources),
    secrets: secrets.length === 0 ? undefined : [...secrets],
    secretEnvironment: Object.keys(variables).length === 0 ? undefined : variables,
    volumeClaims: spec.volumeClaims?.slice(),
    existingClaims: existingClaims.length === 0 ? undefined : [...existingClaims],
    hostFolders: spec.hostFolders?.slice(),
    networks: spec.networks?.slice(),
    user: spec.user,
    waitForBackground: spec.waitForBackground || undefined,
  };
}
