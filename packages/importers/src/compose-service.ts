import type { JobTemplate } from "@mesh/declaration";
import { isPlainMap } from "@mesh/input";
import { takeNetworks } from "./compose-project.ts";
import { otherFields, pairsOf, type Service, textOf, valueAt } from "./compose-values.ts";
import { takeVolumes, type VolumeContext } from "./compose-volumes.ts";
import { LEAST_REQUESTS, type Taken } from "./entry.ts";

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
  "command",
  "entrypoint",
  "environment",
  "image",
  "network_mode",
  "networks",
  "secrets",
  "volumes",
  ...Object.values(AMOUNTS).flatMap(({ limit, request }) => [...limit, ...request]),
];

/** Fields that matter only to a long-running service. */
const IRRELEVANT = [
  "container_name",
  "deploy.restart_policy",
  "deploy.rollback_config",
  "deploy.update_config",
  "expose",
  "healthcheck",
  "labels",
  "restart",
  "stdin_open",
  "tty",
];

const PULL_POLICIES = new Map<unknown, JobTemplate["imagePullPolicy"]>([
  ["always", "Always"],
  ["never", "Never"],
  ["missing", "IfNotPresent"],
  ["if_not_present", "IfNotPresent"],
]);

/** The image, variables, mounts, networks and limits of a service; other fields are reported. */
export function takeService(name: string, service: Service, context: VolumeContext): Taken {
  const imagePullPolicy = PULL_POLICIES.get(service.pull_policy);
  const known = [...CARRIED, ...IRRELEVANT, ...(imagePullPolicy ? ["pull_policy"] : [])];
  const others = otherFields(service, known).join(", ");
  const own = {
    template: {
      image: String(service.image),
      ...(imagePullPolicy && { imagePullPolicy }),
      resources: resourcesOf(service),
    },
    notes: others ? [`these settings of the service ${name} are not supported: ${others}`] : [],
  };
  return combine([
    own,
    takeVariables(service.environment),
    takeSecrets(service.secrets),
    takeVolumes(service.volumes, context),
    takeNetworks(service, context.project),
  ]);
}

/** The parts as one. Later fields win, and variables are merged by name. */
export function combine(parts: readonly Taken[]): Taken {
  const template = Object.assign({}, ...parts.map((part) => part.template));
  const environment = Object.assign({}, ...parts.map((part) => part.template.environment));
  return {
    template: template.environment === undefined ? template : { ...template, environment },
    notes: parts.flatMap(({ notes }) => notes),
    mounts: parts.flatMap(({ mounts = [] }) => mounts),
    networks: [...new Set(parts.flatMap(({ networks = [] }) => networks))],
  };
}

/** The variables that have a value, and a note about the others. */
export function takeVariables(value: unknown): Taken {
  const pairs = [...pairsOf(value)];
  const set = pairs.filter((pair): pair is [string, string] => pair[1] !== undefined);
  const missing = pairs.flatMap(([name, text]) => (text === undefined ? [name] : [])).join(", ");
  return {
    template: set.length === 0 ? {} : { environment: Object.fromEntries(set) },
    notes: missing ? [`it took these variables from the shell: ${missing}`] : [],
  };
}

function takeSecrets(value: unknown): Taken {
  const notes = ["set its secrets first, with mesh secret set"];
  const secrets = [value ?? []].flat().map((secret) => {
    const name = String(isPlainMap(secret) ? secret.source : secret);
    const target = textOf(valueAt(secret, "target"))?.replace(/^\/run\/secrets\//, "") ?? name;
    const file = target.includes("/") ? name : target;
    if (file !== target) notes.push(`the secret ${name} is /run/secrets/${file}, not ${target}`);
    const others = otherFields(secret, ["source", "target"]).join(", ");
    if (others) notes.push(`these options of the secret ${name} are left out: ${others}`);
    return file === name ? { name } : { name, file };
  });
  return secrets.length === 0 ? { template: {}, notes: [] } : { template: { secrets }, notes };
}

/**
 * The requests and limits of a compose service. A Docker limit caps usage but reserves no capacity,
 * so a service without a reservation gets the smallest request, not one equal to its limit.
 */
export function resourcesOf(service: Service): NonNullable<JobTemplate["resources"]> {
  const { cpu, memory } = AMOUNTS;
  return {
    cpu: amountOf(service, cpu.request) ?? LEAST_REQUESTS.cpu,
    memory: amountOf(service, memory.request) ?? LEAST_REQUESTS.memory,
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
