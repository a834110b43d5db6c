import type { JobTemplate as ManifestTemplate } from "@mesh/declaration";
import { createJob, type JobSpec } from "@mesh/jobs";
import { limitOf, RESOURCE_KINDS, type ResourceKind } from "@mesh/jobs/internal";
import type { Capacity, PlacementConstraint } from "@mesh/placement";
import type { JobTemplate } from "@mesh/scheduler";
import { newStoredJob, type StoredJob, type WorkSpec } from "@mesh/scheduler/control-plane";
import { limitNeed, needsOf, withImpliedNeeds } from "./needs.ts";
import { requestOf } from "./quantities.ts";

/** What a task needs from its node. Tasks with equal demands are one kind of work. */
export interface Demand {
  readonly namespace: string;
  readonly request: Capacity;
  readonly placement: readonly PlacementConstraint[];
  /** Names of volume claims, in order. */
  readonly claims: readonly string[];
  /** The resources that have a limit. Kinds that 0.5.0 stored list none, and run on any engine. */
  readonly limited: readonly ResourceKind[];
  /** The host folders, networks, user and limits that the node must offer. */
  readonly needs: readonly string[];
}

/** The fields of a Job's spec that are for the node. */
const CONTAINER_FIELDS = [
  "image",
  "command",
  "environment",
  "resources",
  "secrets",
  "placement",
  "volumeClaims",
  "entrypoint",
  "imagePullPolicy",
  "disconnectToleranceSeconds",
  "hostFolders",
  "networks",
  "user",
  "waitForBackground",
] as const;

type ContainerWork = Pick<JobSpec, (typeof CONTAINER_FIELDS)[number]>;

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
  const policy: Partial<Record<keyof JobSpec, unknown>> = { ...spec };
  for (const field of CONTAINER_FIELDS) delete policy[field];
  const entries = CONTAINER_FIELDS.map((field) => [field, spec[field]]);
  const input = Object.fromEntries(entries) as ContainerWork;
  return { ...(policy as object), work: kindOf(namespace, input), input, countsLost: true };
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
  // The scheduler derives this field from the run's CronJob.
  const { startWithinSeconds: _, ...spec } = JSON.parse(record.spec);
  return specOf(nameOf(record), spec as WorkSpec);
}

/** A Job's id is its name, with an optional suffix after a dot. */
export const nameOf = ({ id }: Pick<StoredJob, "id">): string => id.replace(/\..*$/, "");

type EncodedDemand = readonly [
  namespace: string,
  cpuMillicores: number,
  memoryBytes: number,
  placement?: readonly (readonly [key: string, is: "=" | "!=", value: string])[],
  claims?: readonly string[],
  limited?: readonly ResourceKind[],
];

/** A need is encoded as a constraint on this label. Manifests cannot use it, as it has a colon. */
const NEED_KEY = "mesh:need";

/** Stored kinds can have constraints on the agent's version, which every admitted agent meets. */
const isAboutAgentVersion = (key: string, value: string): boolean =>
  key === "mesh:agent" || (key === NEED_KEY && value.endsWith("(upgrade the agent)"));

/** The longest kind that the scheduler's index accepts. */
const LONGEST_KIND = 500;

/**
 * Encodes the kind of work as a string. The scheduler looks up each kind separately, so tasks that
 * no node can take do not block others.
 */
function kindOf(namespace: string, work: ContainerWork): string {
  const { resources, placement = [], volumeClaims = [] } = work;
  const { cpuMillicores, memoryBytes } = requestOf(resources);
  const needs = needsOf(work).map((value) => ({ key: NEED_KEY, operator: "equals", value }));
  const constraints = [...placement, ...needs].map(
    ({ key, operator, value }) => [key, operator === "equals" ? "=" : "!=", value] as const,
  );
  const claims = [...new Set(volumeClaims.map(({ claim }) => claim))].sort();
  const limited = RESOURCE_KINDS.filter((kind) => limitOf(resources, kind) !== "none");
  const lists = [constraints, claims, limited];
  while (lists.at(-1)?.length === 0) lists.pop();
  const kind = JSON.stringify([namespace, cpuMillicores, memoryBytes, ...lists]);
  if (kind.length <= LONGEST_KIND) return kind;
  throw new RangeError(
    "placement, volumeClaims, hostFolders and networks are too long: use fewer or shorter names",
  );
}

const demands = new Map<string, Demand>();
const KNOWN_DEMANDS = 10_000;

/** Decodes a kind of work. */
export function demandOf(kind: string): Demand {
  const known = demands.get(kind);
  if (known !== undefined) return known;
  const [namespace, cpuMillicores, memoryBytes, stored = [], claims = [], limited = []] =
    JSON.parse(kind) as EncodedDemand;
  const placement = stored.filter(([key, , value]) => !isAboutAgentVersion(key, value));
  const needs = placement.flatMap(([key, , need]) => (key === NEED_KEY ? need : []));
  const demand: Demand = {
    namespace,
    request: { cpuMillicores, memoryBytes },
    limited,
    needs: [...withImpliedNeeds(needs), ...limited.map(limitNeed)],
    placement: placement
      .filter(([key]) => key !== NEED_KEY)
      .map(([key, is, value]) => ({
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

/** A kind of work as placement sees it. */
export const taskOf = ({
  work,
  request,
  placement,
  claims,
  needs,
  namespace,
}: Demand & { work: string }) => ({
  taskId: work,
  request,
  placement,
  needs,
  claims: claims.map((claim) => `${namespace}/${claim}`),
});
