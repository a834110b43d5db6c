import type { JobTemplate as ManifestTemplate } from "@mesh/declaration";
import { createJob, type JobSpec } from "@mesh/jobs";
import type { Capacity, PlacementConstraint } from "@mesh/placement";
import type { JobTemplate } from "@mesh/scheduler";
import { newStoredJob, type StoredJob, type WorkSpec } from "@mesh/scheduler/control-plane";
import { CURRENT_AGENT, fieldsNeedingCurrentAgent, requestOf } from "./agent-features.ts";

/** What a task needs from its node. Tasks with equal demands are one kind of work. */
export interface Demand {
  readonly namespace: string;
  readonly request: Capacity;
  readonly placement: readonly PlacementConstraint[];
  /** Names of volume claims, in order. */
  readonly claims: readonly string[];
}

/** The part of a Job's spec that is for the node. */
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

/** Splits a complete spec into the scheduler's policy and the node's input. */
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

/** The spec with its defaults filled in. */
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

/** A Job's id is its name, with an optional suffix after a dot. */
export const nameOf = ({ id }: Pick<StoredJob, "id">): string => id.replace(/\..*$/, "");

type EncodedDemand = readonly [
  namespace: string,
  cpuMillicores: number,
  memoryBytes: number,
  placement?: readonly (readonly [key: string, is: "=" | "!=", value: string])[],
  claims?: readonly string[],
];

/** The longest kind that the scheduler's index accepts. */
const LONGEST_KIND = 500;

/**
 * Encodes the kind of work as a string. The scheduler looks up each kind separately, so tasks that
 * no node can take do not block others.
 */
function kindOf(namespace: string, work: ContainerWork): string {
  const { resources, placement = [], volumeClaims = [] } = work;
  const { cpuMillicores, memoryBytes } = requestOf(resources);
  const agent = fieldsNeedingCurrentAgent(work).length > 0 ? [CURRENT_AGENT] : [];
  const constraints = [...placement, ...agent].map(
    ({ key, operator, value }) => [key, operator === "equals" ? "=" : "!=", value] as const,
  );
  const claims = [...new Set(volumeClaims.map(({ claim }) => claim))].sort();
  const encoded: EncodedDemand = [
    namespace,
    cpuMillicores,
    memoryBytes,
    ...(constraints.length + claims.length > 0 ? [constraints] : []),
    ...(claims.length > 0 ? [claims] : []),
  ] as unknown as EncodedDemand;
  const kind = JSON.stringify(encoded);
  if (kind.length <= LONGEST_KIND) return kind;
  throw new RangeError(
    "placement and volumeClaims are too long: use fewer of them, or shorter names",
  );
}

const demands = new Map<string, Demand>();
const KNOWN_DEMANDS = 10_000;

/** Decodes a kind of work. */
export function demandOf(kind: string): Demand {
  const known = demands.get(kind);
  if (known !== undefined) return known;
  const [namespace, cpuMillicores, memoryBytes, placement = [], claims = []] = JSON.parse(
    kind,
  ) as EncodedDemand;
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
