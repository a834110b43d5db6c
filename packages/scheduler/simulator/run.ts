// `npm run simulate`: runs generated scenarios, and shrinks the first that breaks a law.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import * as fc from "fast-check";
import { compareSchedulers } from "./agreement.ts";
import { shortfallsOf } from "./coverage.ts";
import { postgres, sqlite } from "./databases.ts";
import { DEFECTS } from "./defects.ts";
import { checkLaws, LAWS, type Verdict } from "./laws.ts";
import { compileLibrary } from "./process.ts";
import type { Scenario } from "./scenario.ts";
import { CYCLE_SEEDS, planOf, scenarioOf } from "./seeds.ts";
import { simulate } from "./simulate.ts";

const USAGE = `Usage: npm run simulate -w @mesh/scheduler -- [flags]

  --seed N         the first seed (random by default)
  --runs N         how many seeds to run (100)
  --cycles N       or this many cycles of ${CYCLE_SEEDS} seeds, each with every kind of scenario
  --minutes N      run seeds for this long instead
  --on TARGET      sqlite (the default), postgres at MESH_TEST_POSTGRES_URL, or test-scheduler
  --laws A,B       check only these: ${Object.keys(LAWS).join(", ")}
  --undo A,B       undo each of these fixes, or "all", and search for its defect:
                   ${Object.keys(DEFECTS).join(", ")}
  --replay FILE    run the scenario in this file, and print what happened`;

/** A failure is shrunk for at most this long. */
const SHRINK_MS = 60_000;
const FOLDER = join(import.meta.dirname, "../.results");
const TARGETS = ["sqlite", "postgres", "test-scheduler"];
const POSTGRES_URL = process.env.MESH_TEST_POSTGRES_URL ?? "";

const options = readOptions();
const program = await compileLibrary();
const passing = options.undo
  ? findDefects(options.undo)
  : options.replay
    ? replay(options.replay)
    : search();
process.exitCode = (await passing) ? 0 : 1;

function readOptions() {
  try {
    const text = { type: "string" } as const;
    const flags = {
      seed: text,
      runs: text,
      cycles: text,
      minutes: text,
      on: text,
      laws: text,
      undo: text,
      replay: text,
    };
    const { values } = parseArgs({ options: flags });
    const { on = "sqlite", replay } = values;
    const minutes = Number(values.minutes ?? Infinity);
    const seed = Number(values.seed ?? Math.floor(Math.random() * 1e9));
    const cycles = Number(values.cycles ?? 1);
    const defaultRuns = values.cycles ? cycles * CYCLE_SEEDS : values.minutes ? 1e9 : 100;
    const runs = Number(values.runs ?? defaultRuns);
    const laws = values.laws?.split(",") ?? Object.keys(LAWS);
    const unknown = laws.find((name) => !Object.hasOwn(LAWS, name));
    if (unknown !== undefined) throw new Error(`there is no law "${unknown}"`);
    const undo = values.undo === "all" ? Object.keys(DEFECTS) : values.undo?.split(",");
    const other = undo?.find((name) => !Object.hasOwn(DEFECTS, name));
    if (other !== undefined) throw new Error(`there is no fix "${other}"`);
    if (undo && (on !== "sqlite" || (replay ?? values.minutes))) {
      throw new Error("--undo cannot be combined with --on, --minutes or --replay");
    }
    if (!Number.isSafeInteger(seed)) throw new Error("--seed must be a whole number");
    if (values.cycles && values.runs) throw new Error("--cycles cannot be combined with --runs");
    if (!Number.isSafeInteger(cycles) || cycles < 1) throw new Error("--cycles must be at least 1");
    if (!Number.isSafeInteger(runs) || runs < 1) throw new Error("--runs must be at least 1");
    if (!(minutes > 0)) throw new Error("--minutes must be more than 0");
    if (!TARGETS.includes(on)) throw new Error(`--on must be one of ${TARGETS.join(", ")}`);
    if (on === "postgres" && !POSTGRES_URL) throw new Error("MESH_TEST_POSTGRES_URL is not set");
    if (on === "test-scheduler" && values.laws) throw new Error(`--laws does not apply to ${on}`);
    return { seed, runs, minutes, on, laws, undo, replay };
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    process.exit(2);
  }
}

/** Runs a scenario, and returns its journal and the verdict of these laws. */
async function judge(scenario: Scenario, laws: readonly string[], code = program) {
  if (options.on === "test-scheduler") {
    const { journal, difference: text } = await compareSchedulers(scenario);
    const violations = text === undefined ? [] : [{ law: "agreement", text }];
    return { journal, violations, cases: new Map() };
  }
  const database = options.on === "postgres" ? postgres(POSTGRES_URL) : sqlite;
  const journal = await simulate(code, scenario, database);
  return { journal, ...checkLaws(journal, laws) };
}

async function search(): Promise<boolean> {
  const endAt = performance.now() + options.minutes * 60_000;
  let attempts = 0;
  let runs = 0;
  const judged: Verdict["cases"][] = [];
  for (; runs < options.runs && performance.now() < endAt; runs += 1) {
    const seed = options.seed + runs;
    let { laws } = options;
    const { kind, scenarios } = planOf(seed);
    const shrinkUntil = performance.now() + SHRINK_MS;
    const holds = fc.property(scenarios, async (scenario) => {
      fc.pre(performance.now() < shrinkUntil);
      const { journal, violations, cases } = await judge(scenario, laws);
      judged.push(cases);
      attempts += journal.attempts.length;
      const [violation] = violations;
      if (violation === undefined) return;
      // Shrinking keeps to the law that was broken first.
      laws = [violation.law];
      throw new Error(violation.text);
    });
    const { promise: details, resolve } = Promise.withResolvers<fc.RunDetails<[Scenario]>>();
    await fc.assert(holds, {
      seed,
      numRuns: 1,
      noDefaultPlugins: true,
      plugins: [fc.unbiased(), () => ({ onAllRunsComplete: resolve })],
    });
    const { counterexample, errorInstance } = await details;
    if (counterexample === null) continue;
    const file = join(FOLDER, `scenario-${seed}.json`);
    mkdirSync(FOLDER, { recursive: true });
    writeFileSync(file, format(counterexample[0]));
    const { message } = errorInstance as Error;
    console.log(`Seed ${seed} (${kind}) breaks the law "${laws}": ${message}`);
    console.log(
      `\n${format(counterexample[0])}\nRepeat it with --on ${options.on} --replay ${file}`,
    );
    return false;
  }
  console.log(`${runs} seeds from ${options.seed} kept the laws in ${attempts} attempts.`);
  // On PostgreSQL, some laws excuse every case because a notification can be late.
  if (runs < CYCLE_SEEDS || options.on !== "sqlite") return true;
  const shortfalls = shortfallsOf(judged, options.laws);
  for (const text of shortfalls) console.log(text);
  return shortfalls.length === 0;
}

/** A defect counts as found by a seed that breaks a law with it, and none without it. */
async function findDefects(names: readonly string[]): Promise<boolean> {
  let found = 0;
  for (const name of names) {
    const broken = await compileLibrary(DEFECTS[name]);
    let result = `not found in ${options.runs} seeds`;
    for (let seed = options.seed; seed < options.seed + options.runs; seed += 1) {
      const scenario = await scenarioOf(seed);
      const [violation] = (await judge(scenario, options.laws, broken)).violations;
      if (!violation || (await judge(scenario, options.laws)).violations.length > 0) continue;
      result = `seed ${seed} breaks the law "${violation.law}": ${violation.text.split("\n")[0]}`;
      found += 1;
      break;
    }
    console.log(`${name}: ${result}`);
  }
  console.log(`Found ${found} of ${names.length} defects.`);
  return found === names.length;
}

/** JSON with one step on each line. */
function format({ steps, ...rest }: Scenario): string {
  const lines = steps.map((step) => `  ${JSON.stringify(step)}`).join(",\n");
  return `${JSON.stringify(rest).slice(0, -1)},"steps":[\n${lines}\n]}\n`;
}

async function replay(file: string): Promise<boolean> {
  const { journal, violations } = await judge(JSON.parse(readFileSync(file, "utf8")), options.laws);
  const { calls, attempts, faults } = journal;
  const entries = [
    ...calls.map((call) => ({
      ...call,
      text: `${call.method}: ${call.error ?? JSON.stringify(call.result) ?? ""}`,
    })),
    ...attempts.map((one) => ({
      ...one,
      text: `${one.runId} in process ${one.process} ${one.outcome} ${one.abortCode ?? ""}`,
    })),
    ...faults.map((fault) => ({ ...fault, text: fault.kind })),
  ];
  for (const { from, to, text } of entries.sort((a, b) => a.from - b.from)) {
    console.log(`${from.toFixed(1).padStart(9)} to ${to.toFixed(1).padStart(9)} ms  ${text}`);
  }
  for (const { law, text } of violations) console.log(`Breaks the law "${law}": ${text}`);
  return violations.length === 0;
}
