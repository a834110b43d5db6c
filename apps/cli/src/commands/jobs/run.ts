import type { JobManifest } from "@mesh/declaration";
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import { nameOfJob, orNoExitCode, runToEnd } from "../../follow/job.ts";
import { type SignalChoice, signalOption } from "../../follow/signals.ts";
import { parseCount, parseSeconds } from "../../input/instants.ts";
import { onOption, parseConstraint, several } from "../../input/options.ts";
import { plainName } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface RunOptions {
  readonly file?: string;
  readonly name?: string;
  readonly env?: readonly string[];
  readonly cpus?: string;
  readonly memory?: string;
  readonly cpuLimit?: string;
  readonly memoryLimit?: string;
  readonly entrypoint?: string;
  readonly pull?: string;
  readonly disconnectTolerance?: string;
  readonly backoffLimit?: string;
  readonly activeDeadlineSeconds?: string;
  readonly attemptDeadlineSeconds?: string;
  readonly secret?: readonly string[];
  readonly volume?: readonly string[];
  readonly folder?: readonly string[];
  readonly network?: readonly string[];
  readonly user?: string;
  readonly on?: readonly string[];
  readonly detach: boolean;
  readonly onSignal: SignalChoice;
}

/** `mesh run`: a Job as one runs a command, with its output and its exit code. */
export function addRunCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("run")
    .description("Run a Job, stream its output and exit with its exit code")
    .usage("IMAGE [options] -- COMMAND...\n       mesh run -f FILE [options]")
    .argument("[image]", "the container image")
    .argument("[command...]", "after --: overrides the image's command")
    .option("-f, --file <file>", "a manifest of one Job; options change it; - reads standard input")
    .option("--name <name>", "the Job's name (default: derived from the image)")
    .option(
      "-e, --env <name[=value]>",
      "environment variable; inherited if no value is given",
      several,
    )
    .option("--cpus <amount>", "CPU request, for example 1.5 or 500m")
    .option("-m, --memory <amount>", "memory, for example 256Mi")
    .option("--cpu-limit <amount>", "the cpu limit, or none; equals --cpus if not given")
    .option("--memory-limit <amount>", "the memory limit, or none; equals --memory if not given")
    .option("--entrypoint <program>", "replaces the image's entrypoint; '' removes it")
    .option("--pull <policy>", "when to pull the image: Always, IfNotPresent or Never")
    .option("--disconnect-tolerance <time>", "how long an outage lasts before a retry may start")
    .option("--retries, --backoff-limit <n>", "number of retries after a failure")
    .option(
      "--deadline, --active-deadline-seconds <time>",
      "timeout for the whole Job, such as 90s or 2h",
    )
    .option("--attempt-deadline, --attempt-deadline-seconds <time>", "timeout for each attempt")
    .option("--secret <name[/key]>", "a secret, mounted at $MESH_SECRETS/NAME", several)
    .option("-v, --volume <claim:path[:ro]>", "a volume claim and where it is mounted", several)
    .option("--folder <name:path[:ro]>", "a folder that a host offers, and its mount", several)
    .option("--network <name>", "a container network that a host offers", several)
    .option("--user <name>", "a user that a host offers")
    .option(...onOption)
    .option("-d, --detach", "print the Job's name and leave it running", false)
    .addOption(signalOption())
    .showHelpAfterError("help: options for the Job's command come after --")
    .addHelpText(
      "after",
      `
Exit code: the Job's, or 125 if it has none (cancelled, timed out, never started).
With -o json, the output goes to standard error, and the finished Job to standard output.
${examples(
  "mesh run busybox:1.36 -- echo hello",
  "mesh run busybox:1.36 --env DAY=monday --retries 2 -- sh -c 'echo $DAY' && echo done",
  "mesh run -f job.yaml --name hello-again",
  "mesh logs -f $(mesh run --detach busybox:1.36 -- sleep 5)",
)}`,
    )
    .action(async (image: string | undefined, rest: string[], options: RunOptions, command) => {
      const context = contextOf(command, surroundings);
      const words = image === undefined ? [] : [image, ...rest];
      const manifest = await manifestOf(words, options, { surroundings, command });
      const create = () => context.client.createJob(context.namespace, manifest);
      const { detach, onSignal } = options;
      if (!detach)
        return runToEnd(context, create, { onSignal, announce: (job) => `${job} created` });
      const made = nameOfJob(await orNoExitCode(create()));
      show(context, made, () => [made.name]);
    });
}

async function manifestOf(
  words: readonly string[],
  options: RunOptions,
  { surroundings, command }: { readonly surroundings: Surroundings; readonly command: Command },
): Promise<JobManifest> {
  const { own, before } = splitWords(words, command);
  const [image, ...others] = before;
  if (others.length > 0) {
    const line = [image, "--", ...others].join(" ");
    throw badInput("usage.run", "the Job's command comes after --", `mesh run ${line}`);
  }
  if ((image === undefined) === (options.file === undefined)) {
    const message =
      image === undefined ? "no image or manifest specified" : "either an image or -f, not both";
    throw badInput("usage.run", message, "mesh run IMAGE -- COMMAND, or mesh run -f FILE");
  }
  const base: JobManifest =
    options.file === undefined
      ? { kind: "Job", name: nameFrom(image ?? "", surroundings.newId()), image: image ?? "" }
      : await jobOfFile(options.file, surroundings);
  return {
    ...base,
    ...changesOf(base, options, surroundings),
    ...(own.length === 0 ? {} : { command: own }),
  };
}

/** The words after `--` and those before it, which the parser does not distinguish. */
function splitWords(words: readonly string[], command: Command) {
  const { rawArgs = [] } =
    (command.parent as { readonly rawArgs?: readonly string[] } | null) ?? {};
  const dashes = rawArgs.indexOf("--");
  const count = dashes < 0 ? 0 : rawArgs.length - dashes - 1;
  return { before: words.slice(0, words.length - count), own: words.slice(words.length - count) };
}

/** `docker.io/library/busybox:1.36` → `busybox-3f9a1c`. */
function nameFrom(image: string, id: string): string {
  const last = image.replace(/@.*$/, "").split("/").at(-1)?.replace(/:.*$/, "") ?? "";
  return `${plainName(last).slice(0, 50) || "job"}-${id.slice(-6)}`;
}

async function jobOfFile(file: string, surroundings: Surroundings): Promise<JobManifest> {
  const { readGoodManifests } = await import("../../input/manifest-files.ts");
  const given = await readGoodManifests([file], surroundings);
  const [job, ...others] = given.map(({ manifest }) => manifest);
  if (job?.kind === "Job" && others.length === 0) return job;
  const found = others.length > 0 ? `${others.length + 1} manifests` : `a ${job?.kind ?? "blank"}`;
  const help = "to run a CronJob now: mesh trigger CRONJOB --wait";
  throw badInput("usage.run", `${file} has ${found}; expected one Job`, help);
}

/** The manifest fields that the options set. */
function changesOf(
  base: JobManifest,
  options: RunOptions,
  surroundings: Surroundings,
): Partial<JobManifest> {
  const { name, env = [], entrypoint, pull, secret = [], volume = [], on = [] } = options;
  const retries = { option: "--retries", least: 0, most: 10_000 };
  const { backoffLimit, activeDeadlineSeconds: inAll, attemptDeadlineSeconds: each } = options;
  const environment = Object.fromEntries(env.map((pair) => variableOf(pair, surroundings)));
  return defined({
    name,
    environment: env.length === 0 ? undefined : { ...base.environment, ...environment },
    resources: resourcesOf(base, options),
    entrypoint: entrypoint === undefined ? undefined : [entrypoint].filter((word) => word !== ""),
    imagePullPolicy: pull === undefined ? undefined : pullPolicyOf(pull),
    disconnectToleranceSeconds: secondsOf(options.disconnectTolerance, "--disconnect-tolerance"),
    backoffLimit: backoffLimit === undefined ? undefined : parseCount(backoffLimit, retries),
    activeDeadlineSeconds: secondsOf(inAll, "--deadline"),
    attemptDeadlineSeconds: secondsOf(each, "--attempt-deadline"),
    secrets: added(base.secrets, secret.map(secretOf)),
    volumeClaims: added(base.volumeClaims, volume.map(volumeOf)),
    hostFolders: added(base.hostFolders, (options.folder ?? []).map(folderOf)),
    networks: added(base.networks, options.network ?? []),
    user: options.user ?? base.user,
    placement: added(base.placement, on.map(parseConstraint)),
  });
}

function resourcesOf({ resources }: JobManifest, options: RunOptions): JobManifest["resources"] {
  const limits = merged(resources?.limits, { cpu: options.cpuLimit, memory: options.memoryLimit });
  return merged(resources, { cpu: options.cpus, memory: options.memory, limits });
}

function merged<T extends object>(base: T | undefined, changes: T): T | undefined {
  const given = defined(changes);
  return Object.keys(given).length === 0 ? base : ({ ...base, ...given } as T);
}

/** Also accepts the values of `docker run --pull`. */
function pullPolicyOf(text: string): JobManifest["imagePullPolicy"] {
  const word = text.toLowerCase();
  if (word === "always") return "Always";
  if (word === "never") return "Never";
  if (word === "ifnotpresent" || word === "missing") return "IfNotPresent";
  const message = `--pull: ${JSON.stringify(text)} is not a pull policy`;
  throw badInput("usage.run", message, "use Always, IfNotPresent or Never");
}

const defined = <T extends object>(values: T): { [K in keyof T]?: Exclude<T[K], undefined> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as never;

const added = <T>(before: readonly T[] = [], more: readonly T[]): readonly T[] | undefined =>
  more.length === 0 ? undefined : [...before, ...more];

/** A duration. A bare number is in seconds, as in a manifest. */
const secondsOf = (text: string | undefined, option: string): number | undefined =>
  text === undefined ? undefined : parseSeconds(/^\d+$/.test(text) ? `${text}s` : text, { option });

function variableOf(pair: string, { env }: Surroundings): readonly [string, string] {
  const [, name = pair, value = env[pair]] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
  if (value !== undefined) return [name, value];
  const help = `write --env ${name}=VALUE, or export ${name} first`;
  throw badInput("usage.env", `--env: the variable ${JSON.stringify(name)} is not set`, help);
}

function secretOf(text: string) {
  const [name = "", ...key] = text.split("/");
  return key.length === 0 ? { name } : { name, key: key.join("/") };
}

function volumeOf(text: string) {
  const { name: claim, ...mount } = mountOf(text, "--volume", "CLAIM");
  return { claim, ...mount };
}

const folderOf = (text: string) => mountOf(text, "--folder", "NAME");

function mountOf(text: string, flag: string, source: string) {
  const [, name, target, readOnly] = /^([^:/]+):(\/[^:]*)(:ro)?$/.exec(text) ?? [];
  if (name !== undefined && target !== undefined) {
    return { name, target, ...(readOnly === undefined ? {} : { readOnly: true }) };
  }
  const help =
    "name a volume claim, as in --volume data:/data, or a folder that a host's policy offers, " +
    "as in --folder photos:/photos:ro; a Job cannot name a path of a machine";
  throw badInput("usage.volume", `${flag}: ${JSON.stringify(text)} is not ${source}:PATH`, help);
}
