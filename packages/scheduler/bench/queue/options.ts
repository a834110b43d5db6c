import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { LIBRARY_NAMES, libraryNamed } from "./libraries/catalog.ts";
import type { Target } from "./libraries/library.ts";

export const ROOT: string = fileURLToPath(new URL("../../../..", import.meta.url));

const FLAGS = {
  sections: { type: "string" },
  workloads: { type: "string" },
  libraries: { type: "string" },
  jobs: { type: "string", default: "40000" },
  history: { type: "string", default: "1000000" },
  runs: { type: "string", default: "3" },
  "peer-runs": { type: "string" },
  "round-trips": { type: "string" },
  processes: { type: "string" },
  window: { type: "string" },
  "warm-up": { type: "string" },
  "blocked-groups": { type: "string", default: "100000" },
  delayed: { type: "string", default: "1000000" },
  "seed-limit": { type: "string", default: "30" },
  snapshot: { type: "string", default: "120" },
  cutoff: { type: "string", default: "3" },
  set: { type: "string", multiple: true },
  "database-url": { type: "string" },
  mesh: { type: "string" },
  peers: { type: "string" },
  profile: { type: "string" },
  print: { type: "boolean" },
} as const;

const TIMING = { window: "3", warmUp: "1" };
/** At 20 Jobs a second, a p99 needs a longer window. */
const ORDINARY_TIMING = { window: "30", warmUp: "5" };
const ROUND_TRIPS = "2,20";
const PROCESSES = "1,4";
/** Every process needs one of the 50 slots, and PostgreSQL limits the connections. */
const MAX_PROCESSES = 10;

export const USAGE = `Usage: npm run bench -w @mesh/scheduler -- [flags]

  --sections A,B        run these sections and keep the others on the page
  --workloads A,B     * run these workloads
  --libraries A,B     * compare these: ${LIBRARY_NAMES.join(", ")}
  --jobs N              Jobs per run (${FLAGS.jobs.default})
  --history N           Jobs kept in history and blocked-group (${FLAGS.history.default})
  --runs N              runs per figure (${FLAGS.runs.default})
  --peer-runs N         fewer runs for the peers in the realistic section
  --round-trips MS,MS * round trips to the database (${ROUND_TRIPS}); the stress section uses the first
  --processes N,N     * numbers of worker processes that share the slots (${PROCESSES})
  --window SECONDS      measured time of a run with timed handlers (${TIMING.window}; ordinary: ${ORDINARY_TIMING.window})
  --warm-up SECONDS     time from the first handler to that window (${TIMING.warmUp}; ordinary: ${ORDINARY_TIMING.warmUp})
  --blocked-groups N    groups that cannot run in the stress section (${FLAGS["blocked-groups"].default})
  --delayed N           Jobs in delayed-jobs (${FLAGS.delayed.default})
  --seed-limit SECONDS  time to pause groups or use up their rate limits (${FLAGS["seed-limit"].default})
  --snapshot SECONDS    how long the stress section holds an old snapshot (${FLAGS.snapshot.default})
  --cutoff SECONDS      time for a peer to run a quarter of the Jobs (${FLAGS.cutoff.default})
  --set LIB.NAME=N    * override a setting, such as pg-boss.batchSize=500; repeatable
  --database-url URL    create the temporary databases on this PostgreSQL server
  --mesh FOLDER       * measure another built checkout
  --peers FOLDER        install the peers here
  --profile FOLDER    * write CPU profiles of Mesh, except in the operations section
  --print             * only print the results

A flag marked * leaves the results page unchanged.`;

export interface Options {
  readonly workloads: readonly string[];
  readonly libraries: readonly string[];
  readonly jobs: number;
  readonly history: number;
  readonly runs: number;
  readonly peerRuns: number;
  readonly roundTripsMs: readonly number[];
  readonly processCounts: readonly number[];
  readonly windowSeconds: number;
  readonly warmUpSeconds: number;
  readonly ordinaryTiming: Pick<Options, "windowSeconds" | "warmUpSeconds">;
  readonly blockedGroups: number;
  readonly delayedJobs: number;
  readonly seedSeconds: number;
  readonly snapshotSeconds: number;
  readonly cutoffSeconds: number;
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
  const { workloads, libraries, set, mesh, peers, profile, print, processes } = values;
  const roundTrips = values["round-trips"];
  const path = (value: string): string => resolve(environment.INIT_CWD ?? ".", value);
  const sections = choose("sections", values.sections, Object.keys(workloadsBySection));
  const available = sections.flatMap((name) => workloadsBySection[name] ?? []);
  const databaseUrl = values["database-url"] ?? environment.MESH_BENCH_POSTGRES_URL;
  if (!databaseUrl) throw new Error("no PostgreSQL server; use npm run bench or --database-url");
  const meshFolder = path(mesh ?? ROOT);
  if (!existsSync(join(meshFolder, "packages/scheduler/dist/index.js"))) {
    throw new Error(`${meshFolder} has no built scheduler; run npm run build in a checkout`);
  }
  const runs = positive("runs", values.runs);
  const processCounts = positives("processes", processes ?? PROCESSES);
  if (processCounts.some((count) => count > MAX_PROCESSES)) {
    throw new Error(`--processes: "${processes}" is out of range; use 1 to ${MAX_PROCESSES}`);
  }
  const timing = (defaults: typeof TIMING): Options["ordinaryTiming"] => ({
    windowSeconds: seconds("window", values.window ?? defaults.window),
    warmUpSeconds: seconds("warm-up", values["warm-up"] ?? defaults.warmUp),
  });
  const selections = [workloads, libraries, roundTrips, processes, set, mesh, profile, print];
  return {
    workloads: choose("workloads", workloads, available),
    libraries: choose("libraries", libraries, LIBRARY_NAMES),
    jobs: positive("jobs", values.jobs),
    history: positive("history", values.history),
    runs,
    peerRuns: Math.min(runs, positive("peer-runs", values["peer-runs"] ?? values.runs)),
    roundTripsMs: positives("round-trips", roundTrips ?? ROUND_TRIPS),
    processCounts,
    ...timing(TIMING),
    ordinaryTiming: timing(ORDINARY_TIMING),
    blockedGroups: positive("blocked-groups", values["blocked-groups"]),
    delayedJobs: positive("delayed", values.delayed),
    seedSeconds: seconds("seed-limit", values["seed-limit"]),
    snapshotSeconds: seconds("snapshot", values.snapshot),
    cutoffSeconds: positive("cutoff", values.cutoff),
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

function positives(flag: string, list: string): number[] {
  return [...new Set(list.split(",").map((text) => positive(flag, text)))];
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
