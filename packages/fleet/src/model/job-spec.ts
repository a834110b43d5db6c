import type { JobTemplate as ManifestTemplate } from "@mesh/declaration";
import { createJob, type JobSpec } from "@mesh/jobs";
import type { Capacity, PlacementConstraint } from "@mesh/placement";
import type { JobTemplate } from "@mesh/scheduler";
import { newStoredJob, type StoredJob, type WorkSpec } from "@mesh/scheduler/control-plane";
import { CURRENT_AGENT, fieldsNeedingCurrentAgent, requestOf } from "./agent-features.ts";

/** What a task asks of its node. Tasks that ask for the same are one kind of work. */
export interface Demand {
  readonly namespace: string;
  readonly request: Capacity;
  readonly placement: readonly PlacementConstraint[];
  /** Names of volume claims, in order. */
  readonly claims: readonly string[];
}

/** What of a Job's spec is for the node, and not for the scheduler. */
type ContainerWork = Pick<
  JobSpec,
  | "image"
  | "imagePullPolicy"
  | "entrypoint"
  | "disconnectToleranceSeconds"
  | "command"
  | "environment"
  | "resources"
  | "secrets"
  | "placement"
  | "volumeClaims"
>;

/** What each run of a schedule does, as the scheduler keeps it. */
export function workOf(namespace: string, template: ManifestTemplate): JobTemplate {
  const { name: _, ...spec } = withDefaults({ ...template, name: "run" });
  return splitSpec(namespace, spec);
}

/** A new Job's record, which has its name as its id. */
export function newJob(namespace: string, spec: JobSpec, now: number): StoredJob {
  const created = createJob(spec, { jobId: spec.name, namespace, now });
  const { state } = created;
  const own: WorkSpec = { ...splitSpec(namespace, state.job.spec), name: spec.name };
  const job = { ...state.job, spec: own };
  return newStoredJob({ ...created, state: { ...state, job } });
}

/** A complete spec in two parts: how the work is tried, and as its input what a node needs. */
function splitSpec(namespace: string, spec: Omit<JobSpec, "name">): JobTemplate {
  const {
    image,
    command,
    environment,
    resources,
    secrets,
    placement,
    volumeClaims,
    entrypoint,
    imagePullPolicy,
    disconnectToleranceSeconds,
    ...policy
  } = spec;
  const input = {
    image,
    command,
    environment,
    resources,
    secrets,
    placement,
    volumeClaims,
    entrypoint,
    imagePullPolicy,
    disconnectToleranceSeconds,
  };
  return { ...policy, work: kindOf(namespace, input), input, countsLost: true };
}

/** The spec with what it leaves out, as the Job will have it. */
export function withDefaults(spec: JobSpec): JobSpec {
  return createJob(spec, { jobId: "x", namespace: "x", now: 0 }).state.job.spec;
}

/** The spec that a user wrote, from a Job's record or from a schedule's template. */
export function specOf(name: string, { work: _, countsLost: __, input, ...policy }: JobTemplate) {
  return { ...policy, ...(input as ContainerWork), name } as JobSpec;
}

export function specOfRecord(record: StoredJob): JobSpec {
  return specOf(nameOf(record), JSON.parse(record.spec) as WorkSpec);
}

/** A Job keeps its name as its id; after the name it may have something that tells it apart. */
export const nameOf = ({ id }: Pick<StoredJob, "id">): string => id.replace(/\..*$/, "");

type Written = readonly [
  namespace: string,
  cpuMillicores: number,
  memoryBytes: number,
  placement?: readonly (readonly [key: string, is: "=" | "!=", value: string])[],
  claims?: readonly string[],
];

/** The scheduler has an index of all kinds, which takes no longer texts. */
const LONGEST_KIND = 500;

/**
 * The kind of work as a text: the scheduler looks up each kind by itself, so that tasks which no
 * node can take hold up no others.
 */
function kindOf(namespace: string, work: ContainerWork): string {
  const { resources, placement = [], volumeClaims = [] } = work;
  const { cpuMillicores, memoryBytes } = requestOf(resources);
  const agent = fieldsNeedingCurrentAgent(work).length > 0 ? [CURRENT_AGENT] : [];
  const constraints = [...placement, ...agent].map(
    ({ key, operator, value }) => [key, operator === "equals" ? "=" : "!=", value] as const,
  );
  const claims = [...new Set(volumeClaims.map(({ claim }) => claim))].sort();
  const written: Written = [
    namespace,
    cpuMillicores,
    memoryBytes,
    ...(constraints.length + claims.length > 0 ? [constraints] : []),
    ...(claims.length > 0 ? [claims] : []),
  ] as unknown as Written;
  const kind = JSON.stringify(written);
  if (kind.length <= LONGEST_KIND) return kind;
  throw new RangeError(
    "placement and volumeClaims are too long: use fewer of them, or shorter names",
  );
}

const demands = new Map<string, Demand>();
const KNOWN_DEMANDS = 10_000;

/** What the tasks of a kind ask for. */
export function demandOf(kind: string): Demand {
  const known = demands.get(kind);
  if (known !== undefined) return known;
  const [namespace, cpuMillicores, memoryBytes, placement = [], claims = []] = JSON.parse(
    kind,
  ) as Written;
  const demand: Demand = {
    namespace,
    request: { cpuMillicores, memoryBytes },
    placement: placement.map(([key, is, value]) => ({
      key,
      operator: is === "=" ? "equals" : "not_equals",
      value,
    })),
    claims,
  };
  if (demands.size >= KNOWN_DEMANDS) demands.clear();
  demands.set(kind, demand);
  return demand;
}
