// What the workspaces' last test runs say: `.results/test.json` and `.results/system.json`.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, relative, sep } from "node:path";

const fileOf = (root, folder, suite) => join(root, folder, ".results", `${suite}.json`);

/** Old results must not stand for a run that ended before it could write its own. */
export function forgetResults(root, folder, suite) {
  rmSync(fileOf(root, folder, suite), { force: true });
}

/**
 * The tests of one folder's last run as `{ path, title, status }`, or `undefined` without one.
 * Status is `passed`, `failed`, `skipped` or `todo`; a file that did not load is a failed test.
 */
export function readResults(root, folder, suite) {
  const file = fileOf(root, folder, suite);
  if (!existsSync(file)) return undefined;
  const { testResults } = JSON.parse(readFileSync(file, "utf8"));
  return testResults.flatMap((result) => {
    const path = relative(root, result.name).replaceAll(sep, "/");
    if (result.assertionResults.length === 0 && result.status === "failed") {
      return [{ path, title: result.message, status: "failed" }];
    }
    return result.assertionResults.map(({ fullName, status, failureMessages }) => ({
      path,
      title: fullName,
      cause: failureMessages?.[0]?.split("\n")[0].slice(0, 300),
      status: ["passed", "failed", "todo"].includes(status) ? status : "skipped",
    }));
  });
}

/**
 * The counts of each folder, the failures and the totals. Whatever its exit code, a run has failed
 * if one of its folders or files has no results.
 * @type {(root: string, suite: string, selection: Omit<import("./suites.ts").Selection, "tasks">,
 *   exitCode: number) => { text: string, hasPassed: boolean }}
 */
export function summarize(root, suite, { folders, files }, exitCode) {
  const runs = folders.map((folder) => ({ folder, tests: readResults(root, folder, suite) }));
  const all = runs.flatMap(({ tests }) => tests ?? []);
  const failures = [
    ...all
      .filter(({ status }) => status === "failed")
      .map(({ path, title, cause }) => `${path}: ${title}${cause ? `\n       ${cause}` : ""}`),
    ...runs.filter(({ tests }) => !tests).map(({ folder }) => `${folder} left no results`),
    ...files
      .filter((file) => !all.some(({ path, status }) => path === file && status !== "skipped"))
      .map((file) => `${file} ran no test; it may belong to another suite, or lack a service`),
  ];
  if (exitCode !== 0 && failures.length === 0) failures.push("a task above did not succeed");
  if (all.length === 0 && failures.length === 0) failures.push("no test is selected");
  const lines = [
    ...costliestFiles(root, suite, folders),
    ...runs
      .filter(({ tests }) => tests?.length > 0)
      .map(
        ({ folder, tests }) => `       ${folder.padEnd(34)}${formatCounts(countResults(tests))}`,
      ),
    ...failures.map((failure) => `  FAIL ${failure}`),
    "",
    closingLine({ ...countResults(all), failed: failures.length }),
  ];
  return { text: lines.join("\n"), hasPassed: failures.length === 0 };
}

/** Lines that name the files which took ten seconds or more, at most ten of them. */
function costliestFiles(root, suite, folders) {
  return folders
    .map((folder) => fileOf(root, folder, suite))
    .filter((file) => existsSync(file))
    .flatMap((file) => JSON.parse(readFileSync(file, "utf8")).testResults)
    .map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1000 }))
    .filter(({ seconds }) => seconds >= 10)
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, 10)
    .map(({ name, seconds }) => `  ${seconds.toFixed(0).padStart(4)} s ${relative(root, name)}`);
}

const none = { passed: 0, failed: 0, skipped: 0, todo: 0 };

export function countResults(tests) {
  const counts = { ...none };
  for (const { status } of tests) counts[status] += 1;
  return counts;
}

/** `12 passed, 0 failed`, and what else there is. */
function formatCounts({ passed, failed, skipped, todo }) {
  const rest = [
    ...(skipped > 0 ? [`${skipped} skipped`] : []),
    ...(todo > 0 ? [`${todo} todo`] : []),
  ];
  return [`${passed} passed`, `${failed} failed`, ...rest].join(", ");
}

/** The closing line of a run. */
export function closingLine({ passed, failed, skipped }) {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
}
