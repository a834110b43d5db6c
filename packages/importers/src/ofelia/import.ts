import { admitTimeZone } from "@mesh/cron";
import { finish } from "../finish/entries.ts";
import { createDraft, type Draft } from "../model/draft.ts";
import type { Entry, ImportOptions } from "../model/entry.ts";
import { projectName } from "./compose-project.ts";
import { servicesOf } from "./compose-values.ts";
import { readOfeliaIni } from "./ini.ts";
import { draftOf, type Source } from "./job.ts";
import {
  daemonsOf,
  firstFieldOf,
  jobsOf,
  type OfeliaJob,
  type OtherSection,
  otherOf,
  type Services,
  zoneOf,
} from "./setup.ts";

interface ComposeOptions extends ImportOptions {
  /** The folder of the file, to which its paths and its project name are relative. */
  readonly directory?: string | undefined;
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

/** The jobs of Ofelia in the labels of a Compose file, for which `needOfCompose` finds nothing. */
export function importCompose(compose: unknown, options: ComposeOptions): Imported {
  return importJobs(compose, options, (services, daemons) => ({
    jobs: jobsOf(services),
    others: [...services].map(([name, service]) => otherOf(name, service, daemons.includes(name))),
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
  const { directory, timeZone, version, variables } = options;
  // Compose writes each `$` as `$$`, also in the output of `docker compose config`.
  const file: unknown = JSON.parse(JSON.stringify(compose ?? {}).replaceAll("$$", "$"));
  const name = variables?.COMPOSE_PROJECT_NAME || projectName(file, directory);
  const services = servicesOf(file);
  const daemons = daemonsOf(services);
  const own = daemons.map((one) => services.get(one) ?? {});
  const { jobs, others } = find(services, daemons);
  const source: Source = {
    ...options,
    services,
    daemons,
    jobs,
    zone: timeZone === undefined ? zoneOf(own) : { timeZone },
    firstField: firstFieldOf(own, version),
    project: { file, directory, name },
  };
  const drafts = [
    ...jobs.map((job) => draftOf(job, source)),
    ...others.flatMap((other) => otherDraft(other, options)),
  ];
  const zone = source.zone.timeZone;
  return { entries: finish(drafts, options), timeZone: admitTimeZone(zone).ok ? zone : "UTC" };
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
