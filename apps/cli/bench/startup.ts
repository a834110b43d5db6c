// Times `mesh cron next` beside an empty Node.js process; writes docs/reference/benchmarks/cli.md.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";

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
const rows = Object.keys(commands).map((name, i) => {
  const ratio = medianOf(i) / medianOf(0);
  return `| \`${name}\` | ${medianOf(i).toFixed(0)} | ${ratio.toFixed(2)} |`;
});

const today = new Date().toISOString().slice(0, 10);
const page = `# Startup of \`mesh\`

\`npm run bench -w @mesh/cli\` writes this page.
Measured on ${today} with Node.js ${process.version} on ${cpus().length} cores (${cpus()[0]?.model}).

Each time is the median of ${RUNS} runs, from the start of the process to its exit.
The commands take turns, and their environment contains only \`TZ=UTC\`.

| Command | Time (ms) | Ratio |
| --- | ---: | ---: |
${rows.join("\n")}
`;
writeFileSync(join(import.meta.dirname, "../../../docs/reference/benchmarks/cli.md"), page);
console.log(page);
