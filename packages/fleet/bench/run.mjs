// `npm run bench -w @mesh/fleet`: whole Jobs over HTTP, and the page docs/reference/benchmarks/index.md
// made of it. Takes about three minutes.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { publishSection } from "../../config/benchmark-page.mjs";
import { closeConnections, measure, measureBare } from "./http.mjs";

const { MESH_BENCH_POSTGRES_URL: postgres } = process.env;
const ROUNDS = 3;
const JOBS = 10_000;
const folder = mkdtempSync(join(tmpdir(), "mesh-bench-"));
let serial = 0;

/** A database of its own for each measurement, so that none finds what another left. */
const places = {
  SQLite: async () => ({ MESH_DATA_DIR: join(folder, `${++serial}`) }),
  async PostgreSQL() {
    const name = `fleet_bench_${++serial}`;
    const client = new pg.Client({ connectionString: postgres });
    await client.connect();
    await client.query(`create database ${name}`);
    await client.end();
    return { MESH_DATABASE_URL: postgres.replace(/[^/]+$/, name) };
  },
};

const CASES = [
  { store: "SQLite", servers: 1, callers: 32 },
  { store: "SQLite", servers: 1, callers: 256 },
  { store: "PostgreSQL", servers: 1, callers: 32 },
  { store: "PostgreSQL", servers: 1, callers: 256 },
  { store: "PostgreSQL", servers: 2, callers: 256 },
];

const median = (values) => [...values].sort((a, b) => a - b)[values.length >> 1];
const number = (value) => value.toLocaleString("en").replaceAll(",", " ");

try {
  const found = CASES.map(() => []);
  const bare = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    bare.push(await measureBare({ jobs: JOBS, callers: 256 }));
    console.log("nothing behind it", bare.at(-1));
    for (const [i, { store, servers, callers }] of CASES.entries()) {
      const settings = await places[store]();
      const result = await measure({ jobs: JOBS, nodes: 4, callers, servers, settings });
      console.log(store, servers, callers, JSON.stringify(result));
      found[i].push(result);
    }
  }
  const rows = CASES.map(({ store, servers, callers }, i) => {
    const speeds = found[i].map(({ wholeJobsPerSecond }) => wholeJobsPerSecond);
    const range = `${number(Math.min(...speeds))} to ${number(Math.max(...speeds))}`;
    const cpu = median(found[i].map(({ serverMsPerJob }) => serverMsPerJob)).toFixed(2);
    const shares = speeds.map((speed, round) => speed / bare[round]);
    const share = `${Math.round(median(shares) * 100)} %`;
    return `| ${store} | ${servers} | ${callers} | ${number(median(speeds))} | ${range} | ${share} | ${cpu} ms |`;
  });
  const commit = execFileSync("git", ["rev-parse", "--short", "HEAD"]).toString().trim();
  const model = cpus()[0].model.replace(/\s.*?(EPYC|Xeon).*/, " $1");
  const date = new Date().toISOString().slice(0, 10);
  publishSection(
    `## Fleet

Clients create one Job per HTTP request; four simulated nodes receive the Jobs and report their start and completion.
Every response waits for a durable commit.
${ROUNDS} rounds of ${number(JOBS)} Jobs; the figure is the median.

| database | servers | concurrent clients | Jobs per second | range | share of baseline | server CPU time per Job |
| --- | --- | --- | --- | --- | --- | --- |
${rows.join("\n")}

The baseline of each round, an echo server on the same framework, handles ${number(median(bare))} of the same requests per second (${number(Math.min(...bare))} to ${number(Math.max(...bare))}).
A server is single-threaded, so its CPU time per Job limits throughput.
Servers, database, clients and nodes share the cores, so a second server gains nothing here.

${model}, ${cpus().length} cores; Node.js ${process.versions.node}; commit ${commit}; ${date}.
`,
  );
} finally {
  closeConnections();
  rmSync(folder, { recursive: true, force: true });
}
