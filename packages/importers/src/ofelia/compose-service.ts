import type { JobTemplate } from "@mesh/declaration";
import { isPlainMap } from "@mesh/input";
import type { Work } from "../model/draft.ts";
import { UNRESERVED } from "../model/templates.ts";
import { quoteWord } from "../shell/words.ts";
import { definitionOf, engineName, UNKNOWN_PROJECT } from "./compose-project.ts";
import { otherFields, pairsOf, type Service, textOf, valueAt } from "./compose-values.ts";
import { type ContainerContext, takeVolumes } from "./compose-volumes.ts";

/** Where a service can give each amount, by precedence. */
const AMOUNTS = {
  cpu: {
    limit: ["deploy.resources.limits.cpus", "cpus"],
    request: ["deploy.resources.reservations.cpus"],
  },
  memory: {
    limit: ["deploy.resources.limits.memory", "mem_limit"],
    request: ["deploy.resources.reservations.memory", "mem_reservation"],
  },
} as const;

const CARRIED = [
  "build",
  "command",
  "entrypoint",
  "environment",
  "image",
  "network_mode",
  "networks",
  "pull_policy",
  "secrets",
  "tmpfs",
  "user",
  "volumes",
  "working_dir",
  ...Object.values(AMOUNTS).flatMap(({ limit, request }) => [...limit, ...request]),
];

/** Fields that matter only to a long-running service, or only restrict it. */
const IRRELEVANT = [
  "annotations",
  "attach",
  "container_name",
  "depends_on",
  "develop",
  "expose",
  "healthcheck",
  "init",
  "label_file",
  "labels",
  "logging",
  "ports",
  "profiles",
  "restart",
  "scale",
  "stdin_open",
  "tty",
  "cap_drop",
  "cpu_shares",
  "memswap_limit",
  "pids_limit",
  "read_only",
  "stop_grace_period",
  "deploy.labels",
  "deploy.mode",
  "deploy.replicas",
  "deploy.restart_policy",
  "deploy.rollback_config",
  "deploy.update_config",
  "deploy.resources.limits.pids",
];

const PULL_POLICIES = new Map<unknown, JobTemplate["imagePullPolicy"]>([
  ["always", "Always"],
  ["never", "Never"],
  ["missing", "IfNotPresent"],
  ["if_not_present", "IfNotPresent"],
]);

/** A container like that of a service, without its command and its user. */
export function takeService(name: string, service: Service, context: ContainerContext): Work {
  const { project, needsDocker } = context;
  const restrictions = [service.security_opt].flat().every((one) => /^no-new-p/.test(String(one)));
  const known = [...CARRIED, ...IRRELEVANT, ...(restrictions ? ["security_opt"] : [])];
  for (const field of otherFields(service, known))
    needsDocker({ message: `${field} of the service ${name} has no equivalent`, accept: field });
  const isBuilt = service.image === undefined;
  if (isBuilt && project.name === undefined) context.draft.leaveOut(UNKNOWN_PROJECT);
  if (isBuilt) context.draft.notes.push("its image is the one that Compose built on its machine");
  const imagePullPolicy = isBuilt ? "Never" : PULL_POLICIES.get(service.pull_policy);
  const temporary = [service.tmpfs ?? []].flat().map((one) => String(one).replace(/:.*/, ""));
  const listed = [service.volumes ?? [], temporary].flat();
  const { mounts, ...claims } = takeVolumes(listed, true, context);
  const secrets = takeSecrets(service.secrets, context);
  const workingDirectory = textOf(service.working_dir);
  return {
    template: {
      image: isBuilt ? `${project.name}-${name}` : String(service.image),
      ...(imagePullPolicy && { imagePullPolicy }),
      environment: variablesOf(service.environment),
      resources: resourcesOf(service),
      ...(secrets.length > 0 && { secrets }),
      ...claims,
    },
    mounts,
    networks: takeNetworks(service, context),
    preparation: workingDirectory ? [`cd ${quoteWord(workingDirectory)}`] : [],
  };
}

/** The variables of a list or a map. Docker does not set one that has no value. */
export function variablesOf(value: unknown): Record<string, string> {
  const pairs = [...pairsOf(value)];
  return Object.fromEntries(pairs.filter((one): one is [string, string] => one[1] !== undefined));
}

function takeSecrets(listed: unknown, { draft, needsDocker }: ContainerContext) {
  return [listed ?? []].flat().flatMap((secret) => {
    const name = String(isPlainMap(secret) ? secret.source : secret);
    const file = textOf(valueAt(secret, "target"))?.replace(/^\/run\/secrets\//, "") ?? name;
    for (const field of otherFields(secret, ["source", "target", "uid", "gid", "mode"]))
      needsDocker({ message: `${field} of the secret ${name} has no equivalent`, accept: field });
    if (file.includes("/")) {
      needsDocker({ message: `a secret cannot be mounted at ${file}`, accept: file });
      return [];
    }
    draft.steps.push(`set its secret: mesh secret set ${name} --from-file value=<file>`);
    return file === name ? { name } : { name, file };
  });
}

/** The networks on which a service reached other containers by name. */
function takeNetworks(service: Service, context: ContainerContext): readonly string[] {
  const mode = textOf(service.network_mode);
  if (mode !== undefined) return takeEngineNetwork(mode, context);
  const listed = isPlainMap(service.networks) ? Object.keys(service.networks) : service.networks;
  const keys = [listed ?? []].flat().map(String);
  return (keys.length === 0 ? ["default"] : keys).flatMap((key) => {
    // Its addresses and aliases belong to the running service.
    const own = ["aliases", "ipv4_address", "ipv6_address", "priority"];
    for (const field of otherFields(definitionOf(service, "networks", key), own))
      context.needsDocker({ message: `the network ${key} has the option ${field}`, accept: field });
    const name = engineName("networks", key, context.project);
    if (name === undefined) context.draft.leaveOut({ ...UNKNOWN_PROJECT, accept: "networks" });
    return name ?? [];
  });
}

/** A network by the engine's name for it. */
export function takeEngineNetwork(name: string | undefined, context: ContainerContext): string[] {
  if (!name || name === "bridge" || name === "default") return [];
  if (/^[a-z0-9][\w.-]*$/i.test(name) && !/^(?:host|none)$/.test(name)) return [name];
  context.needsDocker({ message: `a Job cannot have the network ${name}`, accept: "network" });
  return [];
}

/**
 * The requests and limits of a compose service. A Docker limit caps usage but reserves no capacity,
 * so a service without a reservation gets the smallest request, not one equal to its limit.
 */
function resourcesOf(service: Service): NonNullable<JobTemplate["resources"]> {
  const { cpu, memory } = AMOUNTS;
  return {
    cpu: amountOf(service, cpu.request) ?? UNRESERVED.cpu,
    memory: amountOf(service, memory.request) ?? UNRESERVED.memory,
    limits: {
      cpu: amountOf(service, cpu.limit) ?? "none",
      memory: amountOf(service, memory.limit) ?? "none",
    },
  };
}

/** Docker's units are binary however they are spelled, and 0 or -1 means no limit. */
function amountOf(service: Service, paths: readonly string[]): string | undefined {
  const text = paths.map((path) => textOf(valueAt(service, path))).find(Boolean);
  if (text === undefined || Number.parseFloat(text) <= 0) return undefined;
  return text.replace(/(?<=\d) ?(?:([kmgt])i?)?b?$/i, (_, unit: string | undefined) =>
    unit === undefined ? "" : `${unit.toUpperCase()}i`,
  );
}
