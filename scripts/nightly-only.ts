// The list of the test files that `.ci/run` leaves out, and the rules for that list.
import { posix } from "node:path";
import { readText } from "./checks/source-tree.mjs";

export const NIGHTLY_ONLY = ".ci/nightly-only";

/** Matches the path of a property test of the four pure packages. */
export const PURE_PROPERTY = /^packages\/(cron|jobs|concurrency|declaration)\/.*\.prop\./;

export interface Exclusion {
  readonly path: string;
  /** The file's measured time, as in `95 s`, or what it needs, as in `needs Podman`. */
  readonly reason: string;
}

/** Files that run for every change, whatever they cost. */
const REQUIRED: Readonly<Record<string, RegExp>> = {
  "authentication and access": /auth|access|login|token/,
  "the host's policy": /host-policy|host-offers/,
  durability: /durability|replication|\/kill\./,
  "released programs and data": /released-(store|data|postgres|journal|manual)/,
  "a property of a pure package": PURE_PROPERTY,
};

export function readNightlyOnly(root: string): readonly Exclusion[] {
  const lines: string[] = readText(root, NIGHTLY_ONLY).split("\n");
  return lines.flatMap((line) => {
    const [, path, reason = ""] = /^([^\s#]+)\s*(.*?)\s*$/.exec(line) ?? [];
    return path === undefined ? [] : [{ path, reason }];
  });
}

/** What is wrong with the list, given all test files and those that only a slower suite runs. */
export function findListProblems(
  list: readonly Exclusion[],
  files: { readonly all: readonly string[]; readonly excludable: readonly string[] },
): readonly string[] {
  const problems = list.flatMap(({ path, reason }) => [
    ...(files.excludable.includes(path) ? [] : [`${path} is not a slow or system test file`]),
    ...(/^(\d+ s|needs \S.*)$/.test(reason)
      ? []
      : [`${path} needs a reason, such as "95 s" or "needs Podman"`]),
    ...Object.entries(REQUIRED)
      .filter(([, pattern]) => pattern.test(path))
      .map(([subject]) => `${path} tests ${subject}, so it must run for every change`),
  ]);
  const running = files.all.filter((file) => !list.some(({ path }) => path === file));
  const folders = new Set(files.all.map((file) => posix.dirname(file)));
  for (const file of running) folders.delete(posix.dirname(file));
  problems.push(...[...folders].map((folder) => `${folder} is excluded whole`));
  if (list.length * 6 > files.all.length) {
    problems.push(`${list.length} of ${files.all.length} files are excluded, more than one in six`);
  }
  return problems;
}
