import { type Bench, type Case, interleave, measureWork, type Section } from "../measure.ts";
import { formatNumber, ratio, summary, table } from "../report.ts";
import { query, withStorage } from "../storage.ts";

const CONCURRENCY = 200;

interface Row extends Case {
  readonly title: string;
}

export const scale: Section = {
  name: "scale",
  title: "Large backlogs and history",
  workloads: ["backlog", "history"],
  run: (bench) =>
    withStorage(bench, "postgres", async (location) => {
      const rows = [backlogRow(bench, "baseline", bench.jobs)];
      if (bench.workloads.includes("backlog")) {
        rows.push(backlogRow(bench, "backlog", bench.jobs * 10));
      }
      if (bench.workloads.includes("history")) rows.push(await historyRow(bench, location));
      const results = await interleave(rows, bench.runs);
      const figures = rows.map(({ name, title }) => [
        title,
        summary(results(name)),
        ratio(results(name), [results("baseline")]),
        summary(results(name), "peakMiB"),
      ]);
      return [
        table(["backlog", "Jobs per second", "ratio", "worker's peak RSS, MiB"], figures),
        "",
        `One worker drains the whole backlog from PostgreSQL at concurrency ${CONCURRENCY}.`,
        "Warm-up is a smaller share of a longer run, which favors the larger backlog.",
        "The finished Jobs are enqueued, run and vacuumed beforehand, and each run adds to them.",
      ];
    }),
};

function backlogRow(bench: Bench, name: string, jobs: number): Row {
  return {
    name,
    title: `${formatNumber(jobs)} Jobs`,
    measure: () =>
      withStorage(bench, "postgres", (location) =>
        measureWork(bench, { name, location }, { jobs, concurrency: CONCURRENCY }),
      ),
  };
}

async function historyRow(bench: Bench, location: string): Promise<Row> {
  const { jobs, history } = bench;
  const subject = { name: "history", location };
  console.error(`running ${formatNumber(history)} Jobs to build the history`);
  await measureWork(bench, subject, { jobs: history, concurrency: CONCURRENCY });
  // Otherwise autovacuum would do this work during the runs of the other rows.
  await query(location, "vacuum");
  return {
    name: subject.name,
    title: `${formatNumber(jobs)} Jobs, with ${formatNumber(history)} finished Jobs kept`,
    measure: () => measureWork(bench, subject, { jobs, concurrency: CONCURRENCY }),
  };
}
