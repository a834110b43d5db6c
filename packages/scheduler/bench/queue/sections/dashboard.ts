import { type Bench, interleave, type Results, runTask, type Section } from "../measure.ts";
import { formatNumber, summary, table } from "../report.ts";
import { withStorage } from "../storage.ts";
import { VIEWS } from "../tasks/dashboard.ts";
import type { Task } from "../tasks/task.ts";

const STORES = [
  { name: "dashboard-postgres", kind: "postgres", title: "PostgreSQL" },
  { name: "dashboard-sqlite", kind: "sqlite", title: "SQLite" },
] as const;

const COST_HEADER = [
  "an open overview on",
  "Jobs per second without it",
  "worker time lost per refresh, ms",
  "seconds between refreshes",
  "cost in %",
];

interface Measured {
  readonly title: string;
  readonly views: Results;
  readonly drains: Results;
}

export const dashboard: Section = {
  name: "dashboard",
  headings: ["## Dashboard"],
  workloads: STORES.map(({ name }) => name),
  async run(bench) {
    const stores: Measured[] = [];
    for (const store of STORES) {
      if (bench.workloads.includes(store.name)) stores.push(await measureStore(bench, store));
    }
    const header = stores.flatMap(({ title }) => [title, `${title}, \`redact\``]);
    const times = Object.keys(VIEWS).map((name) => [
      name,
      ...stores.flatMap(({ views }) => [
        summary(views("plain"), name),
        summary(views("redact"), name),
      ]),
    ]);
    const costs = stores.map(({ title, drains }) => [
      title,
      ...["perSecond", "lostMs", "intervalSeconds", "costPercent"].map((field) =>
        summary(drains("watched"), field),
      ),
    ]);
    return [
      table(["milliseconds", ...header], times),
      "",
      `Of ${formatNumber(bench.history)} Jobs, 48% have succeeded, 2% have failed and 1% are in backoff.`,
      "The rest is queued: four fifths in one group, and the others in a group each.",
      "A time covers all requests of the view, on a new connection pool with nothing cached and no worker running.",
      "",
      table(COST_HEADER, costs),
      "",
      `Each run adds ${formatNumber(drainedJobs(bench))} empty Jobs to that store and drains them, in the process that serves the dashboard.`,
      "Identical drains differ by more than the cost, so a run alternates seconds with and without an uncached refresh, and compares the Jobs that succeed in them.",
      "It then keeps the overview open, and divides the time lost per refresh by the time between refreshes.",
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
    const views = await compare({
      plain: { kind: "views", redact: [] },
      redact: { kind: "views", redact: ["text"] },
    });
    const jobs = drainedJobs(bench);
    const drains = await compare({ watched: { kind: "watched", jobs } });
    return { title, views, drains };
  });
}
