import { deadlineOf, type JobSpec } from "@mesh/jobs";
import { isPastStartDeadline } from "@mesh/jobs/internal";
import { HEARTBEAT_MS, type TaskAssignment } from "@mesh/protocol";
import { factsOf, type StoredJob, type WorkState } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import { limitsOf, SERVER_TIME_SINCE, unsupportedFields } from "../model/agent-features.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, taskIdOf } from "../model/job-ids.ts";
import { demandOf, nameOf, specOfRecord } from "../model/job-spec.ts";
import { originOf } from "../model/job-views.ts";
import { earliestDeadline } from "../nodes/deadlines.ts";
import { useClaims } from "../resources/claims.ts";
import { readSecrets } from "../resources/secrets.ts";

/** Builds the assignments for these Jobs. A Job whose secret is missing fails to start. */
export async function assignmentsOf(
  fleet: Fleet,
  { name: node, protocol, engine }: NodeRecord,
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
  const assignments: TaskAssignment[] = [];
  for (const { record, state, spec } of wanted) {
    // A task that runs needs nothing more, and its agent would stop it if it were not listed.
    const hasStarted = state.tasks.at(-1)?.startedAt !== undefined;
    // Placement avoids older agents, but an agent can be downgraded while it has a task.
    const unsupported = unsupportedFields(spec, protocol, readStored(engine, { kind: "" }).kind);
    if (unsupported.length > 0 && !hasStarted) {
      const message = `the node's agent does not support ${unsupported.join(", ")}; upgrade it`;
      await failStart(fleet, record, state, message);
      continue;
    }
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
    const assignment = assignmentOf(record, state, { spec, secrets });
    const second = protocol >= 2 ? withVersion2(assignment, record, spec) : assignment;
    const third = protocol >= 3 ? withVersion3(second, spec, existing) : second;
    const now = fleet.scheduler.now();
    const isLate = isPastStartDeadline(state, now) || now >= (deadlineOf(state.job) ?? Infinity);
    const fourth = protocol >= 4 ? withVersion4(third, spec, isLate) : third;
    const fifth = protocol >= 5 ? withVersion5(fourth, spec, variables) : fourth;
    const isDeadlineNear =
      protocol >= SERVER_TIME_SINCE && earliestDeadline(state, now) < now + 2 * HEARTBEAT_MS;
    assignments.push(isDeadlineNear ? { ...fifth, isDeadlineNear } : fifth);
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

function assignmentOf(
  record: StoredJob,
  { job, tasks }: WorkState,
  given: {
    readonly spec: JobSpec;
    readonly secrets: readonly { readonly name: string; readonly value: string }[];
  },
): TaskAssignment {
  const { image, command, environment, volumeClaims } = given.spec;
  const scheduledAt = originOf(record)?.occurrenceAt;
  const jobId = jobIdOf(record);
  const task = tasks.at(-1) as (typeof tasks)[number];
  const work = {
    image,
    ...(command === undefined ? {} : { command: [...command] }),
    ...(environment === undefined ? {} : { environment: { ...environment } }),
    ...demandOf(record.work).request,
    ...(given.secrets.length === 0 ? {} : { secrets: given.secrets.map((one) => ({ ...one })) }),
    ...(volumeClaims === undefined
      ? {}
      : { volumeClaims: volumeClaims.map((one) => ({ ...one })) }),
  };
  return {
    taskId: taskIdOf(record, jobId, task.id),
    jobId,
    jobName: nameOf(record),
    namespace: record.namespace,
    attempt: job.taskIds.length,
    ...(scheduledAt === undefined ? {} : { scheduledAt }),
    desiredStatus: task.desiredStatus,
    work,
  };
}

/** Adds the fields of protocol version 2, which older agents would refuse. */
function withVersion2(
  assignment: TaskAssignment,
  record: StoredJob,
  spec: JobSpec,
): TaskAssignment {
  const { standsFor } = factsOf(record);
  return {
    ...assignment,
    standsFor: standsFor && { firstAt: standsFor.firstAt, count: standsFor.count },
    disconnectToleranceSeconds: spec.disconnectToleranceSeconds,
    work: {
      ...assignment.work,
      imagePullPolicy: spec.imagePullPolicy,
      entrypoint: spec.entrypoint?.slice(),
      limits: limitsOf(spec.resources),
    },
  };
}

function withVersion3(
  assignment: TaskAssignment,
  spec: JobSpec,
  claimsWithData: readonly string[],
): TaskAssignment {
  const [hostFolders, networks] = [spec.hostFolders?.slice(), spec.networks?.slice()];
  const existingClaims = claimsWithData.length === 0 ? undefined : [...claimsWithData];
  return { ...assignment, work: { ...assignment.work, hostFolders, networks, existingClaims } };
}

function withVersion4(
  assignment: TaskAssignment,
  { user }: JobSpec,
  isLate: boolean,
): TaskAssignment {
  return {
    ...assignment,
    ...(isLate && { isLate }),
    work: { ...assignment.work, ...(user && { user }) },
  };
}

function withVersion5(
  assignment: TaskAssignment,
  { waitForBackground }: JobSpec,
  secretEnvironment: Readonly<Record<string, string>>,
): TaskAssignment {
  const work = { ...assignment.work, ...(waitForBackground && { waitForBackground }) };
  if (Object.keys(secretEnvironment).length === 0) return { ...assignment, work };
  return { ...assignment, work: { ...work, secretEnvironment } };
}
