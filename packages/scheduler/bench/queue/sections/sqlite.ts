import { type Case, interleave, measureWork, type Section } from "../measure.ts";
import { formatNumber, summary, table } from "../report.ts";
import { withStorage } from "../storage.ts";

const CONCURRENCY = 200;

const ROWS = [
  { name: "sqlite-together", title: "enqueue and work in one process", producer: "same process" },
  { name: "sqlite-drain", title: "drain a backlog", producer: undefined },
] as const;

export const sqlite: Section = {
  name: "sqlite",
  title: "SQLite",
  workloads: ROWS.map(({ name }) => name),
  async run(bench) {
    const { jobs } = bench;
    const rows = ROWS.filter(({ name }) => bench.workloads.includes(name));
    const cases: Case[] = rows.map(({ name, producer }) => ({
      name,
      measure: () =>
        withStorage(bench, "sqlite", (location) =>
          measureWork(bench, { name, location }, { jobs, producer, concurrency: CONCURRENCY }),
        ),
    }));
    const results = await interleave(cases, bench.runs);
    const figures = rows.map(({ name, title }) => [title, summary(results(name))]);
    return [
      table(["workload", "Jobs per second"], figures),
      "",
      `A run has ${formatNumber(jobs)} Jobs at concurrency ${CONCURRENCY}.`,
      "The store is a file with default options, which sync every commit.",
    ];
  },
};
