import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../markdown.ts";

/** Pages whose examples need PostgreSQL or a framework, and the test that executes them. */
export const testedElsewhere: Readonly<Record<string, string>> = {
  "docs/library/bullmq.md": "packages/scheduler/system/stacks-bullmq.test.ts",
  "docs/library/dashboard.md": "packages/scheduler/test/dashboard/document.test.ts",
  "packages/scheduler/README.md": "packages/scheduler/system/examples.test.ts",
  "docs/library/long-workflows.md": "packages/scheduler/test/docs/long-workflows.test.ts",
  "docs/library/nestjs.md": "packages/nestjs/system/replicas.test.ts",
  "docs/library/nextjs.md": "packages/scheduler/system/stacks-nextjs.test.ts",
  "docs/library/production.md": "packages/scheduler/system/production-worker.test.ts",
  "docs/library/streams.md": "apps/lab/system/stream-recipe.test.ts",
  "docs/library/tutorial.md": "apps/lab/system/tutorial.test.ts",
  "docs/library/transaction-recipes.md": "packages/scheduler/system/recipes.test.ts",
};

/** A page is exempt only while its test exists and names it. */
export function exemptionProblems(exemptions: Readonly<Record<string, string>>): string[] {
  return Object.entries(exemptions).flatMap(([page, test]) => {
    const file = join(root, test);
    const isRead = existsSync(file) && readFileSync(file, "utf8").includes(page);
    return isRead ? [] : [`${page}: listed as executed by ${test}, which does not read it`];
  });
}
