// `npm run test:released`: runs the last two releases' own tests of the pure packages and the
// scheduler against today's code. Arguments select the files whose path contains one of them, and
// `--release COMMIT` names one release.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { capture, root, toolEntry } from "../child-process.mjs";
import { readNightlyOnly } from "../nightly-only.ts";
import { main } from "../release/command.ts";
import { readResults } from "../results.mjs";
import { CHANGED_TESTS } from "./changed-tests.ts";
import { checkOutWithCurrentCode, publicTestsOf } from "./checkout.ts";
import { judge, type TestResult } from "./verdict.ts";

const PACKAGES = ["cron", "jobs", "concurrency", "declaration", "scheduler"];

/** The folders of a package's tests. Those in `system` need PostgreSQL. */
const KINDS = ["test", "system"] as const;

/** These run the release beside its predecessors, which today's code need not support. */
const UPGRADE_TESTS = "/system/upgrade/";

await main(async () => {
  const { values, positionals: filters } = parseArgs({
    allowPositionals: true,
    options: { release: { type: "string" } },
  });
  for (const release of values.release ? [values.release] : CHANGED_TESTS.keys()) {
    console.log(`The tests of ${release}`);
    const results = await runRelease(release, filters);
    const { text, hasPassed } = judge(results, CHANGED_TESTS.get(release) ?? []);
    console.log(`${text}\n`);
    if (!hasPassed) process.exitCode = 1;
  }
});

async function runRelease(
  release: string,
  filters: readonly string[],
): Promise<readonly TestResult[]> {
  const checkout = mkdtempSync(join(tmpdir(), "mesh-released-tests-"));
  try {
    await checkOutWithCurrentCode(release, checkout);
    const results: TestResult[] = [];
    for (const name of PACKAGES) {
      for (const kind of KINDS) results.push(...(await runTests(checkout, name, kind, filters)));
    }
    if (results.length > 0) return results;
    const help = "name a part of a path, such as scheduler/test, or one release with --release";
    throw new Error(`no test of ${release} is selected\nhelp: ${help}`);
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
}

async function runTests(
  checkout: string,
  name: string,
  kind: (typeof KINDS)[number],
  filters: readonly string[],
): Promise<readonly TestResult[]> {
  const folder = `packages/${name}`;
  const nightlyOnly = readNightlyOnly(root).map(({ path }) => path);
  const isSelected = (path: string): boolean =>
    !nightlyOnly.includes(path) &&
    !path.includes(UPGRADE_TESTS) &&
    (filters.length === 0 || filters.some((filter) => path.includes(filter)));
  const { all, usingEntries } = publicTestsOf(checkout, `${folder}/${kind}`);
  const files = usingEntries.filter(isSelected);
  if (files.length === 0) return [];
  console.log(`${folder}/${kind}: running ${files.length} of ${all.length} files`);

  const cwd = join(checkout, folder);
  const vitest = [toolEntry("vitest"), "run", ...files.map((path) => join(checkout, path))];
  const withPostgres = [join(root, "apps/lab/dist/with-postgres.js"), process.execPath];
  const args =
    kind === "test" ? vitest : [...withPostgres, ...vitest, "--config", "vitest.system.config.ts"];
  const { code, output, isInterrupted } = await capture(process.execPath, args, { cwd });
  if (isInterrupted) throw new Error("interrupted");
  const results: TestResult[] | undefined = readResults(checkout, folder, kind);
  if (results === undefined) throw new Error(`${folder} did not run:\n${output}`);
  if (code === 0 || results.some(({ status }) => status === "failed")) return results;
  // An unhandled error fails the run, but no test.
  return [...results, { path: folder, title: "", status: "failed", cause: output.slice(-3000) }];
}
