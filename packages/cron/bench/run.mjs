// `npm run bench -w @mesh/cron`: this package beside its peers, the same work in one process, and
// the table docs/reference/benchmarks/index.md made of it.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { cpus } from "node:os";
import { measure } from "mitata";
import { publishSection } from "../../config/benchmark-page.mjs";
import { engineZones, nextOccurrence, parseCron } from "../dist/index.js";
import { bundleSizes } from "./bundles.mjs";
import { peers } from "./peers.mjs";

process.env.TZ = "UTC";
const START = Date.UTC(2026, 5, 1);
const INSTANTS = Array.from({ length: 1024 }, (_, index) => START + index * 33_333_333);
const DATES = INSTANTS.map((instant) => new Date(instant));
const BELGRADE = "Europe/Belgrade";
const LEAP = "0 0 29 2 *";
const SPARSE = "15,45 8-18/2 1-15 */3 *";
const WORKDAYS = "0 9 * * 1-5";

const sink = { value: undefined };
let turn = 0;
/** The instants in the form that a library takes; numbers where it takes them. */
const instantsFor = (peer) => (peer.numbers ? INSTANTS : DATES);

/** Nanoseconds a call: the lowest of three medians, since the machine has other work too. */
async function time(work, share = 1, options = {}) {
  const medians = [];
  for (let turn = 0; turn < 3; turn++) {
    const stats = await measure(work, { min_cpu_time: 150e6, ...options });
    medians.push(stats.p50 / share);
  }
  return Math.min(...medians);
}

const next = (text, zone) => (peer) => {
  const schedule = peer.prepare(text, zone);
  const instants = instantsFor(peer);
  return time(() => {
    sink.value = peer.next(schedule, instants[turn++ & 1023]);
  });
};

/** Ten thousand different schedules: minute and hour vary, half of them only on workdays. */
const MANY = Array.from(
  { length: 10_000 },
  (_, i) => `${i % 60} ${Math.floor(i / 60) % 24} * * ${i % 2 ? "1-5" : `${i % 7}`}`,
);

const ROWS = [
  {
    work: `parse \`${WORKDAYS}\``,
    run: (peer) =>
      time(() => {
        sink.value = peer.parse(WORKDAYS);
      }),
  },
  {
    work: "next, UTC `*/5 * * * *`",
    zone: "UTC",
    run: next("*/5 * * * *", "UTC"),
  },
  {
    work: `next, Belgrade \`${WORKDAYS}\``,
    run: next(WORKDAYS, BELGRADE),
  },
  { work: `next, Belgrade \`${SPARSE}\``, run: next(SPARSE, BELGRADE) },
  { work: `next, Belgrade \`${LEAP}\``, run: next(LEAP, BELGRADE) },
  {
    work: `1000 in a row, Belgrade \`${WORKDAYS}\`, each`,
    run: (peer) => {
      const schedule = peer.prepare(WORKDAYS, BELGRADE);
      return time(() => {
        sink.value = peer.take(schedule, instantsFor(peer)[0], 1000);
      }, 1000);
    },
  },
  {
    work: `match, Belgrade \`${WORKDAYS}\``,
    needs: "match",
    run: (peer) => {
      const schedule = peer.prepare(WORKDAYS, BELGRADE);
      const instants = instantsFor(peer);
      return time(() => {
        sink.value = peer.match(schedule, instants[turn++ & 1023]);
      });
    },
  },
  {
    work: "parse + next of 10 000 schedules, Belgrade, each",
    run: (peer) =>
      time(
        () => {
          for (const text of MANY)
            sink.value = peer.next(peer.prepare(text, BELGRADE), instantsFor(peer)[0]);
        },
        MANY.length,
        { min_samples: 3, warmup_samples: 1, batch_samples: 1 },
      ),
  },
  {
    work: "next of the impossible `0 0 30 2 *`, Belgrade",
    run: async (peer) => {
      if (peer.endless) return "never returns";
      let schedule;
      try {
        schedule = peer.prepare("0 0 30 2 *", BELGRADE);
      } catch {
        return "rejected when parsed";
      }
      return time(() => {
        try {
          sink.value = peer.next(schedule, instantsFor(peer)[turn++ & 1023]);
        } catch (error) {
          sink.value = error;
        }
      });
    },
  },
];

async function firstUse() {
  const names = Intl.supportedValuesOf("timeZone");
  const cron = parseCron("0 9 * * *");
  nextOccurrence(cron, START, { timeZone: names[0], zones: engineZones() });
  const times = names.slice(1, 201).map((timeZone) => {
    const from = process.hrtime.bigint();
    nextOccurrence(cron, START, { timeZone });
    return Number(process.hrtime.bigint() - from);
  });
  return times.sort((a, b) => a - b)[100];
}

/** Bytes that a `nextOccurrence` on numbers leaves behind: the number that it returns. */
function bytesEach() {
  const cron = parseCron(WORKDAYS);
  const options = { timeZone: BELGRADE };
  const count = 100_000;
  const run = () => {
    let sum = 0;
    for (let i = 0; i < count; i++) sum += nextOccurrence(cron, INSTANTS[i & 1023], options);
    sink.value = sum;
  };
  run();
  run();
  globalThis.gc();
  const before = process.memoryUsage().heapUsed;
  run();
  return (process.memoryUsage().heapUsed - before) / count;
}

function show(value) {
  if (typeof value !== "number") return value ?? "–";
  if (value < 1000) return `${value.toPrecision(3)} ns`;
  return value < 1e6 ? `${(value / 1e3).toPrecision(3)} µs` : `${(value / 1e6).toPrecision(3)} ms`;
}

const names = Object.keys(peers);
const lines = [];
for (const row of ROWS) {
  const cells = [];
  for (const name of names) {
    const peer = peers[name];
    const zone = row.zone ?? BELGRADE;
    const able =
      (!peer.zones || peer.zones.includes(zone) || row === ROWS[0]) &&
      (!row.needs || peer[row.needs]);
    const value = able ? await row.run(peer) : undefined;
    cells.push(value);
    console.log(row.work, name, show(value));
  }
  lines.push(`| ${row.work} | ${cells.map(show).join(" | ")} |`);
}
const first = await firstUse();

const allocated = bytesEach().toFixed(0);

const require = createRequire(import.meta.url);
const versionOf = (name) => {
  if (name === "@mesh/cron")
    return JSON.parse(readFileSync(new URL("../package.json", import.meta.url))).version;
  let folder = new URL(".", import.meta.resolve(name));
  for (;;) {
    try {
      const found = JSON.parse(readFileSync(new URL("package.json", folder)));
      if (found.name === name) return found.version;
    } catch {}
    folder = new URL("..", folder);
  }
};
const commit = execFileSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" }).trim();
const sizes = (await bundleSizes()).map(
  ({ name, gzip, nodeOnly }) => `| ${name}${nodeOnly ? " (Node.js only)" : ""} | ${gzip} |`,
);
const mitata = JSON.parse(readFileSync(require.resolve("mitata/package.json"))).version;
const page = `## Cron

All libraries do the same work in one process; a figure is the lowest of three medians.
Instants rotate over 1024 values through 13 months, as numbers for Mesh and as \`Date\` objects for the others.
cron-schedule supports only the process's time zone, and node-cron's matcher is called directly, because its API searches only from now.

| benchmark | ${names.map((name) => `${name} ${versionOf(name)}`).join(" | ")} |
| --- | ${names.map(() => "---").join(" | ")} |
${lines.join("\n")}

Mesh reads a table of each time zone once, so the first use of a zone takes ${show(first)} (median of 200).
A \`nextOccurrence\` call on numbers allocates ${allocated} bytes (one run of 100 000 calls).

The bundles hold one typical use, minified by esbuild and compressed by gzip at level 9.

| bundle | bytes gzipped |
| --- | --- |
${sizes.join("\n")}

${cpus()[0].model.trim()}, ${cpus().length} cores, ${process.platform} ${process.arch}; Node.js ${process.versions.node}, zone data ${process.versions.tz}; mitata ${mitata}; commit ${commit}; ${new Date().toISOString().slice(0, 10)}.
`;
publishSection(page);
