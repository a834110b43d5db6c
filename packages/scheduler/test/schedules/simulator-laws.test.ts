import { beforeAll, describe, expect, it } from "vitest";
import type { Journal } from "../../simulator/journal.ts";
import { brokenLaws } from "../../simulator/laws.ts";
import { compileLibrary } from "../../simulator/process.ts";
import type { Method, Step } from "../../simulator/scenario.ts";
import { SCHEDULE_LAWS } from "../../simulator/schedule-laws.ts";
import { simulate } from "../../simulator/simulate.ts";
import type { RunView } from "../../src/index.ts";

const call = (afterMs: number, method: Method, ...args: unknown[]): Step => ({
  afterMs,
  machine: 0,
  action: { kind: "call", method, args },
});
const NAMES = Object.keys(SCHEDULE_LAWS);

describe("a law about schedules detects an altered journal", () => {
  let journal: Journal;
  beforeAll(async () => {
    const jobTemplate = { work: "a", input: { calls: [{ ms: 300 }] } };
    const policy = { concurrencyPolicy: "Queue", successfulJobsHistoryLimit: 1 };
    const monthly = { name: "t", schedule: "0 0 * * *", jobTemplate };
    const steps = [
      call(1_000, "apply", { name: "s", everySeconds: 25, ...policy, jobTemplate }),
      call(1_000, "apply", { ...monthly, monthlyPosition: -2 }),
      call(1_000, "apply", { ...monthly, monthlyPosition: -3 }),
    ];
    const scenario = { seed: 1, machines: 1, release: { work: { a: {} } }, steps };
    journal = await simulate(await compileLibrary(), scenario);
  }, 60_000);

  it.each<[string, (journal: Journal, runs: RunView[], oldest: RunView) => unknown]>([
    ["declarations", (j) => Object.assign(j.calls[0] ?? {}, { error: new Error("refused") })],
    ["lost-runs", (_, runs) => runs.splice(2, 1)],
    ["lost-runs", (_, runs) => runs.splice(0, 2)],
    ["double-runs", (_, runs, run) => runs.push({ ...run, origin: "backfill:x", jobId: "x" })],
    ["reasons", (_, __, run) => Object.assign(run, { reason: "suspended" })],
    ["reasons", (_, __, run) => Object.assign(run, { decidedAt: new Date(+run.lastAt - 1) })],
    ["overlaps", (j) => Object.assign(j.attempts[0] ?? {}, { to: 100_000 })],
    ["history-limits", (_, runs) => runs.map((run) => Object.assign(run, { attempts: 1 }))],
    ["history-limits", (_, runs) => runs.map((run) => Object.assign(run, { attempts: undefined }))],
    ["calendars", (j) => Object.assign(j.calls[2] ?? {}, { result: { warnings: [] } })],
  ])("%s (%#)", (law, alter) => {
    expect(brokenLaws(journal, NAMES)).toEqual([]);
    const copy = structuredClone(journal);
    const runs = copy.schedules[0]?.runs as RunView[];
    alter(copy, runs, runs.at(-1) as RunView);
    expect(brokenLaws(copy, NAMES)).toContain(law);
  });
});
