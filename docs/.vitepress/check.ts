// Runs the checks named on the command line: sidebar, markdown, site, examples.
import { join } from "node:path";
import { linkProblems, siteProblems } from "./checks/links.ts";
import { exemptionProblems, testedElsewhere } from "./checks/tested-elsewhere.ts";
import { base } from "./hosting.ts";
import { readPages, repositoryFiles, root } from "./markdown.ts";
import { sidebarProblems } from "./sidebar.ts";

const CHECKED_PAGES = /^(packages\/(cron|jobs|concurrency|declaration)\/)?README\.md$|^docs\//;

const checks: Record<string, () => string[] | Promise<string[]>> = {
  sidebar: () => sidebarProblems(readPages("docs/")),
  markdown: () => linkProblems(readPages(), repositoryFiles()),
  site: () => siteProblems(join(root, "docs/.vitepress/dist"), base),
  examples: checkExamples,
};

async function checkExamples(): Promise<string[]> {
  const { exampleProblems } = await import("./checks/examples.ts");
  const all = readPages().flatMap((page) => page.examples);
  // An exact copy of an example that a test executes is exempt too.
  const exempt = new Set(all.filter(({ path }) => path in testedElsewhere).map(({ code }) => code));
  const examples = all
    .filter(({ path }) => CHECKED_PAGES.test(path))
    .filter(({ code }) => !exempt.has(code));
  console.log(`Compiling and running ${examples.length} examples.`);
  return [...exemptionProblems(testedElsewhere), ...(await exampleProblems(examples))];
}

for (const name of process.argv.slice(2)) {
  const check = checks[name];
  if (check === undefined) throw new Error(`unknown check ${name}; use ${Object.keys(checks)}`);
  const problems = await check();
  for (const problem of problems) console.log(problem);
  console.log(`${name}: ${problems.length === 0 ? "passed" : `${problems.length} failed`}`);
  if (problems.length > 0) process.exitCode = 1;
}
