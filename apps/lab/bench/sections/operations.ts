// Figures from the stand-alone programs in the measured checkout's bench folder.
import { statSync } from "node:fs";
import { join } from "node:path";
import type { Sample } from "../base/stopwatch.ts";
import { query, withStorage } from "../base/storage.ts";
import { figure, summary, table } from "../base/tables.ts";
import { type Bench, interleave, runProgram, type Section } from "../driver/measure.ts";

const STORES = ["sqlite", "postgres"] as const;
type StoreKind = (typeof STORES)[number];

interface Workload {
  readonly name: string;
  /** Set where one long run already aggregates many observations. */
  readonly runs?: number;
  /** By default all. */
  readonly stores?: readonly StoreKind[];
  /** The title of each published field of the sample. */
  readonly rows: Readonly<Record<string, string>>;
  measure(bench: Bench, store: StoreKind, location: string): Promise<Sample>;
}

const WORKLOADS: readonly Workload[] = [
  {
    name: "due",
    rows: { seconds: "10 000 schedules due in the same minute: seconds to create all runs" },
    measure: (bench, store, location) =>
      runScript(bench, "schedules.mjs", "due", store, location, "10000"),
  },
  {
    name: "idle",
    runs: 1,
    rows: { percentOfACore: "100 000 schedules, none due: CPU use, % of one core" },
    measure: (bench, store, location) =>
      runScript(bench, "schedules.mjs", "idle", store, location, "100000"),
  },
  {
    name: "schedule-views",
    stores: ["sqlite"],
    rows: { slowestMs: "10 000 schedules with 1 000 000 runs: slowest dashboard request, ms" },
    async measure(bench, _store, location) {
      const { ms = {} } = await runScript(bench, "page.mjs", location);
      return { slowestMs: Math.max(...Object.values<number>(ms)) };
    },
  },
  {
    name: "catch-up",
    rows: {
      seconds: "28 800 missed runs after a one-day outage: seconds to finish",
      longestStretchMs: "the same: longest event loop stall, ms",
      bytesPerRun: "the same: bytes stored per run",
    },
    async measure(bench, store, location) {
      const sample = await runScript(bench, "backlog.mjs", store, location);
      const runs = figure(sample, "runs");
      if (runs < figure(sample, "expected")) throw new Error(`only ${runs} missed runs finished`);
      return { ...sample, bytesPerRun: Math.round((await storedBytes(store, location)) / runs) };
    },
  },
];

export const operations: Section = {
  name: "operations",
  headings: ["## Schedules and catch-up"],
  workloads: WORKLOADS.map(({ name }) => name),
  libraries: ["mesh"],
  flags: () => "",
  async run(bench) {
    const figures: string[][] = [];
    for (const { name, runs = bench.runs, stores = STORES, rows, measure } of WORKLOADS) {
      if (!bench.workloads.includes(name)) continue;
      const cases = stores.map((store) => ({
        name: `${name} ${store}`,
        measure: () => withStorage(bench, store, (location) => measure(bench, store, location)),
      }));
      const results = await interleave(cases, runs);
      for (const [field, title] of Object.entries(rows)) {
        const cells = STORES.map((store) => {
          // The programs of an older checkout may lack a field.
          const samples = results(`${name} ${store}`).filter((sample) => field in sample);
          return summary(samples, field);
        });
        figures.push([title, ...cells]);
      }
    }
    return [
      table(["benchmark", "SQLite", "PostgreSQL"], figures),
      "",
      "Idle CPU use comes from one run of 30 s.",
      "Stored bytes include the Job, the ledger, indexes and space that is not yet reclaimed.",
    ];
  },
};

function runScript(bench: Bench, script: string, ...args: string[]): Promise<Sample> {
  return runProgram(bench, join(bench.meshFolder, "packages/scheduler/bench", script), args);
}

async function storedBytes(store: StoreKind, location: string): Promise<number> {
  if (store === "sqlite") return statSync(location).size;
  const sum = "select sum(pg_total_relation_size(relid)) from pg_stat_user_tables";
  return Number(await query(location, sum));
}
