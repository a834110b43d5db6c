// The results pages: their sections in order, and the method that those share.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { publishSection } from "../../../../packages/config/benchmark-page.mjs";
import type { Section } from "../measure.ts";
import { ROOT } from "../options.ts";
import { SQLITE_VERSIONS, VERSIONS } from "../peers.ts";
import { backlog } from "../sections/backlog.ts";
import { badDays } from "../sections/bad-days.ts";
import { children } from "../sections/children.ts";
import { dashboard } from "../sections/dashboard.ts";
import { empty, sqlite } from "../sections/empty.ts";
import { manage } from "../sections/manage.ts";
import { operations } from "../sections/operations.ts";
import { ordinary, snapshot } from "../sections/ordinary.ts";
import { transactions } from "../sections/transactions.ts";
import { updatePage } from "./tables.ts";

const COMPARISONS = [ordinary, backlog, empty, sqlite, children, badDays, snapshot];

/** These share a page with the benchmarks of the other packages. */
const OPERATIONS = [transactions, manage, dashboard, operations];

const INTRODUCTION = `# The scheduler against its peers

To repeat a measurement, install PostgreSQL and Redis, and run \`npm run bench -w @mesh/scheduler -- FLAGS\` with the flags below it.

Every library gets the same Jobs, in interleaved runs on the database's machine, and a figure is the median of those runs.
Runs are short, so ignore small differences.
A dash marks a missing feature.

Mesh has its default options, and the peers are tuned for each workload: graphile-worker ${VERSIONS["graphile-worker"]}, pg-boss ${VERSIONS["pg-boss"]}, BullMQ ${VERSIONS.bullmq} and plainjob ${SQLITE_VERSIONS.plainjob}.
Their settings are in \`packages/scheduler/bench/queue/libraries\`.
PostgreSQL and SQLite sync every commit; Redis does not.
Only graphile-worker deletes finished Jobs.`;

export const SECTIONS: readonly Section[] = [...COMPARISONS, ...OPERATIONS];

/** Replaces a section's part of its page. */
export function publish(
  section: Section,
  text: string,
  folder: string = join(ROOT, "docs/reference/benchmarks"),
): void {
  const isComparison = COMPARISONS.includes(section);
  const path = join(folder, isComparison ? "scheduler.md" : "index.md");
  if (isComparison) {
    const headings = COMPARISONS.flatMap(({ headings }) => headings);
    const layout = { introduction: INTRODUCTION, headings };
    writeFileSync(path, updatePage(readFileSync(path, "utf8"), text, layout));
  } else {
    publishSection(text, path);
  }
  console.error(`updated ${section.name} in ${path}`);
}
