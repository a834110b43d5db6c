// Runs the scheduler of docs/pure/build-a-scheduler.md through outages, on the built packages.
import { execFileSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { plant, root } from "./planted-tree.ts";

const page = readFileSync(join(root, "docs/pure/build-a-scheduler.md"), "utf8");
const [scheduler] = /(?<=^```ts\n).*?(?=^tick\()/ms.exec(page) ?? expect.unreachable();

/** Lets `missed` occurrences pass, and then ticks every second with unlimited workers. */
const outage = (missed: number): string => `
  const rounds = [];
  for (let now = at("12:00:10") + ${missed} * 300_000; ; now += 1000) {
    tick(now);
    const reports = [];
    for (let report; (report = claim("worker", now)); ) reports.push(report);
    if (reports.length === 0) break;
    for (const report of reports) report(0, now + 500);
    rounds.push(reports.length);
  }
  const statuses = [...jobs.values()].map(({ state }) => state.job.status);
  console.log(JSON.stringify({ rounds, statuses }));`;

// One decision creates at most 100 runs, so the last of 101 comes alone and looks on time.
it.each([2, 12, 101, 250])("after %i missed occurrences, each runs once, in turn", (missed) => {
  const cwd = plant({ "scheduler.mts": scheduler + outage(missed) });
  symlinkSync(join(root, "node_modules"), join(cwd, "node_modules"));
  const output = execFileSync(process.execPath, ["scheduler.mts"], { cwd, encoding: "utf8" });
  expect(JSON.parse(output)).toEqual({
    rounds: Array(missed).fill(1),
    statuses: Array(missed).fill("succeeded"),
  });
});
