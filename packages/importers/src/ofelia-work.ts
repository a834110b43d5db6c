import { takeEngineNetwork } from "./compose-project.ts";
import { combine, resourcesOf, takeService, takeVariables } from "./compose-service.ts";
import { flagOf, jsonOr, type Service, wordsOf } from "./compose-values.ts";
import { takeVolumes, type VolumeContext } from "./compose-volumes.ts";
import type { Taken } from "./entry.ts";
import { plainName } from "./names.ts";
import type { OfeliaJob, Services } from "./ofelia-setup.ts";

/** Why a job cannot be imported. */
export interface Refusal {
  readonly message: string;
  readonly help: string;
}

/** What a job's container is made from, besides its labels. */
export interface WorkContext extends VolumeContext {
  readonly services: Services;
  /** The image of jobs that had none. */
  readonly image: string;
  readonly imageGiven: boolean;
}

/** Returns a label, and marks it as carried over. */
type TakeLabel = (label: string) => string | undefined;

const TYPES = ["job-exec", "job-run", "job-local", "job-service-run"];
/** Labels of the schedule, and those about Docker's handling of the container. */
const HANDLED = ["schedule", "no-overlap", "delete", "tty"];

/** What a job runs, in a container of its own. Every label that is not used is reported. */
export function workOf(job: OfeliaJob, context: WorkContext): Taken | Refusal {
  const used = new Set(HANDLED);
  const take: TakeLabel = (label) => {
    used.add(label);
    return job.labels.get(label);
  };
  const container = convert(job, context, take);
  const work = "message" in container ? container : withUser(container, job, take);
  const others = [...job.labels.keys()].filter((label) => !used.has(label)).join(", ");
  if ("message" in work || others === "") return work;
  const what = job.section === undefined ? "labels" : "settings";
  return { ...work, notes: [...work.notes, `these ${what} are not supported: ${others}`] };
}

/** A Job with a `user` cannot open volume claims, so there the label is reported instead. */
function withUser(work: Taken, { type, labels }: OfeliaJob, take: TakeLabel): Taken {
  const given = labels.get("user") ?? "";
  const isUsable = type !== "job-local" && !work.template.volumeClaims?.length;
  if (!isUsable || !/^[a-z0-9][\w.-]{0,24}(?::[\w.-]{1,25})?$/i.test(given)) return work;
  take("user");
  const user = plainName(/^\d/.test(given) ? `uid-${given}` : given);
  const [uid = "UID", gid = "GID"] = given
    .split(":")
    .map((id) => (id === "root" ? "0" : /^\d+$/.exec(id)?.[0]));
  const note =
    `it ran as ${given}, and waits for a node that offers this user, with the image's ids:\n` +
    `offers: {users: {${user}: {uid: ${uid}, gid: ${given === "root" ? 0 : gid}}}}`;
  return combine([work, { template: { user }, notes: [note] }]);
}

function convert(job: OfeliaJob, context: WorkContext, take: TakeLabel): Taken | Refusal {
  const { type, labels, holder } = job;
  if (!TYPES.includes(type)) {
    return { message: `${type} cannot be imported`, help: `use one of ${TYPES.join(", ")}` };
  }
  if (/exec|local/.test(type) && wordsOf(labels.get("command")) === undefined) {
    return { message: "there is no command", help: "add a command" };
  }
  if (type === "job-local") {
    const note = "it ran in the container of Ofelia, with its files and variables; here in";
    const template = { entrypoint: [], resources: resourcesOf({}) };
    return combine([{ template, notes: [`${note} ${context.image}`] }, processOf(take)]);
  }
  if (type !== "job-exec" && labels.has("image")) return newContainer(take, context);
  const wanted = take("container") ?? holder;
  const [name, service] = findService(context.services, wanted) ?? [];
  if (name === undefined || service === undefined) {
    if (job.section !== undefined) return withoutService(job, context, take);
    const message = `no service of this file has the container ${wanted}`;
    return { message, help: "add the service to the file, or use job-run with the label image" };
  }
  if (typeof service.image !== "string") {
    const message = `the service ${name} has no image: it is built from a folder`;
    return { message, help: "build and push it, and name it with image" };
  }
  const start = type === "job-exec" ? execIn(name) : startOf(service, job);
  return combine([takeService(name, service, context), start, processOf(take)]);
}

/** An INI file names only the container, so its image must come from elsewhere. */
function withoutService(job: OfeliaJob, context: WorkContext, take: TakeLabel): Taken | Refusal {
  const container = take("container");
  if (!container) return { message: "there is no container", help: "add a container or an image" };
  if (!context.imageGiven) {
    const help = "give the Compose file of its service with --compose, or its image with --image";
    return { message: `the image of the container ${container} is not known`, help };
  }
  const note =
    `it ran in the container ${container}; here in a new one of ${context.image},\n` +
    "without its variables, mounts and networks: --compose imports them";
  const own = { template: { resources: resourcesOf({}) }, notes: [note] };
  return combine([own, commandLine(job.type === "job-exec" ? [] : null, []), processOf(take)]);
}

function processOf(take: TakeLabel): Taken {
  return combine([
    commandLine(undefined, take("command")),
    takeVariables(jsonOr(take("environment"))),
  ]);
}

function newContainer(take: TakeLabel, context: WorkContext): Taken {
  const image = take("image") ?? "";
  const label = take("pull");
  const pull = label === "always" || (label !== "never" && flagOf(label));
  const imagePullPolicy = pull ? "Always" : "IfNotPresent";
  // `Always` is no substitute for the default: it fails for an image that exists only locally.
  const note = "Ofelia tried to pull the image for every run; here that is done only for :latest,";
  const pulling: Taken =
    pull === undefined
      ? { template: {}, notes: [`${note}\nunless you set imagePullPolicy: Always`] }
      : { template: { imagePullPolicy }, notes: [] };
  return combine([
    { template: { image, resources: resourcesOf({}) }, notes: [] },
    pulling,
    commandLine(take("entrypoint"), undefined),
    processOf(take),
    takeVolumes(jsonOr(take("volume")), context),
    takeEngineNetwork(take("network"), "the network"),
  ]);
}

/** `docker exec` bypasses the entrypoint of the image. */
function execIn(service: string): Taken {
  const note =
    `it ran inside the running container of ${service}; here in a new one of its image,\n` +
    `which shares nothing with that one: let it reach ${service} over the network`;
  return { template: { entrypoint: [] }, notes: [note] };
}

/** Ofelia starts an existing container with the command that it was created with. */
function startOf(service: Service, { labels }: OfeliaJob): Taken {
  const notes = ["command", "environment"]
    .filter((label) => labels.has(label))
    .map((label) => `the label ${label} applies here; Ofelia started the container without it`);
  return { ...commandLine(service.entrypoint, service.command), notes };
}

function commandLine(entrypoint: unknown, args: unknown): Taken {
  const command = wordsOf(args) ?? [];
  const isReplaced = entrypoint !== undefined && entrypoint !== null;
  const words = wordsOf(entrypoint) ?? [];
  const template = {
    ...(isReplaced ? { entrypoint: words[0] === "" ? [] : words } : {}),
    ...(command.length === 0 ? {} : { command }),
  };
  return { template, notes: [] };
}

/** The service of a container: by its name, or by the longest match of `project-service-1`. */
function findService(services: Services, container: string): [string, Service] | undefined {
  const all = [...services].sort(([a], [b]) => b.length - a.length);
  const [, stem = ""] = /^(.*)[-_]\d+$/.exec(container) ?? [];
  return (
    all.find(([, service]) => service.container_name === container) ??
    all.find(([name]) => name === container) ??
    all.find(([name]) => stem.endsWith(`-${name}`) || stem.endsWith(`_${name}`))
  );
}
