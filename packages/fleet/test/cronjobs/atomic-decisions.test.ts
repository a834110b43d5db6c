import { DatabaseSync } from "node:sqlite";
import { describe, expect, it } from "vitest";
import { IMAGE, MINUTE, NOON, startBench, temporaryFolder } from "../support/harness.ts";

/** What a decision writes: a run, its occurrence, the evidence, and the schedule's checkpoint. */
const WRITES = [
  "insert on mesh_jobs",
  "insert on mesh_ledger",
  "insert on mesh_decisions",
  "update on mesh_schedules",
];

function ask(file: string, text: string): void {
  const database = new DatabaseSync(file);
  database.exec(text);
  database.close();
}

/** Lets a server end at this write of a decision, and starts another on what it has left. */
async function endAt(write: string, options: { now: number; schedule: object; until: number }) {
  const { now, schedule, until } = options;
  const file = `${temporaryFolder()}/mesh.db`;
  const first = await startBench({ file, now });
  const manifest = { kind: "CronJob", name: "report", schedule: "* * * * *" } as const;
  await first.mesh.createCronJob("default", {
    ...manifest,
    ...schedule,
    jobTemplate: { image: IMAGE },
  });
  ask(file, `create trigger fault before ${write} begin select raise(abort, 'the end'); end`);
  await expect(first.advance(until - now)).rejects.toThrow("the end");
  const left = await first.mesh.jobs("default");
  const decided = await first.mesh.decisions("default", "report");
  await first.stop();
  ask(file, "drop trigger fault");
  const second = await startBench({ file, now: until });
  await second.settle();
  const runs = await second.mesh.runs({ schedule: "report" });
  const { schedule: state } = await second.mesh.cronJob("default", "report");
  return { left, decided, times: runs.map(({ kind, ...run }) => run), state };
}

describe.each(WRITES)("a server that ends at the %s of a decision", (write) => {
  it("leaves nothing of it, and the next one makes one run", async () => {
    const due = NOON + MINUTE;
    const found = await endAt(write, { now: NOON, schedule: {}, until: due });
    expect([found.left, found.decided]).toEqual([[], []]);
    expect(found.times).toMatchObject([{ firstAt: due, outcome: "create", count: 1 }]);
    expect(found.state.lastScheduleAt).toBe(due);
  });

  it("between the two 02:30s of an autumn night, with dst Literal: two runs, each once", async () => {
    const [early, late] = [Date.UTC(2026, 9, 25, 0, 30), Date.UTC(2026, 9, 25, 1, 30)];
    const schedule = { schedule: "30 2 * * *", timezone: "Europe/Belgrade", dst: "Literal" };
    const found = await endAt(write, { now: early - MINUTE, schedule, until: late });
    expect(found.times.map((run) => "firstAt" in run && run.firstAt)).toEqual([late, early]);
    expect(found.state.lastScheduleAt).toBe(late);
  });
});
