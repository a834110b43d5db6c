import { baseOf, parseScheduleState } from "@mesh/concurrency";
import type { CronJobManifest } from "@mesh/declaration";
import { isTerminalJob, isTerminalTask } from "@mesh/jobs";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { jobIdOf } from "../src/model/job-ids.ts";
import { jobView } from "../src/model/job-views.ts";
import {
  type Bench,
  createVirtualClock,
  type Host,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  nodeRequest,
  SECOND,
  startBench,
  temporaryFolder,
  type VirtualClock,
} from "./support/harness.ts";
import { decideAgain } from "./support/schedules.ts";

/** What happens to a server in the course of a day; `pick` chooses among what is there. */
type Happening =
  | { readonly kind: "pass"; readonly minutes: number }
  | { readonly kind: "late"; readonly minutes: number }
  | { readonly kind: "clockBack"; readonly minutes: number }
  | { readonly kind: "end"; readonly pick: number; readonly exitCode: number }
  | { readonly kind: "begin" | "cancel" | "delete"; readonly pick: number }
  | { readonly kind: "resume"; readonly catchUp: boolean }
  | { readonly kind: "trigger" | "rerun" | "backfill" | "suspend" | "edit" | "restart" | "decide" };

const minutes = fc.integer({ min: 0, max: 4 });
const pick = fc.nat(50);
const happening: fc.Arbitrary<Happening> = fc.oneof(
  fc.record({ kind: fc.constantFrom("pass", "late", "clockBack"), minutes }),
  fc.record({ kind: fc.constant("end"), pick, exitCode: fc.constantFrom(0, 1) }),
  fc.record({ kind: fc.constantFrom("begin", "cancel", "delete"), pick }),
  fc.record({ kind: fc.constant("resume"), catchUp: fc.boolean() }),
  fc.record({
    kind: fc.constantFrom("trigger", "rerun", "backfill", "suspend", "edit", "restart", "decide"),
  }),
) as fc.Arbitrary<Happening>;

const policies = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"] as const;
type Policy = (typeof policies)[number];

const manifest = (policy: Policy, command: string): CronJobManifest => ({
  kind: "CronJob",
  name: "report",
  schedule: "* * * * *",
  concurrencyPolicy: policy,
  jobTemplate: { image: IMAGE, command: [command], backoffLimit: 1, resources: { cpu: "1m" } },
});

/** A server with its host, which survives restarts of the server. */
interface World {
  bench: Bench;
  host: Host;
  readonly file: string;
  readonly clock: VirtualClock;
  readonly policy: Policy;
  edits: number;
}

async function start(policy: Policy): Promise<World> {
  const file = `${temporaryFolder()}/server.db`;
  const clock = createVirtualClock(NOON);
  const bench = await startBench({ file, clock });
  const host = hostOf(bench);
  await host.join();
  await bench.mesh.createCronJob("default", manifest(policy, "0"));
  await bench.settle();
  return { bench, host, file, clock, policy, edits: 0 };
}

async function apply(world: World, happens: Happening): Promise<void> {
  const { bench, host, clock } = world;
  const { mesh, settle } = bench;
  switch (happens.kind) {
    case "pass":
      for (let third = 0; third < happens.minutes * 3; third += 1) {
        await bench.advance(20 * SECOND);
        await mesh.register(nodeRequest("a"));
      }
      return settle();
    case "late":
    case "clockBack":
      clock.step((happens.kind === "late" ? 1 : -1) * happens.minutes * MINUTE);
      return settle();
    case "begin":
    case "end": {
      const tasks = await host.tasks();
      const task = tasks[happens.pick % Math.max(1, tasks.length)];
      if (task === undefined) return;
      const ending = happens.kind === "end" ? happens.exitCode : undefined;
      if (ending === undefined) return host.report(task.taskId, { status: "running" });
      return host.report(task.taskId, { status: "stopped", exitCode: ending });
    }
    case "cancel":
    case "delete": {
      const jobs = await mesh.jobs("default");
      const id = jobs[happens.pick % Math.max(1, jobs.length)]?.state.job.id;
      if (id === undefined) return;
      if (happens.kind === "cancel") await mesh.cancelJob("default", id);
      else await mesh.deleteJob("default", id);
      return settle();
    }
    case "trigger":
      await mesh.triggerCronJob("default", "report");
      return settle();
    case "rerun": {
      const ended = (await mesh.jobs("default")).find(({ state }) =>
        isTerminalJob(state.job.status),
      );
      if (ended !== undefined) await mesh.rerun("default", ended.state.job.id);
      return settle();
    }
    case "backfill": {
      const to = new Date(Math.min(NOON, clock.now()) - MINUTE);
      const from = new Date(to.getTime() - MINUTE);
      await mesh.backfill("default", "report", { from: from.toISOString(), to: to.toISOString() });
      return settle();
    }
    case "suspend":
      await mesh.suspendCronJob("default", "report");
      return settle();
    case "resume":
      await mesh.resumeCronJob("default", "report", { catchUp: happens.catchUp });
      return settle();
    case "edit":
      world.edits += 1;
      await mesh.applyCronJob("default", manifest(world.policy, String(world.edits)));
      return settle();
    case "restart": {
      await bench.stop();
      world.bench = await startBench({ file: world.file, clock });
      world.host = hostOf(world.bench);
      return world.bench.settle();
    }
    case "decide":
      return decideAgain(bench);
  }
}

interface Row {
  readonly outcome: string;
  readonly firstAt: number;
  readonly count: number;
  readonly jobId: string | null;
  readonly finalStatus: string | null;
}

/** What holds at every moment, whatever has happened (S2, D9, D11, J10). */
async function checkLaws({ bench, host, policy }: World): Promise<void> {
  const { store, database } = bench;
  const jobs = (await store.listJobs({ namespace: "default", limit: 1_000 })).map((record) => ({
    record,
    view: jobView(record),
  }));
  const ledger = (await database.exec(
    `select outcome, first_at as "firstAt", count, job_id as "jobId", final_status as "finalStatus"
      from ${database.table("ledger")} where origin = 'schedule' order by first_at`,
    [],
  )) as unknown as readonly Row[];
  const [schedule] = await store.listSchedules({ limit: 1 });
  const state = parseScheduleState(JSON.parse(schedule?.state as string));
  expect(schedule?.problem).toBeUndefined();
  // Every occurrence up to the base has one row, alone or in an interval, or is still due.
  const decided = ledger.flatMap(({ firstAt, count }) =>
    Array.from({ length: count }, (_, i) => firstAt + i * MINUTE),
  );
  expect(new Set(decided).size).toBe(decided.length);
  const base = Math.max(state.lastScheduleAt ?? NOON, state.effectiveFrom ?? NOON);
  const isDue = (at: number): boolean =>
    at > baseOf(state) &&
    (state.backlog ?? []).some(({ after, through }) => at > after && at <= through);
  for (let at = NOON + MINUTE; at <= base; at += MINUTE) {
    if (!isDue(at)) expect(decided).toContain(at);
  }
  // A run and its row go together, also when the run's record has gone.
  const ids = new Set(jobs.map(({ record }) => jobIdOf(record)));
  for (const { outcome, jobId, finalStatus } of ledger) {
    if (outcome !== "create") continue;
    if (!ids.has(jobId as string)) expect(finalStatus).not.toBe(null);
  }
  const made = new Set(ledger.map(({ jobId }) => jobId));
  const scheduled = jobs.filter(({ view }) => view.origin?.origin === "schedule");
  expect(scheduled.filter(({ record }) => !made.has(record.id))).toEqual([]);
  for (const { view } of jobs) {
    const { job, tasks } = view.state;
    expect(view.problem).toBeUndefined();
    const live = tasks.filter(({ actualStatus }) => !isTerminalTask(actualStatus));
    if (!isTerminalJob(job.status)) expect(live).toHaveLength(1);
    expect(job.attempts).toBeLessThanOrEqual(2);
  }
  // No two runs work at the same time, whoever asked for them, and even if one is only stopping.
  const active = jobs.filter(({ record }) => !["blocked", "finished"].includes(record.phase));
  if (policy !== "Allow") {
    expect(active.length).toBeLessThanOrEqual(1);
    expect((await host.tasks()).length).toBeLessThanOrEqual(1);
  }
  // A run waits for its turn only while another one has it, or the server awaits a node's reports.
  const isDeciding = bench.fleet.leases.awaitsReportsUntil() === undefined;
  if (isDeciding && jobs.some(({ record }) => record.status === "pending"))
    expect(active).not.toEqual([]);
  // It never waits for what cannot come: an instant, a run's end, or an operator.
  if (schedule?.wakeAt === undefined) expect(state.spec.suspended).toBe(true);
}

const numRuns = Number(process.env.FC_RUNS ?? 6);

describe("whatever happens, in whatever order (S2, D11, J10)", () => {
  it.each(policies)(
    "under %s every occurrence is decided once, and what is stored agrees",
    async (policy) => {
      await fc.assert(
        fc.property(fc.array(happening, { minLength: 5, maxLength: 25 }), async (happenings) => {
          const world = await start(policy);
          for (const happens of happenings) {
            await apply(world, happens);
            await checkLaws(world);
          }
          await world.bench.stop();
        }),
        { numRuns },
      );
    },
    120_000,
  );
});
