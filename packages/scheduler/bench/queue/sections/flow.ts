import { libraryNamed } from "../libraries/catalog.ts";
import { DBOS_VERSIONS } from "../libraries/dbos.ts";
import {
  type Bench,
  type Case,
  interleave,
  measureWork,
  runTask,
  type Section,
} from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { formatNumber, ratio, summary, table } from "../report.ts";
import { query, withStorage } from "../storage.ts";
import type { Load } from "../tasks/load.ts";

const CONCURRENCY = 200;
/** DBOS has a faster claim for a limit of 1 than for any other. */
const GROUPS = { count: 1_000, limit: 1 };
const PEERS = ["pg-boss", "dbos"];

interface Variant extends Case {
  readonly title: string;
}

/** A variant, and the one that it is compared with. */
type Comparison = readonly [subject: Variant, reference: Variant];

export const flow: Section = {
  name: "flow",
  title: "Flow control",
  workloads: ["flow-unused", "groups", "blocked-group", "many-groups"],
  run: (bench) =>
    withStorage(bench, "postgres", async (location) => {
      const peers = bench.workloads.includes("groups")
        ? PEERS.filter((name) => bench.libraries.includes(name))
        : [];
      if (peers.length > 0) install(bench.peersFolder, { ...VERSIONS, ...DBOS_VERSIONS });
      const rows = await comparisons(bench, peers, location);
      const results = await interleave([...new Set(rows.flat())], bench.runs);
      const figures = rows.map(([subject, reference]) => [
        subject.title,
        summary(results(subject.name)),
        reference.title,
        summary(results(reference.name)),
        ratio(results(subject.name), [results(reference.name)]),
      ]);
      return [
        table(["Mesh", "Jobs per second", "compared with", "Jobs per second", "ratio"], figures),
        "",
        ...method(bench, peers),
      ];
    }),
};

async function comparisons(
  bench: Bench,
  peers: readonly string[],
  location: string,
): Promise<Comparison[]> {
  const { jobs, workloads } = bench;
  const variant = (name: string, title: string, load: Load, library = "mesh"): Variant => {
    const cutoffSeconds = library === "mesh" ? undefined : bench.cutoffSeconds;
    const work = { ...load, concurrency: CONCURRENCY, cutoffSeconds };
    return {
      name,
      title,
      measure: () =>
        withStorage(bench, "postgres", (empty) =>
          measureWork(bench, { name, library, location: empty }, work),
        ),
    };
  };
  const plain = variant("plain", "a plain function, no groups", { jobs });
  const grouped = variant("groups", `${formatNumber(GROUPS.count)} groups`, {
    jobs,
    groups: GROUPS,
  });
  const rows: Comparison[] = [];
  if (workloads.includes("flow-unused")) {
    const title = "`defineWork` without limits, beside 3 idle handlers with limits";
    rows.push([variant("flow-unused", title, { jobs, hasIdleLimits: true }), plain]);
  }
  if (workloads.includes("groups")) rows.push([grouped, plain]);
  for (const peer of peers) {
    const load = { jobs: peer === "dbos" ? dbosJobs(bench) : jobs, groups: GROUPS };
    rows.push([grouped, variant(peer, libraryNamed(peer).title, load, peer)]);
  }
  if (workloads.includes("blocked-group"))
    rows.push([await blockedVariant(bench, location), grouped]);
  if (workloads.includes("many-groups")) {
    const count = Math.ceil(jobs * 2.5);
    const load = { jobs: count, groups: { ...GROUPS, count } };
    rows.push([variant("many-groups", `${formatNumber(count)} groups of one Job`, load), grouped]);
  }
  return rows;
}

/** All runs share one blocked backlog. */
async function blockedVariant(bench: Bench, location: string): Promise<Variant> {
  const { jobs, history } = bench;
  const subject = { name: "blocked-group", location };
  console.error(`enqueuing ${formatNumber(history)} Jobs in one group`);
  await runTask(bench, subject, { kind: "bulk", jobs: history, isBlocked: true });
  // Otherwise autovacuum would do this work during the runs of the other variants.
  await query(location, "vacuum");
  return {
    name: subject.name,
    title: `${formatNumber(GROUPS.count)} groups, and one blocked with ${formatNumber(history)} Jobs`,
    measure: () => measureWork(bench, subject, { jobs, groups: GROUPS, concurrency: CONCURRENCY }),
  };
}

/** DBOS enqueues one Job per call, which would take most of the section's time. */
const dbosJobs = ({ jobs }: Bench): number => Math.ceil(jobs / 10);

function method(bench: Bench, peers: readonly string[]): string[] {
  return [
    `One worker drains ${formatNumber(bench.jobs)} no-op Jobs at concurrency ${CONCURRENCY}.`,
    `The Jobs are spread evenly over the groups, and each group runs ${GROUPS.limit} at a time.`,
    "The blocked group has the oldest Jobs, and an attempt that never ends holds its slot.",
    `The peers have the same groups and limit; DBOS gets ${formatNumber(dbosJobs(bench))} Jobs.`,
    `† marks a peer that was stopped after ${bench.cutoffSeconds} s with under a quarter done.`,
    ...peers.map((name) => {
      const { title, describe } = libraryNamed(name);
      return `${title}: ${describe(bench.settings[name] ?? {}, { hasGroups: true })}.`;
    }),
  ];
}
