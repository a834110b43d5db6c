// `npm run claims`: which of the claims that the project answers for have a test that ran and
// passed. Writes reports/claims.md; `--check` only looks for unknown ids and lost tests.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isCode, isTest, listFiles, readText } from "./checks/source-tree.mjs";
import { root } from "./child-process.mjs";
import {
  lostTests,
  parseClaims,
  renderDocument,
  shownBy,
  statusOf,
  unknownIds,
} from "./claims-table.mjs";
import { readResults, testedFolders } from "./results.mjs";

const documentPath = "reports/claims.md";
const introductionPath = "scripts/cases/claims-introduction.md";
const tablePath = "scripts/cases/claims.md";
const claims = parseClaims(readText(root, tablePath));

function passedTests() {
  return testedFolders(root).flatMap((folder) =>
    ["test", "slow", "system"].flatMap((suite) =>
      (readResults(root, folder, suite) ?? []).filter(({ status }) => status === "passed"),
    ),
  );
}

function check() {
  const read = (path) => readText(root, path);
  const testFiles = listFiles(root).filter(
    (path) => isCode(path) && isTest(path) && !path.startsWith("scripts/"),
  );
  const problems = [
    ...[tablePath, ...testFiles].flatMap((path) =>
      unknownIds(claims, read(path)).map((id) => `${path}  ${id} is not a known claim`),
    ),
    ...lostTests(claims, read).map(
      ({ id, path, title }) =>
        `${path}  has no test "${title}", which ${tablePath} lists for ${id}`,
    ),
  ];
  for (const problem of problems) console.log(problem);
  return problems.length === 0;
}

function report() {
  const shown = shownBy(claims, passedTests());
  mkdirSync(join(root, "reports"), { recursive: true });
  writeFileSync(
    join(root, documentPath),
    renderDocument(readText(root, introductionPath), claims, shown),
  );
  const counts = new Map();
  for (const claim of claims) {
    const status = statusOf(claim, shown.get(claim.id));
    counts.set(status, (counts.get(status) ?? 0) + 1);
    if (status !== "tested") console.log(`${status.padEnd(20)}  ${claim.id}  ${claim.claim}`);
  }
  const summary = [...counts].map(([status, count]) => `${count} ${status}`).join(", ");
  console.log(`\n${claims.length} claims: ${summary}\nReport: ${documentPath}`);
}

if (process.argv.includes("--check")) process.exitCode = check() ? 0 : 1;
else report();
