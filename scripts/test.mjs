// `npm test`, and with `--slow` or `--system` the other suites: Turborepo runs the tasks, and this
// adds up their results. Arguments name workspaces or files; `--except=NAME` leaves one out,
// `--skip-nightly-only` the files of .ci/nightly-only, and `--shard=K/N` selects a part of all
// files but those of that list which need more than time.
import { join, relative, resolve, sep } from "node:path";
import { parseArgs } from "node:util";
import { capture, root, toolEntry } from "./child-process.mjs";
import { describeLeftOut } from "./left-out.ts";
import { readNightlyOnly } from "./nightly-only.ts";
import { main } from "./release/command.ts";
import { forgetResults, summarize } from "./results.mjs";
import { filesOfShard } from "./shards.ts";
import { SUITES, selectTests } from "./suites.ts";

await main(async () => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      slow: { type: "boolean" },
      system: { type: "boolean" },
      except: { type: "string", multiple: true },
      "skip-nightly-only": { type: "boolean" },
      shard: { type: "string" },
    },
  });
  const suite = SUITES[["system", "slow"].find((name) => values[name]) ?? "quick"];
  const names = positionals.map((name) => relative(root, resolve(root, name)).replaceAll(sep, "/"));
  const named = selectTests(root, suite, names, values.except);
  const isPartial = values["skip-nightly-only"] || values.shard !== undefined;
  const selection = isPartial ? await withoutNightlyOnly(suite, named, values) : named;
  for (const folder of selection.folders) forgetResults(root, folder, suite.name);
  const code = await (values.system ? runWithServices : runTasks)(suite, selection);
  const { text, hasPassed } = summarize(root, suite.name, selection, code);
  if (suite === SUITES.quick) console.log(describeLeftOut(root, names, selection));
  console.log(text);
  process.exitCode = hasPassed ? 0 : 1;
});

/** @typedef {import("./suites.ts").Suite} Suite */
/** @typedef {import("./suites.ts").Selection} Selection */

/** @type {(suite: Suite, selection: Selection, options: object) => Promise<Selection>} */
async function withoutNightlyOnly(suite, { folders, files }, options) {
  // Loading Vitest takes a second, which other runs do not need.
  const { filesOfSuite } = await import("./suite-files.ts");
  const all = files.length > 0 ? files : await filesOfSuite(root, suite, folders);
  const listed = readNightlyOnly(root).filter(({ path }) => all.includes(path));
  const excluded = listed.filter(
    ({ reason }) => options["skip-nightly-only"] || reason.startsWith("needs"),
  );
  for (const { path, reason } of excluded) console.log(`Left out: ${path} (${reason})`);
  const rest = all.filter((file) => !excluded.some(({ path }) => path === file));
  const kept = filesOfShard(rest, options.shard ?? "1/1", listed);
  if (kept.length === 0) throw new Error("no test is selected\nhelp: omit --skip-nightly-only");
  return selectTests(root, suite, kept);
}

/** @type {(suite: Suite, selection: Selection, variables?: object) => Promise<number>} */
async function runTasks(suite, { tasks, files }, variables = {}) {
  const flags = ["--continue=always", "--output-logs=errors-only"];
  const args = [
    toolEntry("turbo"),
    "run",
    ...tasks,
    ...flags,
    `--concurrency=${suite.concurrency}`,
  ];
  if (files.length > 0) args.push("--", ...files.map((path) => join(root, path)));
  const environment = { ...suite.environment, ...variables };
  return (await capture(process.execPath, args, { cwd: root, environment, output: "inherit" }))
    .code;
}

/**
 * A missing service skips its tests, and under CI fails the run.
 * @type {(suite: Suite, selection: Selection) => Promise<number>}
 */
async function runWithServices(suite, selection) {
  // The quick suite runs without the build that this module needs.
  const { withServices } = await import("./services.mjs");
  console.log("System tests: starting Docker Engine, registry and PostgreSQL");
  return withServices(async ({ environment, missing }, interrupted) => {
    if (await Promise.race([interrupted, false])) return 1;
    for (const { service, reason } of missing) console.log(`\n!! NO ${service}: ${reason}\n`);
    if (missing.length > 0 && process.env.CI === "true") return 1;
    // These tests are not cached, and the programs that they start need the machine's variables.
    return runTasks(suite, selection, { ...environment, TURBO_ENV_MODE: "loose" });
  });
}
