// Compares the results of a release's tests with the list of those that are expected to fail.
import type { ChangedTest } from "./changed-tests.ts";

export interface TestResult {
  readonly path: string;
  readonly title: string;
  readonly status: string;
  readonly cause?: string | undefined;
}

const HELP =
  "help: fix the code; list the test in scripts/released-tests/changed-tests.ts only if it pins " +
  "wording, an internal detail, or a wrong result that an issue has named";

/** A run passes if each failure is listed, and each entry for a file that ran has a failure. */
export function judge(
  results: readonly TestResult[],
  changed: readonly ChangedTest[],
): { readonly text: string; readonly hasPassed: boolean } {
  const lists = (entry: ChangedTest, { path, title }: TestResult): boolean =>
    entry.path === path && title.includes(entry.title);
  const withStatus = (status: string): readonly TestResult[] =>
    results.filter((result) => result.status === status);
  const failed = withStatus("failed");
  const unlisted = failed.filter((result) => !changed.some((entry) => lists(entry, result)));
  const used = changed.filter((entry) => failed.some((result) => lists(entry, result)));
  const unused = changed.filter(
    (entry) => !used.includes(entry) && results.some(({ path }) => path === entry.path),
  );
  const counts = [
    `${withStatus("passed").length} passed`,
    `${failed.length - unlisted.length} changed as listed`,
    `${unlisted.length} failed`,
    `${withStatus("skipped").length} skipped`,
  ];
  const lines = [
    ...used.map((one) => `  changed ${one.path}: ${one.title}\n       ${one.kind}: ${one.reason}`),
    ...unlisted.map(({ path, title, cause = "" }) => `  FAIL ${path}: ${title}\n       ${cause}`),
    ...(unlisted.length > 0 ? [HELP] : []),
    ...unused.map(({ path, title }) => `  FAIL ${path}: "${title}" is listed, but does not fail`),
    counts.join(", "),
  ];
  return { text: lines.join("\n"), hasPassed: unlisted.length + unused.length === 0 };
}
