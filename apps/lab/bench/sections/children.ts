import { withStorage } from "../base/storage.ts";
import { formatNumber, summary, table } from "../base/tables.ts";
import { type Bench, type Case, interleave, runTask, type Section } from "../driver/measure.ts";
import { libraryNamed } from "../libraries/catalog.ts";

const LIBRARIES = ["mesh", "bullmq"];
const CONCURRENCY = 200;

/** One call of `children` takes no more. */
const jobsOf = ({ jobs }: Bench): number => Math.min(jobs, 10_000);

const ROWS = [
  { name: "no-parent", hasParent: false },
  { name: "children", hasParent: true },
];

export const children: Section = {
  name: "children",
  headings: ["### A parent and its children"],
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  flags: (bench) => `--jobs ${jobsOf(bench)}`,
  async run(bench) {
    const { libraries } = bench;
    const rows = ROWS.filter(({ name }) => bench.workloads.includes(name));
    const jobs = jobsOf(bench);
    const cases = rows.flatMap(({ name, hasParent }): Case[] => {
      const task = { kind: "fan-out", jobs, hasParent, concurrency: CONCURRENCY } as const;
      return libraries.map((library) => ({
        name: `${name} ${library}`,
        measure: () =>
          withStorage(bench, libraryNamed(library).storage, (location) =>
            runTask(bench, { name, library, location }, task),
          ),
      }));
    });
    const results = await interleave(cases, bench.runs);
    const figures = rows.map(({ name, hasParent }) => [
      `${formatNumber(jobs)} ${hasParent ? "children of one parent" : "plain Jobs in one bulk call"}`,
      ...libraries.map((library) => summary(results(`${name} ${library}`), "elapsedMs")),
    ]);
    const titles = libraries.map((name) => libraryNamed(name).title);
    return [
      `One process with ${CONCURRENCY} slots enqueues and runs Jobs that return a number; Mesh uses PostgreSQL.`,
      "A parent reads every result, and in BullMQ it is a flow.",
      "",
      table(["from enqueue to the last completion, ms", ...titles], figures),
    ];
  },
};
