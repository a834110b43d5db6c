import { setTimeout as sleep } from "node:timers/promises";
import { libraryNamed } from "../libraries/catalog.ts";
import { type Bench, type Case, interleave, type Results, type Section } from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { formatNumber, median, table } from "../report.ts";
import { describeRedis, type Fixtures, withFixtures } from "../storage.ts";
import type { Load } from "../tasks/load.ts";
import type { Sample } from "../tasks/stopwatch.ts";
import { HANDLER_MS, jobsFor, ratesBetween, SLOTS, seed, warmUp, withWorkers } from "../workers.ts";

const SQLITE = "mesh-sqlite";
const LIBRARIES = ["mesh", "bullmq", "bullmq-postgres", "graphile-worker", "pg-boss", SQLITE];
/** graphile-worker and pg-boss reserve this many Jobs, and the backlog must not run out. */
const RESERVED_PER_SLOT = 10;

interface Row {
  readonly name: string;
  readonly title: string;
  readonly load: Omit<Load, "jobs">;
  /** The most handlers that the slots and limits allow at a time. */
  readonly allowed: number;
}

interface Setting {
  readonly roundTripMs: number;
  readonly processes: number;
}

const LOCAL: Setting = { roundTripMs: 0, processes: 1 };

const ROWS: readonly Row[] = [
  { name: "plain", title: "plain", load: {}, allowed: SLOTS },
  {
    name: "retries",
    title: "every tenth Job fails once",
    load: { failEvery: 10 },
    allowed: SLOTS,
  },
  {
    name: "priorities",
    title: "three priorities",
    load: { priorities: 3 },
    allowed: SLOTS,
  },
  {
    name: "global-limit",
    title: "a global limit of 20",
    load: { globalLimit: 20 },
    allowed: 20,
  },
  {
    name: "tenants",
    title: "200 tenants, one at a time each",
    load: { groups: { count: 200, limit: 1 } },
    allowed: SLOTS,
  },
  {
    name: "ten-limited-handlers",
    title: "ten handlers with a limit of 5 each",
    load: { handlers: 10, globalLimit: 5 },
    allowed: SLOTS,
  },
  {
    name: "one-ordered-group",
    title: "one ordered group",
    load: { groups: { count: 1, limit: 1 }, isOrdered: true },
    allowed: 1,
  },
];

export const realistic: Section = {
  name: "realistic",
  title: "Real handlers across a network",
  ...measuring(ROWS, LIBRARIES),
};

const SHARED_ROWS = ROWS.filter(({ load }) => load.handlers === undefined).map((row) => ({
  ...row,
  name: `shared-${row.name}`,
  load: { ...row.load, handlers: 10, sharesQueue: true },
}));

export const sharedQueue: Section = {
  name: "shared-queue",
  title: "Ten handlers in one shared queue",
  ...measuring(SHARED_ROWS, ["mesh", SQLITE]),
  flags: ({ warmUpSeconds, windowSeconds }) =>
    `--warm-up ${warmUpSeconds} --window ${windowSeconds}`,
};

function measuring(
  rows: readonly Row[],
  libraries: readonly string[],
): Omit<Section, "name" | "title"> {
  return {
    workloads: rows.map(({ name }) => name),
    libraries,
    flags: ({ warmUpSeconds, windowSeconds, peerRuns }) =>
      `--warm-up ${warmUpSeconds} --window ${windowSeconds} --peer-runs ${peerRuns}`,
    run: (bench) =>
      measureRows(
        bench,
        rows.filter(({ name }) => bench.workloads.includes(name)),
        libraries.filter((name) => bench.libraries.includes(name)),
      ),
  };
}

async function measureRows(
  bench: Bench,
  rows: readonly Row[],
  libraries: readonly string[],
): Promise<string[]> {
  const networked = libraries.filter((name) => name !== SQLITE);
  if (libraries.some(isPeer)) install(bench.peersFolder, VERSIONS);
  const tables: [Setting, string[]][] = bench.processCounts.flatMap((processes) =>
    bench.roundTripsMs.map((roundTripMs): [Setting, string[]] => [
      { roundTripMs, processes },
      networked,
    ]),
  );
  tables.push([LOCAL, libraries.filter((name) => name === SQLITE)]);
  const results = await withFixtures(bench, (fixtures) => {
    const cases = rows.flatMap((row) =>
      tables.flatMap(([setting, columns]) =>
        columns
          .filter((library) => libraryNamed(library).supports?.(row.load) ?? true)
          .map((library) => caseOf(bench, fixtures, { row, setting, library })),
      ),
    );
    return interleave(cases, bench.runs);
  });
  const figures = tables.flatMap(([setting, columns]) => report(results, rows, setting, columns));
  if (rows.every(({ load }) => load.sharesQueue)) {
    return [
      ...figures,
      "The method is that of the previous section. The Jobs cycle through the handlers.",
    ];
  }
  const settings = libraries.map((name) => {
    const { title, describe } = libraryNamed(name);
    return [title, describe(bench.settings[name] ?? {}, { isTimed: true })];
  });
  return [
    ...method(bench),
    "",
    ...figures,
    table(["library", "settings"], settings),
    ...(libraries.includes("bullmq") ? ["", await describeRedis(bench)] : []),
  ];
}

function caseOf(
  bench: Bench,
  fixtures: Fixtures,
  { row, setting, library }: { row: Row; setting: Setting; library: string },
): Case {
  const { allowed } = row;
  const jobs = jobsFor(bench, allowed, bench.windowSeconds) + allowed * RESERVED_PER_SLOT;
  const load = { ...row.load, jobs, handlerMs: HANDLER_MS };
  const name = caseName(row, setting, library);
  const backlog = {
    key: `${row.name} ${library}`,
    kind: libraryNamed(library).storage,
    seed: (location: string) => seed(bench, { name, library, location }, load),
  };
  const measure = async (direct: string): Promise<Sample> => {
    const location =
      library === SQLITE ? direct : (await fixtures.link(direct, setting.roundTripMs)).location;
    const task = { ...load, slots: SLOTS, processes: setting.processes };
    return withWorkers(bench, { name, library, location }, task, async ({ send }) => {
      await warmUp(bench, send);
      const before = await send("read");
      await sleep(bench.windowSeconds * 1000, undefined, { signal: bench.signal });
      const after = await send("read");
      await send("finish");
      const ranOut = after.succeeded > jobs - allowed ? { ranOutAt: after.succeeded } : {};
      const { perSecond, busySlots } = ratesBetween(before, after);
      return { utilization: Number((busySlots / allowed).toFixed(3)), perSecond, ...ranOut };
    });
  };
  return {
    name,
    rounds: isPeer(library) ? bench.peerRuns : bench.runs,
    measure: () => fixtures.withBacklog(backlog, measure),
  };
}

function report(
  results: Results,
  rows: readonly Row[],
  setting: Setting,
  libraries: readonly string[],
): string[] {
  if (libraries.length === 0) return [];
  const { roundTripMs, processes } = setting;
  const workers = processes === 1 ? "one process" : `${processes} processes`;
  const heading = `${setting === LOCAL ? "SQLite" : `${roundTripMs} ms round trip`}, ${workers}`;
  const titles = libraries.map((name) => libraryNamed(name).title);
  const figures = rows.map((row) => [
    row.title,
    ...libraries.map((library) => cell(results(caseName(row, setting, library)))),
  ]);
  return [`### ${heading}`, "", table(["workload", ...titles], figures), ""];
}

function cell(samples: readonly Sample[]): string {
  if (samples.length === 0) return "–";
  const mark = samples.some((sample) => "ranOutAt" in sample) ? " †" : "";
  return `${median(samples, "utilization").toFixed(2)} (${formatNumber(median(samples))}/s)${mark}`;
}

function method({ warmUpSeconds, windowSeconds, runs, peerRuns }: Bench): string[] {
  return [
    "A cell shows the median utilization and, in parentheses, the median of successful Jobs per second.",
    "Utilization is the time spent in handlers, divided by the most that the slots and limits allow.",
    `A handler waits ${HANDLER_MS} ms, and the worker processes share ${SLOTS} slots.`,
    "A proxy in its own process delays every response of the database by the round trip.",
    `A run measures ${windowSeconds} s of a stored backlog, after a warm-up of ${warmUpSeconds} s.`,
    `Runs per figure: ${runs} for Mesh and ${peerRuns} for a peer.`,
    "Runs this short do not show sustained throughput, and a small difference between libraries can be noise.",
    "A dash means that the library lacks the feature; † marks a lower bound, where the backlog ran out.",
  ];
}

function caseName(row: Row, { roundTripMs, processes }: Setting, library: string): string {
  return `${row.name}.${roundTripMs}ms.${processes}p.${library}`;
}

function isPeer(library: string): boolean {
  return library !== "mesh" && library !== SQLITE;
}
