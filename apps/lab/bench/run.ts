// `npm run bench -w @mesh/lab`. A section (sections/) interleaves its cases; a case runs tasks
// (tasks/) in other processes, against one library (libraries/). To add a figure, add a row to a
// section or to a file in features/rows/, or a section to report/pages.ts.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join } from "node:path";
import { startPostgres } from "../src/postgres.ts";
import { startRedis } from "../src/redis.ts";
import type { Stoppable } from "../src/service-process.ts";
import { install } from "./base/peers.ts";
import { checkPostgres, type Servers } from "./base/storage.ts";
import type { Bench, Section } from "./driver/measure.ts";
import { type Options, parseOptions, USAGE } from "./driver/options.ts";
import { libraryNamed } from "./libraries/catalog.ts";
import { PAGES, type Page, publish } from "./pages.ts";

async function main(args: string[], signal: AbortSignal): Promise<void> {
  if (args.includes("--help")) {
    const lines = PAGES.flatMap(({ name, sections }) => [
      `  ${name}`,
      ...sections.map(({ name, workloads }) => `    ${name}: ${workloads.join(", ")}`),
    ]);
    console.log([USAGE, "", "Pages, their sections and their workloads:", ...lines].join("\n"));
    return;
  }
  const options = parseOptions(args, process.env, PAGES);
  if (!existsSync(join(options.meshFolder, "packages/scheduler/dist/index.js"))) {
    throw new Error(`${options.meshFolder} has no built scheduler; run npm run build there`);
  }
  const packages = options.libraries.flatMap((name) => libraryNamed(name).packages);
  install(options.peersFolder, packages);
  if (options.profileFolder) mkdirSync(options.profileFolder, { recursive: true });

  const failures: string[] = [];
  for (const page of PAGES) {
    const sections = page.sections.filter(({ name }) => options.sections.includes(name));
    if (sections.length === 0) continue;
    await using cleanup = new AsyncDisposableStack();
    const isDurable = !page.isFeatures || options.fsync;
    const servers = await startServers(options, page, isDurable, cleanup);
    const environment = describeEnvironment(options, await checkPostgres(servers, isDurable));
    const bench: Bench = { ...options, ...servers, signal, failures, warmProcesses: new Map() };
    cleanup.defer(async () => {
      for (const child of bench.warmProcesses.values()) await child.kill();
    });
    for (const section of sections) {
      const text = `${await measureSection(bench, section)}\n${environment}`;
      console.log(`\n${text}\n`);
      if (options.writesPage) publish(page, text);
    }
  }
  if (failures.length > 0) throw new Error(`these runs failed: ${failures.join("; ")}`);
}

/** Starts Redis if a library needs it, and PostgreSQL unless `--database-url` names one. */
async function startServers(
  options: Options,
  page: Page,
  isDurable: boolean,
  cleanup: AsyncDisposableStack,
): Promise<Servers> {
  const urlOf = (server: Stoppable & { readonly url: string }): string =>
    cleanup.adopt(server, () => server.stop()).url;
  const settings = { isDurable, hasStatementStatistics: !page.isFeatures };
  const needsRedis = page.sections
    .filter(({ name }) => options.sections.includes(name))
    .flatMap((section) => librariesOf(options, section))
    .some((name) => libraryNamed(name).storage === "redis");
  return {
    redisUrl: needsRedis ? urlOf(await startRedis().catch(explainRedis)) : undefined,
    databaseUrl: options.databaseUrl ?? urlOf(await startPostgres(settings)),
    peersFolder: options.peersFolder,
  };
}

function explainRedis(error: Error): never {
  throw new Error(`${error.message}; to run without Redis, leave bullmq out of --libraries`);
}

/** Returns the section as Markdown, ending with the flags that repeat it. */
async function measureSection(bench: Bench, section: Section): Promise<string> {
  const lines = await section.run({ ...bench, libraries: librariesOf(bench, section) });
  const sizes = section.flags?.(bench) ?? `--jobs ${bench.jobs}`;
  const flags = [`--sections ${section.name}`, sizes, `--runs ${bench.runs}`].filter(Boolean);
  const remark = bench.runs === 1 ? ", so this is a single run" : "";
  const method = `Flags: \`${flags.join(" ")}\`${remark}.`;
  return [section.headings[0], "", ...lines, "", method].join("\n");
}

function librariesOf(options: Options, section: Section): readonly string[] {
  return section.libraries.filter((name) => options.libraries.includes(name));
}

function describeEnvironment({ meshFolder }: Options, postgres: string): string {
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

// An interrupt fails the current run, which then removes its storage and stops the servers.
const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupt.abort());
try {
  await main(process.argv.slice(2), interrupt.signal);
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
