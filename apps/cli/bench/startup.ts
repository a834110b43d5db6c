// Times `mesh cron next` beside an empty Node.js process; writes docs/reference/benchmarks/index.md.
import { execFileSync } from "node:child_process";
import { cpus } from "node:os";
import { join } from "node:path";
import { publishSection } from "../../../packages/config/benchmark-page.mjs";

const RUNS = 50;
const mesh = join(import.meta.dirname, "../bin/mesh.js");
const next = [mesh, "cron", "next", "0 9 * * 1-5"];
const commands: Readonly<Record<string, readonly string[]>> = {
  'node -e ""': ["-e", ""],
  'mesh cron next "0 9 * * 1-5"': next,
  'mesh cron next "0 9 * * 1-5" --tz Europe/Belgrade': [...next, "--tz", "Europe/Belgrade"],
};

function elapsedMs(args: readonly string[]): number {
  const startedAt = performance.now();
  execFileSync(process.execPath, args, { env: { TZ: "UTC" } });
  return performance.now() - startedAt;
}

const rounds = Array.from({ length: RUNS }, () => Object.values(commands).map(elapsedMs));
const medianOf = (column: number): number =>
  rounds.map((round) => round[column] ?? 0).sort((a, b) => a - b)[RUNS / 2] ?? 0;
const rows = Object.keys(commands).map((name, i) => `| \`${name}\` | ${medianOf(i).toFixed(0)} |`);

const today = new Date().toISOString().slice(0, 10);
const page = `## CLI

The median of ${RUNS} interleaved runs, from the start of the process to its exit, with only \`TZ=UTC\` in the environment.

| command | time, ms |
| --- | --- |
${rows.join("\n")}

${cpus().length} × ${cpus()[0]?.model.trim()}, Node.js ${process.version}, ${today}.
`;
publishSection(page);
console.log(page);
