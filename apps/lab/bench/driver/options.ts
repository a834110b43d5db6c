import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { LIBRARY_NAMES, libraryNamed } from "../libraries/catalog.ts";
import type { Target } from "../libraries/library.ts";

export const ROOT: string = fileURLToPath(new URL("../../../..", import.meta.url));

const FLAGS = {
  sections: { type: "string" },
  workloads: { type: "string" },
  libraries: { type: "string" },
  jobs: { type: "string", default: "40000" },
  history: { type: "string", default: "1000000" },
  runs: { type: "string", default: "3" },
  window: { type: "string" },
  "warm-up": { type: "string" },
  snapshot: { type: "string", default: "600" },
  scale: { type: "string", default: "1" },
  limit: { type: "string", default: "20" },
  fsync: { type: "boolean", default: false },
  set: { type: "string", multiple: true },
  "database-url": { type: "string" },
  mesh: { type: "string" },
  peers: { type: "string", default: join(homedir(), ".cache/mesh-bench-peers") },
  profile: { type: "string" },
  print: { type: "boolean" },
} as const;

const TIMING = { window: "3", warmUp: "1" };
/** At 20 Jobs a second, a short window has too few Jobs. */
const ORDINARY_TIMING = { window: "30", warmUp: "5" };

export const USAGE = `Usage: npm run bench -w @mesh/lab -- [flags]

  --sections A,B        run these sections, or all of these pages, and keep the other results
  --workloads A,B     * run these workloads
  --libraries A,B     * compare these: ${LIBRARY_NAMES.join(", ")}
  --jobs N              Jobs per run (${FLAGS.jobs.default})
  --history N           stored Jobs in bad-days, manage and dashboard (${FLAGS.history.default})
  --runs N              runs per figure (${FLAGS.runs.default})
  --window SECONDS      measured time of a run with timed handlers (${TIMING.window}; ordinary: ${ORDINARY_TIMING.window})
  --warm-up SECONDS     time from the first handler to that window (${TIMING.warmUp}; ordinary: ${ORDINARY_TIMING.warmUp})
  --snapshot SECONDS    how long the snapshot section holds its snapshot (${FLAGS.snapshot.default})
  --scale FACTOR        multiply the size of every feature (${FLAGS.scale.default})
  --limit SECONDS       report a longer run of a feature as timed out (${FLAGS.limit.default})
  --fsync               let PostgreSQL sync every commit for the features too
  --set LIB.NAME=N    * override a setting, such as pg-boss.batchSize=500; repeatable
  --database-url URL    create the temporary databases on this server, as a superuser
  --mesh FOLDER       * measure another built checkout
  --peers FOLDER        install the peers here (${FLAGS.peers.default})
  --profile FOLDER    * write CPU profiles of Mesh, except in the operations section
  --print             * only print the results

A flag marked * leaves the results pages unchanged.
--set, --mesh and --profile do not apply to the features.`;

export interface Options {
  /** The sections that have a selected workload and a selected library. */
  readonly sections: readonly string[];
  readonly workloads: readonly string[];
  /** The selected libraries that those sections measure. */
  readonly libraries: readonly string[];
  readonly jobs: number;
  readonly history: number;
  readonly runs: number;
  readonly windowSeconds: number;
  readonly warmUpSeconds: number;
  readonly ordinaryTiming: Pick<Options, "windowSeconds" | "warmUpSeconds">;
  readonly snapshotSeconds: number;
  readonly scale: number;
  readonly limitSeconds: number;
  readonly fsync: boolean;
  readonly settings: Readonly<Record<string, Target["settings"]>>;
  readonly databaseUrl: string | undefined;
  readonly meshFolder: string;
  readonly peersFolder: string;
  readonly profileFolder: string | undefined;
  readonly writesPage: boolean;
}

/** What the options select from a page. */
interface Selectable {
  readonly name: string;
  readonly isFeatures?: boolean;
  readonly sections: readonly {
    readonly name: string;
    readonly workloads: readonly string[];
    readonly libraries: readonly string[];
  }[];
}

export function parseOptions(
  args: string[],
  environment: NodeJS.ProcessEnv,
  pages: readonly Selectable[],
): Options {
  const { values } = parseArgs({ args, options: FLAGS });
  const { workloads, libraries, set, mesh, peers, profile, print } = values;
  const path = (value: string): string => resolve(environment.INIT_CWD ?? ".", value);
  const selection = select(pages, values);
  const hasFeatures = pages.some(
    ({ isFeatures, sections }) =>
      isFeatures && sections.some(({ name }) => selection.sections.includes(name)),
  );
  if (hasFeatures && (set ?? mesh ?? profile) !== undefined) {
    throw new Error(
      "--set, --mesh and --profile do not apply to the features; use --sections to name others",
    );
  }
  const timing = (defaults: typeof TIMING): Options["ordinaryTiming"] => ({
    windowSeconds: positiveNumber("window", values.window ?? defaults.window),
    warmUpSeconds: positiveNumber("warm-up", values["warm-up"] ?? defaults.warmUp),
  });
  const selections = [workloads, libraries, set, mesh, profile, print];
  return {
    ...selection,
    jobs: positiveInteger("jobs", values.jobs),
    history: positiveInteger("history", values.history),
    runs: positiveInteger("runs", values.runs),
    ...timing(TIMING),
    ordinaryTiming: timing(ORDINARY_TIMING),
    snapshotSeconds: positiveNumber("snapshot", values.snapshot),
    scale: positiveNumber("scale", values.scale),
    limitSeconds: positiveNumber("limit", values.limit),
    fsync: values.fsync,
    settings: parseSettings(set ?? []),
    databaseUrl: values["database-url"],
    meshFolder: path(mesh ?? ROOT),
    peersFolder: path(peers),
    profileFolder: profile === undefined ? undefined : path(profile),
    writesPage: selections.every((value) => value === undefined),
  };
}

function select(
  pages: readonly Selectable[],
  lists: { sections?: string; workloads?: string; libraries?: string },
): Pick<Options, "sections" | "workloads" | "libraries"> {
  const allowed = pages.flatMap((page) => [page, ...page.sections]).map(({ name }) => name);
  const names = choose("sections", lists.sections, allowed);
  const named = pages.flatMap((page) =>
    page.sections.filter(({ name }) => names.includes(name) || names.includes(page.name)),
  );
  const available = new Set(named.flatMap((section) => section.workloads));
  const workloads = choose("workloads", lists.workloads, [...available]);
  const libraries = choose("libraries", lists.libraries, LIBRARY_NAMES);
  const sections = named.filter(
    (section) =>
      section.workloads.some((name) => workloads.includes(name)) &&
      section.libraries.some((name) => libraries.includes(name)),
  );
  if (sections.length === 0) {
    throw new Error("these libraries cannot run these workloads; add mesh to --libraries");
  }
  return {
    sections: sections.map(({ name }) => name),
    workloads,
    libraries: libraries.filter((name) => sections.some((one) => one.libraries.includes(name))),
  };
}

function choose(flag: string, list: string | undefined, allowed: readonly string[]): string[] {
  const chosen = list?.split(",") ?? allowed;
  const unknown = chosen.find((name) => !allowed.includes(name));
  if (unknown === undefined) return allowed.filter((name) => chosen.includes(name));
  throw new Error(`--${flag}: unknown name "${unknown}"; use ${allowed.join(", ")}`);
}

function positiveInteger(flag: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`--${flag}: "${text}" is not a positive integer`);
}

function positiveNumber(flag: string, text: string): number {
  if (/^\d+(\.\d+)?$/.test(text) && Number(text) > 0) return Number(text);
  throw new Error(`--${flag}: "${text}" is not a positive number`);
}

function parseSettings(overrides: readonly string[]): Options["settings"] {
  const settings = Object.fromEntries(
    LIBRARY_NAMES.map((name) => [name, libraryNamed(name).settings]),
  );
  for (const override of overrides) {
    const [, library = "", name = "", value] = /^([\w-]+)\.(\w+)=(-?\d+)$/.exec(override) ?? [];
    if (!value) throw new Error(`--set: "${override}" does not have the form LIB.NAME=N`);
    choose("set", name, Object.keys(libraryNamed(library).settings));
    settings[library] = { ...settings[library], [name]: Number(value) };
  }
  return settings;
}
