import { withStorage } from "../base/storage.ts";
import { formatNumber, summary, table } from "../base/tables.ts";
import { type Bench, interleave, type Results, runTask, type Section } from "../driver/measure.ts";
import { VIEWS } from "../tasks/dashboard.ts";
import type { Task } from "../tasks/task.ts";

const STORES = [
  { name: "dashboard-postgres", kind: "postgres", title: "PostgreSQL" },
  { name: "dashboard-sqlite", kind: "sqlite", title: "SQLite" },
] as const;

const COST_ROWS = {
  lostMs: "worker time lost per refresh, ms",
  costPercent: "share of worker time, %",
};

interface Measured {
  readonly title: string;
  readonly views: Results;
  readonly drains: Results;
}

export const dashboard: Section = {
  name: "dashboard",
  headings: ["## Dashboard"],
  workloads: STORES.map(({ name }) => name),
  libraries: ["mesh"],
  flags: ({ history }) => `--history ${history}`,
  async run(bench) {
    const stores: Measured[] = [];
    for (const store of STORES) {
      if (bench.workloads.includes(store.name)) stores.push(await measureStore(bench, store));
    }
    const titles = stores.map(({ title }) => title);
    const times = Object.keys(VIEWS).map((name) => [
      name,
      ...stores.map(({ views }) => summary(views("views"), name)),
    ]);
    const costs = Object.entries(COST_ROWS).map(([field, title]) => [
      title,
      ...stores.map(({ drains }) => summary(drains("watched"), field)),
    ]);
    return [
      `The store holds ${formatNumber(bench.history)} Jobs, of which half have finished and two fifths wait in one group.`,
      "A time covers all requests of the view, with nothing cached and no worker running.",
      "",
      table(["milliseconds for", ...titles], times),
      "",
      `The process that serves the dashboard then drains ${formatNumber(drainedJobs(bench))} more empty Jobs, alternating seconds with and without a refresh of the overview.`,
      "The share is that loss divided by the time between the refreshes of an open overview.",
      "",
      table(["cost of an open overview", ...titles], costs),
    ];
  },
};

/** A drain should last several times as long as a response is cached. */
const drainedJobs = ({ history }: Bench): number => history * 0.75;

function measureStore(
  bench: Bench,
  { name, kind, title }: (typeof STORES)[number],
): Promise<Measured> {
  return withStorage(bench, kind, async (location) => {
    const run = (task: Task) => runTask(bench, { name, location }, task);
    const compare = (tasks: Readonly<Record<string, Task>>): Promise<Results> => {
      const cases = Object.entries(tasks).map(([name, task]) => ({
        name,
        measure: () => run(task),
      }));
      return interleave(cases, bench.runs);
    };
    await run({ kind: "incident", jobs: bench.history });
    const views = await compare({ views: { kind: "views" } });
    const jobs = drainedJobs(bench);
    const drains = await compare({ watched: { kind: "watched", jobs } });
    return { title, views, drains };
  });
}
