import { chmodSync, chownSync, existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type HostBound,
  parseQuantity,
  safeParseImageReference,
  safeParseManifest,
} from "@mesh/declaration";
import { DEFAULT_REQUESTS, type ResourceKind, runEnvironment } from "@mesh/jobs/internal";
import type { TaskAssignment } from "@mesh/protocol";
import { type Accounts, namespaceAccount, type Ownership } from "../containers/accounts.ts";
import { type ContainerSpec, type Mount, SECRETS_VARIABLE } from "../engine/engine.ts";
import { EngineError } from "../engine/errors.ts";
import type { Owner } from "../engine/labels.ts";
import type { ContainerSpecs } from "../modules/container-spec.ts";
import { orAborted } from "../runtime/clock.ts";
import type { HostSettings } from "../runtime/settings.ts";
import type { FolderCheck } from "./offered-folders.ts";
import { grantOffers } from "./offers.ts";
import { isSecretName, SECRETS_TARGET, type Secrets } from "./secrets.ts";

export interface TaskSpecContext {
  readonly specs: ContainerSpecs;
  readonly accounts: Accounts;
  readonly secrets: Secrets;
  readonly checkFolder: FolderCheck;
  readonly settings: HostSettings;
}

const NAME = /^[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?$/;
const DEFAULT_REQUEST = {
  cpu: parseQuantity(DEFAULT_REQUESTS.cpu, "cpu").millicores,
  memory: parseQuantity(DEFAULT_REQUESTS.memory, "memory").bytes,
};

/**
 * Returns the container spec of a task. The assignment comes from the server, so the bound applies
 * as to a declaration: a violation is a failed start with its reason. The signal ends the wait for
 * its host folders.
 */
export async function taskSpec(
  context: TaskSpecContext,
  assignment: TaskAssignment,
  signal: AbortSignal,
): Promise<ContainerSpec> {
  const { specs, accounts, settings } = context;
  const { taskId, jobId, jobName, namespace, attempt, scheduledAt, standsFor, work } = assignment;
  checkWork(assignment, settings.bound);
  const cpuMillicores = allowedLimit("cpu", work, settings);
  const memoryBytes = allowedLimit("memory", work, settings);
  const granted = await orAborted(grantOffers(settings.offers, work, context.checkFolder), signal);
  const account = accounts(namespaceAccount(namespace));
  const user = { ...account, ...granted.user };
  const owner: Owner = { kind: "task", taskId };
  const facts = { name: jobName, attempt, runId: jobId, scheduledAt, standsFor, taskId, namespace };
  const secrets = secretMounts(context, assignment, user);
  return specs.forWork(owner, {
    image: canonicalImage(work.image),
    imagePullPolicy: work.imagePullPolicy,
    entrypoint: work.entrypoint,
    waitForBackground: work.waitForBackground,
    ...(work.command === undefined ? {} : { command: work.command }),
    environment: {
      ...work.environment,
      ...runEnvironment(facts),
      ...(secrets.length === 0 ? {} : { [SECRETS_VARIABLE]: SECRETS_TARGET }),
    },
    ...(work.secretEnvironment && { secretEnvironment: work.secretEnvironment }),
    ...user,
    mounts: [...claimMounts(settings, assignment, account), ...granted.mounts, ...secrets],
    ...(granted.networks.length === 0 ? {} : { networks: granted.networks }),
    cpuMillicores,
    memoryBytes,
  });
}

/**
 * The limit for the engine. A maximum in the host's file caps a task without a limit, and refuses
 * a higher limit or request.
 */
function allowedLimit(
  kind: ResourceKind,
  work: TaskAssignment["work"],
  { bound, defaults }: HostSettings,
): number | "none" {
  const field = kind === "cpu" ? "cpuMillicores" : "memoryBytes";
  const [request, limit] = [work[field], (work.limits ?? work)[field]];
  const [maximum, cap] = [bound.maximum[kind], defaults[field]];
  const allowed = `this host allows ${maximum} ${kind === "cpu" ? "millicores" : "bytes"} at most`;
  // An engine reads zero as no limit at all.
  if (request < 1) refuse("a task must request memory and cpu");
  if (limit === 0) refuse(`the ${kind} limit cannot be 0`);
  const isUnset = limit === "none" && request === DEFAULT_REQUEST[kind];
  if (request > maximum && !isUnset) refuse(allowed);
  if (limit === "none") return cap;
  // The maximum is then the machine's size, and Docker refuses more cpus than there are.
  if (cap === "none") return Math.min(limit, maximum);
  if (limit <= maximum) return Math.min(limit, cap);
  return refuse(
    `resources.limits.${kind} is ${limit}, but ${allowed}; ` +
      `set a limit within that, or remove bound.maximum.${kind} from the host's file`,
  );
}

function checkWork({ namespace, jobName, work }: TaskAssignment, bound: HostBound): void {
  const { registries } = bound;
  const { image, entrypoint, command, environment, volumeClaims = [], secrets = [] } = work;
  if (!NAME.test(namespace)) refuse(`the namespace ${JSON.stringify(namespace)} is invalid`);
  // The same rules as where the Job was written: names, targets, what no process can be given.
  const { hostFolders, networks } = work;
  const variables = Object.keys(work.secretEnvironment ?? {}).map((env) => ({ name: "any", env }));
  const mounts = {
    volumeClaims,
    hostFolders,
    secrets: [...(secrets.length > 0 ? [{ name: "any" }] : []), ...variables],
  };
  const fields = { entrypoint, command, environment, networks, ...mounts };
  const validated = safeParseManifest({ kind: "Job", name: jobName, image, ...present(fields) });
  // Names that no manifest may have are those that schedules give to their runs.
  const violation = (validated.ok ? [] : validated.diagnostics).find(
    ({ severity, code }) => severity === "error" && code !== "name.reserved",
  );
  if (violation !== undefined) refuse(violation.message);
  const registry = registryOf(canonicalImage(image));
  if (registries !== undefined && !registries.includes(registry)) {
    refuse(`this host does not allow images from ${registry}`);
  }
  for (const { name } of secrets) {
    if (!isSecretName(name)) refuse(`the secret ${JSON.stringify(name)} is not a valid file name`);
  }
  for (const { target } of volumeClaims) {
    if (target === SECRETS_TARGET || target.startsWith(`${SECRETS_TARGET}/`)) {
      refuse(`cannot mount a volume at ${target}: reserved for secrets`);
    }
  }
}

function present(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function refuse(why: string): never {
  throw new EngineError("neverStarted", why);
}

function canonicalImage(image: string): string {
  const parsed = safeParseImageReference(image);
  return parsed.ok ? parsed.value.canonical : image;
}

function registryOf(canonical: string): string {
  return canonical.slice(0, canonical.indexOf("/"));
}

/** A claim is a folder of this host, made on first use, for its namespace's account alone. */
function claimMounts(
  { volumesFolder }: HostSettings,
  { namespace, work }: TaskAssignment,
  owner: Ownership,
): readonly Mount[] {
  return (work.volumeClaims ?? []).map(({ claim, target, readOnly = false }) => {
    const source = join(volumesFolder, namespace, claim);
    if (work.existingClaims?.includes(claim) && !existsSync(source)) {
      refuse(
        `the data of claim ${claim} is missing from ${source}; ` +
          `restore that folder, or start empty: mesh delete claim ${claim} -n ${namespace}`,
      );
    }
    mkdirSync(dirname(source), { recursive: true, mode: 0o711 });
    mkdirSync(source, { recursive: true, mode: 0o700 });
    // Check the owner even if the folder existed: an agent may have been killed after creating it.
    const isRoot = process.getuid?.() === 0;
    if (isRoot && statSync(source).uid !== owner.uid) {
      chmodSync(source, 0o700);
      chownSync(source, owner.uid, owner.gid);
    }
    return { source, target, readOnly, isManaged: true };
  });
}

function secretMounts(
  { secrets }: TaskSpecContext,
  { taskId, work }: TaskAssignment,
  owner: Ownership,
): readonly Mount[] {
  if (work.secrets === undefined || work.secrets.length === 0) return [];
  const source = secrets.put(taskId, work.secrets, owner);
  return [{ source, target: SECRETS_TARGET, readOnly: true, isManaged: true }];
}
