// Decisions per second, side by side; writes docs/reference/benchmarks/index.md.
// Run by `npm run bench -w @mesh/concurrency`, which builds first.
import { cpus } from "node:os";
import { createSchedule, decideSchedule, explainDecision } from "@mesh/concurrency";
import { do_not_optimize } from "mitata";
import { publishSection } from "../../config/benchmark-page.mjs";

const MINUTE = 60_000;
const now = Date.UTC(2026, 9, 13, 12);

function scheduleWith(spec, minutesBehind) {
  const full = { name: "report", schedule: "* * * * *", ...spec };
  const state = createSchedule(full, { uid: "s1", now: now - 1_000 * MINUTE });
  return { ...state, lastScheduleAt: now - minutesBehind * MINUTE };
}

const one = scheduleWith({}, 1);
const hundred = scheduleWith({}, 100);
const yearBehind = scheduleWith({ missed: "Latest" }, 525_600);
const idle = scheduleWith({ schedule: "0 9 * * 1-5" }, 0);
const decided = decideSchedule(one, [], { now });

const rows = [
  ["decide, one due, UTC", () => decideSchedule(one, [], { now })],
  ["decide, nothing due", () => decideSchedule(idle, [], { now })],
  ["decide, 100 due, `Allow` creates all", () => decideSchedule(hundred, [], { now })],
  ["decide, a year behind, `Latest`", () => decideSchedule(yearBehind, [], { now })],
  ["explain, one due", () => explainDecision(decided)],
];

/**
 * CPU time per call in nanoseconds. Wall time would measure the machine's other work:
 * whoever shares the processors stretches it, by a factor of ten and more.
 */
function timeOf(work, calls) {
  const before = process.cpuUsage();
  for (let i = 0; i < calls; i++) do_not_optimize(work());
  const { user, system } = process.cpuUsage(before);
  return ((user + system) * 1000) / calls;
}

const ROUNDS = 7;
const best = new Map();
for (let round = 0; round < ROUNDS; round++) {
  for (const [name, work] of rows) {
    const calls = Math.ceil(2e8 / timeOf(work, 2_000));
    best.set(name, Math.min(best.get(name) ?? Number.POSITIVE_INFINITY, timeOf(work, calls)));
  }
}

const micros = (nanoseconds) => `${(nanoseconds / 1000).toFixed(2)} µs`;
const table = [...best].map(([name, time]) => `| ${name} | ${micros(time)} |`);
const date = new Date().toISOString().slice(0, 10);
const text = `## Concurrency

CPU time per call, the best of ${ROUNDS} interleaved rounds.
A decision includes parsing the expression and building the evidence.

| benchmark | time |
| --- | --- |
${table.join("\n")}

${cpus().length} × ${cpus()[0].model.trim()}, Node.js ${process.version}, ${date}.
`;
publishSection(text);
console.log(text);
