import { withStorage } from "../base/storage.ts";
import { formatNumber, summary, table } from "../base/tables.ts";
import { type Case, interleave, runTask, type Section } from "../driver/measure.ts";
import { CALLERS } from "../libraries/load.ts";

const ROWS = [
  { name: "minimal", title: "a bare `INSERT` into a table with four columns and two indexes" },
  { name: "insert", title: "a bare `INSERT` into `mesh.jobs`" },
  { name: "enqueue", title: "`enqueue(job, { transaction })`" },
] as const;

export const transactions: Section = {
  name: "transactions",
  headings: ["## Enqueue in the caller's transaction"],
  workloads: ["transactions"],
  libraries: ["mesh"],
  async run(bench) {
    // One commit per Job is several times slower than the batched workloads.
    const commits = Math.ceil(bench.jobs / 4);
    const cases: Case[] = ROWS.map(({ name }) => ({
      name,
      measure: () =>
        withStorage(bench, "postgres", (location) =>
          runTask(bench, { name, location }, { kind: "transactions", statement: name, commits }),
        ),
    }));
    const results = await interleave(cases, bench.runs);
    const figures = ROWS.map(({ name, title }) => [title, summary(results(name))]);
    return [
      `${CALLERS} callers with a connection each share ${formatNumber(commits)} transactions.`,
      "Each transaction writes one application row and one Job; no worker runs.",
      "",
      table(["Job written by", "commits per second"], figures),
    ];
  },
};
