import { admitTimeZone } from "@mesh/cron";
import { isPlainMap } from "@mesh/input";
import { finish } from "../finish/entries.ts";
import { createDraft, type Draft } from "../model/draft.ts";
import type { Entry, ImportOptions } from "../model/entry.ts";
import { projectName } from "./compose-project.ts";
import { otherFields, pairsOf, type Service } from "./compose-values.ts";
import { interpolate, type ReadVariables } from "./compose-variables.ts";
import { readOfeliaIni } from "./ini.ts";
import { draftOf, type Source } from "./job.ts";
import {
  daemonsOf,
  firstFieldOf,
  jobsOf,
  type OfeliaJob,
  type OtherSection,
  otherOf,
  RESOLVE,
  type Services,
  zoneOf,
} from "./setup.ts";

interface ComposeOptions extends ImportOptions {
  /** The folder of the file, to which its paths and its project name are relative. */
  readonly directory?: string | undefined;
  readonly readVariables?: ReadVariables | undefined;
  /** The version of Ofelia, instead of the tag of its image. */
  readonly version?: string | undefined;
  /** Whether the jobs run through the docker command of their host. */
  readonly viaDocker?: boolean | undefined;
}

/** The entries of a file, and the time zone of their schedules. */
interface Imported {
  readonly entries: readonly Entry[];
  readonly timeZone: string;
}

type Found = { readonly jobs: readonly OfeliaJob[]; readonly others: readonly OtherSection[] };

/** Definitions of volumes, networks, secrets and configs are read where a job uses them. */
const SECTIONS = ["version", "name", "services", "volumes", "networks", "secrets", "configs"];

/** The jobs of Ofelia in the labels of a Compose file. */
export function importCompose(compose: unknown, options: ComposeOptions): Imported {
  return importJobs(compose, options, (services, daemons) => ({
    jobs: jobsOf(services),
    others: [
      ...[...services].map(([name, service]) => otherOf(name, service, daemons.includes(name))),
      ...otherFields(compose, SECTIONS).map((key) => {
        const message = `the section ${key} is not read, and may add jobs`;
        return { place: key, obstacles: [{ message, help: RESOLVE, accept: key }] };
      }),
    ],
  }));
}

/** The jobs of Ofelia's INI file. A Compose file, if any, describes Ofelia and the containers. */
export function importOfelia(text: string, compose: unknown, options: ComposeOptions): Imported {
  return importJobs(compose, options, () => readOfeliaIni(text));
}

function importJobs(
  compose: unknown,
  options: ComposeOptions,
  find: (services: Services, daemons: readonly string[]) => Found,
): Imported {
  const { directory, timeZone, version } = options;
  const given: Record<string, string> = {};
  const readVariables = withInterpolation(options, given);
  const fromFile = readVariables(".env");
  Object.assign(given, fromFile, options.variables);
  const { file: named } = interpolate(compose, given, fromFile !== undefined);
  const name = given.COMPOSE_PROJECT_NAME ?? projectName(named, directory);
  const variables = { ...(name && { COMPOSE_PROJECT_NAME: name }), ...given };
  const interpolated = interpolate(compose, variables, fromFile !== undefined);
  const services = servicesOf(interpolated.file);
  const daemons = daemonsOf(services);
  const own = daemons.map((one) => withEnvFiles(services.get(one) ?? {}, readVariables));
  const { jobs, others } = find(services, daemons);
  const source: Source = {
    ...options,
    ...interpolated,
    services,
    daemons,
    jobs,
    zone: timeZone === undefined ? zoneOf(own) : { timeZone },
    firstField: firstFieldOf(own, version),
    project: { file: interpolated.file, directory, name, readVariables },
  };
  const drafts = [
    ...jobs.map((job) => draftOf(job, source)),
    ...others.flatMap((other) => otherDraft(other, options)),
  ];
  const zone = source.zone.timeZone;
  return { entries: finish(drafts, options), timeZone: admitTimeZone(zone).ok ? zone : "UTC" };
}

/** Compose replaces variables in a file of variables too, also those of its earlier lines. */
function withInterpolation(options: ComposeOptions, known: Record<string, string>): ReadVariables {
  return (path) => {
    const found = options.readVariables?.(path);
    if (found === undefined) return undefined;
    const own: Record<string, string> = {};
    for (const [name, value] of Object.entries(found))
      own[name] = String(interpolate(value, { ...own, ...known, ...options.variables }, true).file);
    return own;
  };
}

function servicesOf(compose: unknown): Services {
  const found = isPlainMap(compose) && isPlainMap(compose.services) ? compose.services : {};
  return new Map(
    Object.entries(found).filter((one): one is [string, Service] => isPlainMap(one[1])),
  );
}

/** Ofelia's service with the variables of its files, if all can be read: one may set its zone. */
function withEnvFiles({ env_file, ...service }: Service, read: ReadVariables): Service {
  const files = [env_file ?? []].flat().map((path) => read(String(path)));
  if (files.includes(undefined)) return { ...service, env_file };
  const own = Object.fromEntries(pairsOf(service.environment));
  return { ...service, environment: Object.assign({}, ...files, own) };
}

function otherDraft(
  { place, obstacles, step }: OtherSection,
  options: ImportOptions,
): readonly Draft[] {
  const draft = createDraft({ place, code: "import.ofelia" }, options);
  obstacles.forEach(draft.leaveOut);
  if (step) draft.steps.push(step);
  return obstacles.length > 0 || step ? [draft] : [];
}
