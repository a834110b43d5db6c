// `npm run chaos -w @mesh/scheduler -- --seed 1 --kills 20 --store postgres --url postgres://…`:
// kills processes at random points while schedules, Jobs and operators are at work, and then reads
// from the database whether every law was kept. The seed repeats the choices, not the timing. With
// `--crashes 5` the PostgreSQL server crashes as well; it has to be one on this machine, for tests.
// `--round-trip 3` is the latency between the processes and PostgreSQL in milliseconds; 0 is none.
// `--lose 50` is the percentage of PostgreSQL's notifications that each process never gets.
import { spawn } from "node:child_process";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { startLinkProcess } from "../test/support/link-process.ts";
import { brokenLaws } from "./laws.mjs";
import { chance } from "./random.mjs";
import { crashServer, cutConnections, dropSchema, lockTable, openTables } from "./store.mjs";
import "../../config/use-sources.ts";

const { createBalance, wrongBalance } = await import("./balance.ts");
const LEASE_SECONDS = 3;
/** How long it may take until less is left to do than ever before. */
const REST_MS = 25_000;
/** A process that has not started by then is taken as it is. */
const START_MS = 15_000;

/** Processes that are started anew whenever one of them is killed. */
function crew({ place, journal, seed, size }) {
  const faults = [];
  let started = 0;
  const start = () => {
    started += 1;
    const options = { place, journal, seed: seed * 1_000 + started, leaseSeconds: LEASE_SECONDS };
    const program = fileURLToPath(new URL("process.mjs", import.meta.url));
    const child = spawn(process.execPath, [program, JSON.stringify(options)], {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    const { pid } = child;
    let said = "";
    child.stderr.on("data", (text) => {
      said += text;
    });
    const ended = new Promise((resolve) => {
      child.on("close", (code) => {
        appendFileSync(journal, `${JSON.stringify({ type: "died", pid })}\n`);
        if (code !== null && code !== 0) faults.push(`a process ended by itself: ${said}`);
        resolve();
      });
    });
    const ready = new Promise((resolve) => child.once("message", resolve));
    const calm = new Promise((resolve) => child.on("message", (m) => m === "calm" && resolve()));
    const late = pause(START_MS, undefined, { ref: false });
    return { child, ended, calm, started: Promise.race([ready, ended, late]) };
  };
  const members = Array.from({ length: size }, start);
  return {
    faults,
    size,
    started: (index) => members[index].started,
    /** Resolves when no producer enqueues any more. */
    calm: () => Promise.all(members.map(({ calm, ended }) => Promise.race([calm, ended]))),
    async kill(index) {
      const { child, ended } = members[index];
      child.kill("SIGKILL");
      await ended;
      members[index] = start();
    },
    tell(message) {
      for (const { child } of members) if (child.connected) child.send(message);
    },
    async end(ms) {
      const late = setTimeout(() => {
        faults.push(`a process did not stop within ${ms / 1000} seconds`);
        for (const { child } of members) child.kill("SIGKILL");
      }, ms);
      await Promise.all(members.map(({ ended }) => ended));
      clearTimeout(late);
    },
  };
}

/** How much is still to be done, and that as a sentence. */
async function unrest({ read, table }) {
  const [jobs] = await read(`select count(*) as count, min(id) as first from ${table("jobs")}
    where status in ('pending', 'running') or (worker is not null and ended_at is null)`);
  const [late] = await read(`select count(*) as count, min(name) as first from ${table("schedules")}
    where waits_for_run or wake_at < ${Date.now() - 1_000}`);
  const names = [jobs.first, late.first].filter((name) => name !== null);
  return {
    count: Number(jobs.count) + Number(late.count),
    text: `${jobs.count} Jobs and ${late.count} schedules do not come to rest: ${names}`,
  };
}

async function rest(tables) {
  let least = Number.POSITIVE_INFINITY;
  for (let until = 0; ; await pause(200)) {
    const { count, text } = await unrest(tables);
    if (count === 0) return undefined;
    if (count < least) until = Date.now() + REST_MS;
    else if (Date.now() > until) return text;
    least = Math.min(least, count);
  }
}

/** One of the processes, the connections of all of them, or the server itself. */
async function strike(place, processes, { random, isCrash }) {
  if (isCrash) return crashServer(place);
  if (place.kind === "postgres" && random.happens(0.1)) await cutConnections(place);
  const index = random.below(processes.size);
  // Some die while they start.
  if (random.happens(0.8)) await processes.started(index);
  await pause(random.between(0, 1_500));
  await processes.kill(index);
}

/** Locks a table, mostly for longer than a lease, and then turns all connections read-only. */
async function obstruct(place, processes, random) {
  for (let index = 0; index < processes.size; index += 1) await processes.started(index);
  const table = random.pick(["jobs", "jobs", "schedules", "ledger"]);
  const lock = { table, ms: random.between(2_000, 8_000), processes: processes.size };
  processes.faults.push(...(await lockTable(place, lock)));
  processes.tell("read-only");
}

async function chaos(place, { seed, kills, crashes, roundTripMs, folder }) {
  const random = chance(seed);
  const journal = join(folder, "journal");
  writeFileSync(journal, "");
  const empty = await openTables(place);
  await createBalance(place, empty).finally(empty.end);
  const size = 4;
  const isDelayed = place.kind === "postgres" && roundTripMs > 0;
  const link = isDelayed ? await startLinkProcess(place.url, roundTripMs) : undefined;
  const processes = crew({ place: { ...place, url: link?.url ?? place.url }, journal, seed, size });
  const strikes = kills + crashes;
  let obstructions = 0;
  for (let left = strikes, crashesLeft = crashes; left > 0; left -= 1) {
    const isCrash = random.below(left) < crashesLeft;
    if (isCrash) crashesLeft -= 1;
    await strike(place, processes, { random, isCrash });
    // Also after the last strike, when no restart replaces the read-only connections.
    if (place.kind === "postgres" && left % 10 === 1) {
      if (isCrash) await pause(1_000);
      await obstruct(place, processes, random);
      obstructions += 1;
    }
  }
  for (let index = 0; index < size; index += 1) await processes.started(index);
  await pause(1_000);
  processes.tell("calm");
  await Promise.race([processes.calm(), pause(REST_MS, undefined, { ref: false })]);
  const calmAt = Date.now();
  const tables = await openTables(place);
  const left = await rest(tables);
  const restMs = Date.now() - calmAt;
  processes.tell("stop");
  await processes.end(15_000);
  await link?.stop();
  const entries = readFileSync(journal, "utf8").trim().split("\n").map(JSON.parse);
  const broken = [
    ...processes.faults,
    ...(left === undefined ? [] : [left]),
    ...(await brokenLaws(tables, entries)),
    ...(await wrongBalance(tables)),
  ];
  const [{ decided }] = await tables.read(
    `select sum(count) as decided from ${tables.table("ledger")}`,
  );
  await tables.end();
  const attempts = entries.filter(({ type }) => ["start", "attempt.start"].includes(type)).length;
  const struck = crashes === 0 ? `${kills} kills` : `${kills} kills and ${crashes} crashes`;
  const locks = obstructions === 0 ? "" : `, ${obstructions} table locks and failovers`;
  const taken = `${entries.filter(({ type }) => type === "leaseTaken").length} forced lease losses`;
  const figures = `${struck}${locks}, ${taken}, ${decided} occurrences, ${attempts} attempts`;
  return { broken, figures: `${figures}, at rest after ${(restMs / 1000).toFixed(1)} s` };
}

function readOptions() {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: String(Date.now() % 100_000) },
      kills: { type: "string", default: "20" },
      crashes: { type: "string", default: "0" },
      "round-trip": { type: "string", default: "3" },
      lose: { type: "string", default: "0" },
      store: { type: "string" },
      url: { type: "string", default: process.env.MESH_TEST_POSTGRES_URL },
    },
  });
  const { store, url } = values;
  const numbers = ["seed", "kills", "crashes", "round-trip", "lose"].map((name) => +values[name]);
  if (!numbers.every((number) => Number.isInteger(number) && number >= 0)) {
    throw new TypeError("--seed, --kills, --crashes, --round-trip and --lose are whole numbers");
  }
  const [seed, kills, crashes, roundTripMs, lostPercent] = numbers;
  if (![undefined, "sqlite", "postgres"].includes(store)) {
    throw new TypeError(`--store is sqlite or postgres, found ${store}`);
  }
  if (store === "postgres" && url === undefined) {
    throw new TypeError("--store postgres needs --url postgres://…");
  }
  const all = url === undefined ? ["sqlite"] : ["sqlite", "postgres"];
  const stores = store === undefined ? all : [store];
  return { seed, kills, crashes, roundTripMs, lostPercent, url, stores };
}

const { seed, kills, crashes, roundTripMs, lostPercent, url, stores } = readOptions();
for (const kind of stores) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-chaos-"));
  const place =
    kind === "sqlite"
      ? { kind, file: join(folder, "jobs.db") }
      : { kind, url, lostPercent, schema: `chaos_${process.pid}` };
  const { broken, figures } = await chaos(place, {
    ...{ seed, kills, folder },
    roundTripMs,
    crashes: kind === "postgres" ? crashes : 0,
  });
  const result = broken.length === 0 ? "every law kept" : `${broken.length} laws broken`;
  console.log(`${kind}: ${figures}; ${result} (seed ${seed})`);
  if (broken.length === 0) {
    rmSync(folder, { recursive: true });
    if (kind === "postgres") await dropSchema(place);
    continue;
  }
  for (const law of broken.slice(0, 20)) console.log(`  ${law}`);
  console.log(`  The data is left in ${place.schema ?? place.file}, and the journal in ${folder}.`);
  process.exitCode = 1;
}
