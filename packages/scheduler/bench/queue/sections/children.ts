import { libraryNamed } from "../libraries/catalog.ts";
import { type Bench, type Case, interleave, runTask, type Section } from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { formatNumber, summary, table } from "../report.ts";
import { withStorage } from "../storage.ts";

const LIBRARIES = ["mesh", "bullmq"];
const CONCURRENCY = 200;

/** One call of `children` takes no more. */
const jobsOf = ({ jobs }: Bench): number => Math.min(jobs, 10_000);

const ROWS = [
  { name: "no-parent", hasParent: false, divisor: 1 },
  { name: "children", hasParent: true, divisor: 1 },
  { name: "few-children", hasParent: true, divisor: 10 },
];

export const children: Section = {
  name: "children",
  headings: ["### A parent and its children"],
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  flags: (bench) => `--jobs ${jobsOf(bench)}`,
  async run(bench) {
    const libraries = LIBRARIES.filter((name) => bench.libraries.includes(name));
    if (libraries.includes("bullmq")) install(bench.peersFolder, VERSIONS);
    const rows = ROWS.filter(({ name }) => bench.workloads.includes(name)).map((row) => ({
      ...row,
      jobs: Math.ceil(jobsOf(bench) / row.divisor),
    }));
    const cases = rows.flatMap(({ name, hasParent, jobs }): Case[] => {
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
    const figures = rows.map(({ name, hasParent, jobs }) => [
      `${formatNumber(jobs)} ${hasParent ? "children of one parent" : "plain Jobs"}`,
      ...libraries.map((library) => summary(results(`${name} ${library}`), "elapsedMs")),
    ]);
    const titles = libraries.map((name) => libraryNamed(name).title);
    return [
      `One process with ${CONCURRENCY} slots enqueues and runs Jobs that return a number; Mesh uses PostgreSQL.`,
      "Plain Jobs come in one bulk call.",
      "A parent reads every result, and in BullMQ it is a flow.",
      "",
      table(["from enqueue to the last completion, ms", ...titles], figures),
    ];
  },
};
