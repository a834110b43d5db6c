// The scheduler's benchmark. A section (sections/) interleaves its cases; a case runs tasks
// (tasks/) in fresh processes, against one library (libraries/). To add a figure, add a row to a
// section, or a section to pages.ts.

import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join } from "node:path";
import type { Bench } from "./measure.ts";
import { parseOptions, USAGE } from "./options.ts";
import { publish, SECTIONS } from "./report/pages.ts";
import { checkPostgres } from "./storage.ts";

async function main(args: string[], signal: AbortSignal): Promise<void> {
  if (args.includes("--help")) {
    const lines = SECTIONS.map(({ name, workloads }) => `  ${name}: ${workloads.join(", ")}`);
    console.log([USAGE, "", "Sections and their workloads:", ...lines].join("\n"));
    return;
  }
  const catalog = Object.fromEntries(SECTIONS.map(({ name, workloads }) => [name, workloads]));
  const options = parseOptions(args, process.env, catalog);
  const selected = SECTIONS.filter(
    ({ workloads, libraries = ["mesh"] }) =>
      workloads.some((name) => options.workloads.includes(name)) &&
      libraries.some((name) => options.libraries.includes(name)),
  );
  if (selected.length === 0)
    throw new Error("these libraries cannot run these workloads; add mesh to --libraries");
  const bench: Bench = { ...options, signal };
  const environment = describeEnvironment(bench, await checkPostgres(bench));
  // Shortens the start of every measured process, which would otherwise strip types again.
  process.env.NODE_COMPILE_CACHE = join(bench.peersFolder, "compile-cache");
  if (bench.profileFolder) mkdirSync(bench.profileFolder, { recursive: true });

  for (const section of selected) {
    const sizes = section.flags?.(bench) ?? `--jobs ${bench.jobs}`;
    const flags = [`--sections ${section.name}`, sizes, `--runs ${bench.runs}`]
      .filter(Boolean)
      .join(" ");
    const body = [section.headings[0], "", ...(await section.run(bench))].join("\n");
    console.log(`\n${body}\n\n${environment}\n`);
    const method = `Flags: \`${flags}\`${bench.runs === 1 ? ", so this is a single run" : ""}.`;
    if (bench.writesPage) publish(section, `${body}\n\n${method}\n${environment}`);
  }
}

function describeEnvironment({ meshFolder }: Bench, postgres: string): string {
  const git = spawnSync("git", ["rev-parse", "--short", "HEAD"], { cwd: meshFolder });
  const facts = [
    `${cpus()[0]?.model.trim()}, ${availableParallelism()} cores`,
    `Node.js ${process.versions.node}`,
    postgres,
    `commit ${git.status === 0 ? git.stdout.toString().trim() : "unknown"}`,
    new Date().toISOString().slice(0, 10),
  ];
  return `${facts.join("; ")}.`;
}

// An interrupt fails the current run, which then removes its storage.
const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupt.abort());
try {
  await main(process.argv.slice(2), interrupt.signal);
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
