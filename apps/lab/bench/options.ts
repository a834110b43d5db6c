import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { LIBRARY_NAMES, libraryNamed } from "./libraries/catalog.ts";
import type { Target } from "./libraries/library.ts";

export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));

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
  set: { type: "string", multiple: true },
  "database-url": { type: "string" },
  mesh: { type: "string" },
  peers: { type: "string" },
  profile: { type: "string" },
  print: { type: "boolean" },
} as const;

const TIMING = { window: "3", warmUp: "1" };
/** At 20 Jobs a second, a short window has too few Jobs. */
const ORDINARY_TIMING = { window: "30", warmUp: "5" };

export const USAGE = `Usage: npm run bench -w @mesh/scheduler -- [flags]

  --sections A,B        run these sections and keep the others on the page
  --workloads A,B     * run these workloads
  --libraries A,B     * compare these: ${LIBRARY_NAMES.join(", ")}
  --jobs N              Jobs per run (${FLAGS.jobs.default})
  --history N           stored Jobs in bad-days, manage and dashboard (${FLAGS.history.default})
  --runs N              runs per figure (${FLAGS.runs.default})
  --window SECONDS      measured time of a run with timed handlers (${TIMING.window}; ordinary: ${ORDINARY_TIMING.window})
  --warm-up SECONDS     time from the first handler to that window (${TIMING.warmUp}; ordinary: ${ORDINARY_TIMING.warmUp})
  --snapshot SECONDS    how long the snapshot section holds its snapshot (${FLAGS.snapshot.default})
  --set LIB.NAME=N    * override a setting, such as pg-boss.batchSize=500; repeatable
  --database-url URL    create the temporary databases on this server, as a superuser
  --mesh FOLDER       * measure another built checkout
  --peers FOLDER        install the peers here
  --profile FOLDER    * write CPU profiles of Mesh, except in the operations section
  --print             * only print the results

A flag marked * leaves the results pages unchanged.`;

export interface Options {
  readonly workloads: readonly string[];
  readonly libraries: readonly string[];
  readonly jobs: number;
  readonly history: number;
  readonly runs: number;
  readonly windowSeconds: number;
  readonly warmUpSeconds: number;
  readonly ordinaryTiming: Pick<Options, "windowSeconds" | "warmUpSeconds">;
  readonly snapshotSeconds: number;
  readonly settings: Readonly<Record<string, Target["settings"]>>;
  readonly databaseUrl: string;
  readonly redisUrl: string | undefined;
  readonly meshFolder: string;
  readonly peersFolder: string;
  readonly profileFolder: string | undefined;
  readonly writesPage: boolean;
}

export function parseOptions(
  args: string[],
  environment: NodeJS.ProcessEnv,
  workloadsBySection: Readonly<Record<string, readonly string[]>>,
): Options {
  const { values } = parseArgs({ args, options: FLAGS });
  const { workloads, libraries, set, mesh, peers, profile, print } = values;
  const path = (value: string): string => resolve(environment.INIT_CWD ?? ".", value);
  const sections = choose("sections", values.sections, Object.keys(workloadsBySection));
  const available = sections.flatMap((name) => workloadsBySection[name] ?? []);
  const databaseUrl = values["database-url"] ?? environment.MESH_BENCH_POSTGRES_URL;
  if (!databaseUrl) throw new Error("no PostgreSQL server; use npm run bench or --database-url");
  const meshFolder = path(mesh ?? ROOT);
  if (!existsSync(join(meshFolder, "packages/scheduler/dist/index.js"))) {
    throw new Error(`${meshFolder} has no built scheduler; run npm run build in a checkout`);
  }
  const timing = (defaults: typeof TIMING): Options["ordinaryTiming"] => ({
    windowSeconds: seconds("window", values.window ?? defaults.window),
    warmUpSeconds: seconds("warm-up", values["warm-up"] ?? defaults.warmUp),
  });
  const selections = [workloads, libraries, set, mesh, profile, print];
  return {
    workloads: choose("workloads", workloads, available),
    libraries: choose("libraries", libraries, LIBRARY_NAMES),
    jobs: positive("jobs", values.jobs),
    history: positive("history", values.history),
    runs: positive("runs", values.runs),
    ...timing(TIMING),
    ordinaryTiming: timing(ORDINARY_TIMING),
    snapshotSeconds: seconds("snapshot", values.snapshot),
    settings: parseSettings(set ?? []),
    databaseUrl,
    redisUrl: environment.MESH_BENCH_REDIS_URL,
    meshFolder,
    peersFolder: path(peers ?? join(ROOT, "packages/scheduler/node_modules/.bench")),
    profileFolder: profile === undefined ? undefined : path(profile),
    writesPage: selections.every((value) => value === undefined),
  };
}

function choose(flag: string, list: string | undefined, allowed: readonly string[]): string[] {
  const chosen = list?.split(",") ?? allowed;
  const unknown = chosen.find((name) => !allowed.includes(name));
  if (unknown === undefined) return allowed.filter((name) => chosen.includes(name));
  throw new Error(`--${flag}: unknown name "${unknown}"; use ${allowed.join(", ")}`);
}

function positive(flag: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`--${flag}: "${text}" is not a positive integer`);
}

function seconds(flag: string, text: string): number {
  if (/^\d+(\.\d+)?$/.test(text) && Number(text) > 0) return Number(text);
  throw new Error(`--${flag}: "${text}" is not a positive number of seconds`);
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
