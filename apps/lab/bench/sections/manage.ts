import type { Sample } from "../base/stopwatch.ts";
import { withStorage } from "../base/storage.ts";
import { formatNumber, summary, table } from "../base/tables.ts";
import { type Bench, interleave, runTask, type Section } from "../driver/measure.ts";
import { QUERIES } from "../tasks/queries.ts";

const STORES = [
  { name: "lists-postgres", kind: "postgres", title: "PostgreSQL" },
  { name: "lists-sqlite", kind: "sqlite", title: "SQLite" },
] as const;

export const manage: Section = {
  name: "manage",
  headings: ["## Counting and listing Jobs"],
  workloads: STORES.map(({ name }) => name),
  libraries: ["mesh"],
  flags: ({ history }) => `--history ${history}`,
  async run(bench) {
    const stores = STORES.filter(({ name }) => bench.workloads.includes(name));
    const columns: (readonly Sample[])[] = [];
    for (const store of stores) columns.push(...(await measureStore(bench, store)));
    const header = stores.flatMap(({ title }) => [`${title}, waiting`, `${title}, finished`]);
    const rows = Object.keys(QUERIES).map((name) => [
      name,
      ...columns.map((samples) => summary(samples, name)),
    ]);
    return [
      `${formatNumber(bench.history)} Jobs have just been enqueued or run, without a manual vacuum.`,
      "",
      table(["milliseconds for", ...header], rows),
    ];
  },
};

function measureStore(
  bench: Bench,
  { name, kind }: (typeof STORES)[number],
): Promise<(readonly Sample[])[]> {
  return withStorage(bench, kind, async (location) => {
    const subject = { name, location };
    const cases = [{ name, measure: () => runTask(bench, subject, { kind: "queries" }) }];
    await runTask(bench, subject, { kind: "bulk", jobs: bench.history });
    const waiting = await interleave(cases, bench.runs);
    await runTask(bench, subject, { kind: "work", jobs: bench.history, concurrency: 200 });
    const finished = await interleave(cases, bench.runs);
    return [waiting(name), finished(name)];
  });
}
