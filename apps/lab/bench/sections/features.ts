// `npm run bench:features`. To add a feature, add a row to a file in rows/.
import { spawnSync } from "node:child_process";
import { availableParallelism, cpus, homedir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { startPostgres } from "../../src/postgres.ts";
import { startRedis } from "../../src/redis.ts";
import { FEATURES, SECTIONS } from "../features/catalog.ts";
import {
  type Feature,
  PEER_VERSIONS,
  peersOf,
  type System,
  storesOf,
} from "../features/feature.ts";
import type { Usage } from "../features/trial.ts";
import { install } from "../peers.ts";
import { type Child, startChild } from "../processes.ts";
import { type Outcome, publish, type Results, renderSection } from "../report/features.ts";
import { type Fixtures, query, type StorageKind, withFixtures } from "../storage.ts";

const FLAGS = {
  runs: { type: "string", default: "3" },
  limit: { type: "string", default: "20" },
  scale: { type: "string", default: "1" },
  peers: { type: "string", default: join(homedir(), ".cache/mesh-bench-peers") },
  "no-peers": { type: "boolean", default: false },
  fsync: { type: "boolean", default: false },
  write: { type: "boolean", default: false },
  help: { type: "boolean" },
} as const;

const USAGE = `Usage: npm run bench:features -- [flags] [SECTION | ROW]...

  --runs N         runs per figure (${FLAGS.runs.default})
  --limit SECONDS  report a run that takes longer as timed out (${FLAGS.limit.default})
  --scale FACTOR   multiply every size (${FLAGS.scale.default})
  --peers FOLDER   install the peers here (${FLAGS.peers.default})
  --no-peers       measure only Mesh
  --fsync          let PostgreSQL sync every commit
  --write          rewrite these sections of docs/reference/benchmarks/features.md

Sections and their rows:
${SECTIONS.map(({ name, features }) => `  ${name}: ${features.map((row) => row.name).join(", ")}`).join("\n")}`;

const STORAGE: Readonly<Record<System, StorageKind>> = {
  postgres: "postgres",
  sqlite: "sqlite",
  memory: "sqlite",
  bullmq: "redis",
  pgBoss: "postgres",
  graphile: "postgres",
  dbos: "postgres",
};

interface Bench {
  readonly fixtures: Fixtures;
  readonly postgresPort: string;
  readonly peersFolder: string;
  readonly limitSeconds: number;
  readonly signal: AbortSignal;
  /** A process for each system, which stays warm from row to row. */
  readonly children: Map<System, Child>;
}

async function main(args: string[], signal: AbortSignal): Promise<void> {
  const { values, positionals } = parseArgs({ args, options: FLAGS, allowPositionals: true });
  if (values.help) return console.log(USAGE);
  const runs = Math.ceil(positive("runs", values.runs));
  const [scale, limitSeconds] = [positive("scale", values.scale), positive("limit", values.limit)];
  const hasPeers = !values["no-peers"];
  const selected = select(positionals);
  const hasRows = positionals.some((name) => FEATURES.some((row) => row.name === name));
  if (values.write && (hasRows || !hasPeers)) {
    throw new Error("--write replaces whole sections; name no rows, and omit --no-peers");
  }
  const peersFolder = resolve(process.env.INIT_CWD ?? ".", values.peers);
  if (hasPeers) install(peersFolder, PEER_VERSIONS);

  await using cleanup = new AsyncDisposableStack();
  const stop = (service: { stop(): Promise<void> }): Promise<void> => service.stop();
  const { url } = cleanup.adopt(await startPostgres({ isDurable: values.fsync }), stop);
  const redisUrl = hasPeers ? cleanup.adopt(await startRedis(), stop).url : undefined;
  const flags = `--runs ${runs}${values.fsync ? " --fsync" : ""}${scale === 1 ? "" : ` --scale ${scale}`}`;
  const method = `Flags: \`${flags}\`.\n${await describeEnvironment(url)}`;
  const children = new Map<System, Child>();
  cleanup.defer(() => {
    for (const child of children.values()) child.kill();
  });

  const outcomes = new Map<string, Outcome>();
  const results: Results = (...key) => outcomes.get(key.join());
  const sizeOf = ({ size }: Feature, factor: number): number => Math.ceil(size * scale) * factor;
  await withFixtures({ databaseUrl: url, redisUrl, peersFolder }, async (fixtures) => {
    const postgresPort = new URL(url).port;
    const bench = { fixtures, postgresPort, peersFolder, limitSeconds, signal, children };
    for (const section of SECTIONS) {
      const features = section.features.filter((feature) => selected.has(feature.name));
      for (const feature of features) {
        const systems = [...storesOf(feature), ...(hasPeers ? peersOf(feature) : [])];
        for (const { system, factor } of interleave(systems, runs)) {
          const earlier = results(feature.name, system, factor) ?? [];
          if (typeof earlier === "string") continue;
          const sample = await measure(bench, feature, system, sizeOf(feature, factor));
          const outcome = typeof sample === "string" ? sample : [...earlier, sample];
          outcomes.set([feature.name, system, factor].join(), outcome);
        }
      }
      if (features.length === 0) continue;
      const text = `${renderSection({ ...section, features }, results, sizeOf)}\n\n${method}`;
      console.log(`${text}\n`);
      if (values.write) publish(text);
    }
  });
  if (outcomes.values().some((outcome) => outcome === "failed")) throw new Error("a row failed");
}

/** Returns the names of the rows that `names` selects, and of their yardsticks. */
function select(names: readonly string[]): ReadonlySet<string> {
  const named = names.flatMap((name) => {
    const section = SECTIONS.find((one) => one.name === name);
    const features = section?.features ?? FEATURES.filter((one) => one.name === name);
    if (features.length > 0) return features;
    throw new Error(`no section or row is named "${name}"; --help lists them`);
  });
  const features = names.length > 0 ? named : FEATURES;
  return new Set(features.flatMap(({ name, yardstick }) => [name, yardstick ?? name]));
}

/** Reverses the systems each round to cancel out drift. The larger size warms up for the smaller. */
function interleave(
  systems: readonly System[],
  rounds: number,
): readonly { system: System; factor: number }[] {
  return Array.from({ length: rounds }, (_, round) => (round % 2 ? systems.toReversed() : systems))
    .flat()
    .flatMap((system) => [10, 1].map((factor) => ({ system, factor })));
}

async function measure(
  { fixtures, postgresPort, peersFolder, limitSeconds, signal, children }: Bench,
  { name, isCold }: Feature,
  system: System,
  size: number,
): Promise<Usage | "timed out" | "failed"> {
  const child = (): Child =>
    children.getOrInsertComputed(system, () => startChild(postgresPort, { isLeader: true }));
  const discard = (): void => {
    children.get(system)?.kill();
    children.delete(system);
  };
  const seed = (location: string): Promise<void> =>
    child().ask({ kind: "install", target: { system, location, peersFolder } }, signal);
  const startedAt = performance.now();
  const backlog = { key: system, kind: STORAGE[system], seed };
  const sample = await fixtures.withBacklog(backlog, async (location) => {
    if (isCold) discard();
    const timeout = AbortSignal.timeout(Math.ceil(limitSeconds * 1000));
    const target = { system, location, peersFolder };
    try {
      const request = { kind: "measure", target, feature: name, size } as const;
      return await child().ask<Usage>(request, AbortSignal.any([signal, timeout]));
    } catch {
      discard();
      signal.throwIfAborted();
      return timeout.aborted ? "timed out" : "failed";
    }
  });
  const figure = typeof sample === "string" ? sample : `${sample.ms.toPrecision(3)} ms per unit`;
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  console.error(`${name}, ${system}, N = ${size}: ${figure} (${seconds} s)`);
  return sample;
}

async function describeEnvironment(postgresUrl: string): Promise<string> {
  const git = spawnSync("git", ["rev-parse", "--short", "HEAD"]);
  const facts = [
    `${cpus()[0]?.model.trim()}, ${availableParallelism()} cores`,
    `Node.js ${process.versions.node}`,
    `PostgreSQL ${(await query(postgresUrl, "show server_version")).split(" ")[0]}`,
    `commit ${git.status === 0 ? git.stdout.toString().trim() : "unknown"}`,
    new Date().toISOString().slice(0, 10),
  ];
  return `${facts.join("; ")}.`;
}

function positive(flag: string, text: string): number {
  if (Number.isFinite(Number(text)) && Number(text) > 0) return Number(text);
  throw new Error(`--${flag}: "${text}" is not a positive number`);
}

// An interrupt fails the current run, which then stops the processes and servers.
const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupt.abort());
try {
  await main(process.argv.slice(2), interrupt.signal);
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
