import { setTimeout as sleep } from "node:timers/promises";
import type { Sample } from "../base/stopwatch.ts";
import { type Fixtures, withFixtures } from "../base/storage.ts";
import { formatNumber, median, table } from "../base/tables.ts";
import { type Bench, type Case, interleave, type Section } from "../driver/measure.ts";
import {
  HANDLER_MS,
  jobsFor,
  ROUND_TRIP_MS,
  ratesBetween,
  seed,
  warmUp,
  withWorkers,
} from "../driver/workers.ts";
import { libraryNamed } from "../libraries/catalog.ts";
import { SLOTS } from "../libraries/library.ts";
import type { Load } from "../libraries/load.ts";

const LIBRARIES = ["mesh", "graphile-worker", "pg-boss", "bullmq-postgres", "bullmq"];
/** graphile-worker and pg-boss reserve this many Jobs, and the backlog must not run out. */
const RESERVED_PER_SLOT = 10;

interface Row {
  readonly name: string;
  readonly title: string;
  readonly load: Omit<Load, "jobs">;
  /** The most handlers that the slots and limits allow at a time. */
  readonly allowed: number;
  /** How many worker processes share the slots. By default one. */
  readonly processes?: number;
}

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
    title: "200 tenants",
    load: { groups: { count: 200, limit: 1 } },
    allowed: SLOTS,
  },
  {
    name: "ten-limited-handlers",
    title: "ten handlers, each limited to 5",
    load: { handlers: 10, globalLimit: 5 },
    allowed: SLOTS,
  },
  {
    name: "four-processes",
    title: "the same in four processes",
    load: { handlers: 10, globalLimit: 5 },
    allowed: SLOTS,
    processes: 4,
  },
  {
    name: "one-ordered-group",
    title: "one ordered group",
    load: { groups: { count: 1, limit: 1 }, isOrdered: true },
    allowed: 1,
  },
];

export const backlog: Section = {
  name: "backlog",
  headings: ["## How far does it go?"],
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  flags: ({ warmUpSeconds, windowSeconds }) =>
    `--warm-up ${warmUpSeconds} --window ${windowSeconds}`,
  async run(bench) {
    const rows = ROWS.filter(({ name }) => bench.workloads.includes(name));
    const { libraries } = bench;
    const results = await withFixtures(bench, (fixtures) => {
      const cases = rows.flatMap((row) =>
        libraries
          .filter((library) => libraryNamed(library).supports?.(row.load) ?? true)
          .map((library) => caseOf(bench, fixtures, row, library)),
      );
      return interleave(cases, bench.runs);
    });
    const figures = table(
      ["Jobs per second (utilization)", ...libraries.map((name) => libraryNamed(name).title)],
      rows.map((row) => [
        row.title,
        ...libraries.map((library) => cell(results(caseName(row, library)))),
      ]),
    );
    return [
      `One process with ${SLOTS} slots drains a backlog of ${HANDLER_MS} ms Jobs, with a ${ROUND_TRIP_MS} ms round trip to the database.`,
      "Utilization is the time spent in handlers, which grows when the processor is busy, divided by the most that slots and limits allow.",
      "",
      figures,
      ...(figures.includes("†") ? ["", "† A lower bound, because the backlog ran out."] : []),
    ];
  },
};

function caseOf(bench: Bench, fixtures: Fixtures, row: Row, library: string): Case {
  const { allowed, processes = 1 } = row;
  const jobs = jobsFor(bench, allowed, bench.windowSeconds) + allowed * RESERVED_PER_SLOT;
  const load = { ...row.load, jobs, handlerMs: HANDLER_MS };
  const name = caseName(row, library);
  const stored = {
    key: JSON.stringify([library, load]),
    kind: libraryNamed(library).storage,
    seed: (location: string) => seed(bench, { name, library, location }, load),
  };
  const measure = async (direct: string): Promise<Sample> => {
    const location = await fixtures.link(direct, ROUND_TRIP_MS);
    const task = { ...load, slots: SLOTS, processes };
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
  return { name, measure: () => fixtures.withBacklog(stored, measure) };
}

function cell(samples: readonly Sample[]): string {
  if (samples.length === 0) return "–";
  const mark = samples.some((sample) => "ranOutAt" in sample) ? " †" : "";
  const percent = Math.round(median(samples, "utilization") * 100);
  return `${formatNumber(median(samples))} (${percent}%)${mark}`;
}

function caseName(row: Row, library: string): string {
  return `${row.name}.${library}`;
}
