// What an Ofelia job runs, as a container of its own.
import type { JobTemplate } from "@mesh/declaration";
import { userOf, userWithIds, type Work } from "../model/draft.ts";
import type { ImportOptions } from "../model/entry.ts";
import { isSystemPath } from "../model/paths.ts";
import { placementOf, UNRESERVED } from "../model/templates.ts";
import { quoteWord } from "../shell/words.ts";
import { takeEngineNetwork, takeService, variablesOf } from "./compose-service.ts";
import { flagOf, jsonOr, textOf, wordsOf } from "./compose-values.ts";
import { type ContainerContext, takeVolumes } from "./compose-volumes.ts";
import { findService, isFork, type OfeliaJob, type Services } from "./setup.ts";

/** What a job's work is made from, besides its labels. */
export interface WorkContext extends ContainerContext, ImportOptions {
  readonly services: Services;
  /** The names of the services that run Ofelia. */
  readonly daemons: readonly string[];
  /** Returns a label, and marks it as carried over. */
  readonly take: (label: string) => string | undefined;
}

/** The job in a new container. `undefined` if not even its image is known. */
export function containerWork(job: OfeliaJob, context: WorkContext): Work | undefined {
  const { take, placement } = context;
  const base = baseOf(job, context);
  if (base === undefined) return undefined;
  if (startsContainer(job)) {
    const ignored = ["command", "environment", "user"].filter((label) => take(label));
    for (const label of ignored)
      context.draft.notes.push(`Ofelia ignored its ${label}, as it started a container`);
  }
  const own = (label: string) => (startsContainer(job) ? undefined : take(label));
  const [command, directory] = [wordsOf(own("command")), take("dir") ?? take("working-dir")];
  const environment = { ...base.template.environment, ...variablesOf(jsonOr(own("environment"))) };
  const template = {
    ...base.template,
    ...(command && { command }),
    environment,
    placement: placementOf(placement, "container", context.draft),
  };
  const preparation = directory ? [`cd ${quoteWord(directory)}`] : (base.preparation ?? []);
  const work = { ...base, template, preparation };
  return { ...work, user: accountOf(work, job, context) };
}

/** Ofelia starts an existing container as it was created. */
const startsContainer = ({ type, labels }: OfeliaJob): boolean =>
  type === "job-run" && !labels.has("image");

function baseOf(job: OfeliaJob, context: WorkContext): Work | undefined {
  const { type, labels, holder } = job;
  const { take, services, image } = context;
  if (type === "job-local") return localWork(context);
  if (type !== "job-exec" && labels.has("image")) return newContainer(context);
  const wanted = take("container") ?? holder;
  const [name, service] = findService(services, wanted) ?? [];
  // `docker exec` bypasses the entrypoint of the image.
  const start = type === "job-exec" ? { entrypoint: [] } : undefined;
  if (name === undefined || service === undefined) {
    context.needsDocker({
      message: `the variables, mounts and networks of the container ${wanted} are not known`,
      help: job.section ? "give its Compose file with --compose" : "add its service to the file",
      ...(image && { accept: "container" }),
    });
    return image ? { template: { image, ...start, resources: UNRESERVED } } : undefined;
  }
  const work = takeService(name, service, context);
  const own = start ?? commandLine(service.entrypoint, service.command);
  const built = service.image === undefined &&
    image && { image, imagePullPolicy: "IfNotPresent" as const };
  const user = start ? undefined : textOf(service.user);
  return {
    ...work,
    template: { ...work.template, ...built, ...own },
    user: user ? userOf(user) : undefined,
  };
}

/** A local job ran in Ofelia's container, whose socket and configuration were for Ofelia. */
function localWork(context: WorkContext): Work | undefined {
  const { services, daemons, draft, image } = context;
  const daemon = services.get(daemons[0] ?? "");
  const service = daemon && { ...daemon, ...(image && { image }) };
  const bare: Work | undefined = image ? { template: { image } } : undefined;
  const work = service ? takeService(daemons[0] ?? "", service, context) : bare;
  if (!work) {
    const message = "it ran where Ofelia did, and Ofelia's service is not known";
    const help = "give its Compose file with --compose, or an image with its programs";
    draft.leaveOut({ message, help, options: ["--image <image>"] });
    return undefined;
  }
  const mounts = (work.mounts ?? []).filter(
    ({ target }) => !isSystemPath(target) && !/\.ini$|^\/etc\/ofelia/.test(target),
  );
  return { ...work, template: { resources: UNRESERVED, ...work.template, entrypoint: [] }, mounts };
}

function newContainer(context: WorkContext): Work {
  const { take, draft } = context;
  const label = take("pull");
  const pull = label === "always" || (label !== "never" && flagOf(label));
  // `Always` is no substitute for the default: it fails for an image that exists only locally.
  if (pull === undefined)
    draft.notes.push(
      "only the tag latest is pulled for each run, unless imagePullPolicy is Always",
    );
  const { mounts, ...claims } = takeVolumes(jsonOr(take("volume")), false, context);
  return {
    template: {
      image: take("image") ?? "",
      ...(pull !== undefined && { imagePullPolicy: pull ? "Always" : "IfNotPresent" }),
      ...commandLine(take("entrypoint"), undefined),
      resources: UNRESERVED,
      ...claims,
    },
    mounts,
    networks: takeEngineNetwork(take("network"), context),
  };
}

function commandLine(entrypoint: unknown, args: unknown): Partial<JobTemplate> {
  const [words = [], command = []] = [wordsOf(entrypoint), wordsOf(args)];
  const isReplaced = entrypoint !== undefined && entrypoint !== null;
  return {
    ...(isReplaced && { entrypoint: words[0] === "" ? [] : words }),
    ...(command.length > 0 && { command }),
  };
}

/** The user matters to the host's files, and wherever the source names one. */
function accountOf(work: Work, job: OfeliaJob, context: WorkContext): Work["user"] {
  const { take, draft, runAs, services } = context;
  const label = job.type === "job-local" ? undefined : take("user");
  const isStarted = startsContainer(job);
  const named = (isStarted ? work.user : label && userOf(label)) || userWithIds(runAs);
  const lacksVolume = draft.faults.some(({ options = [] }) => options[0]?.startsWith("--volume"));
  const hasMounts = lacksVolume || (work.mounts ?? []).length > 0;
  const hasClaims = work.template.volumeClaims !== undefined;
  if (hasClaims || (named === undefined && !hasMounts)) {
    draft.notes.push("it runs as the node's unprivileged user for Jobs; --run-as names another");
    if (hasClaims && (hasMounts || named)) {
      const message = "it would run as an unprivileged user, the only one who can open a claim";
      draft.leaveOut({ message, help: "give a path for each --volume", accept: "user" });
    }
    return undefined;
  }
  if (named !== undefined) return named;
  if (!isStarted && (!isFork(services) || job.type === "job-local")) return userOf("root");
  draft.leaveOut({
    message: "it opens the host's files as a user whom the file does not name",
    help: "give the ids that id prints in its container",
    options: ["--run-as <uid:gid>"],
  });
  return undefined;
}
