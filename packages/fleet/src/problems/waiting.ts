import type { DueJob } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { demandOf } from "../model/job-spec.ts";
import { type Wait, whyWaiting } from "../placement/unschedulable.ts";
import { GRACE_MS, type Problem, since as sinceInstant } from "./problem.ts";

/** How many of the longest-waiting kinds of work are examined, and how many Jobs of each. */
const KINDS = 100;
const COUNTED = 1_000;

/** Jobs that no node has taken for a while, grouped by namespace, schedule and reason. */
export async function waitingProblems(fleet: Fleet): Promise<readonly Problem[]> {
  const { scheduler } = fleet;
  const until = scheduler.now() - GRACE_MS;
  const all = (await scheduler.assignments.backlog()).filter(({ since }) => since <= until);
  const late = [...all].sort((a, b) => a.since - b.since).slice(0, KINDS);
  const works = late.map(({ work }) => work);
  const reasons = await whyWaiting(fleet, works);
  const groups = new Map<string, { first: Problem; count: number; countIsExact: boolean }>();
  for (const work of works) {
    const jobs = await scheduler.assignments.listDue(work, { until, limit: COUNTED });
    const wait = reasons.get(work);
    for (const job of jobs) {
      const key = `${demandOf(work).namespace}/${job.schedule ?? ""}/${wait?.why}`;
      const group = groups.get(key) ?? {
        first: problemOf(job, work, wait),
        count: 0,
        countIsExact: all.length <= KINDS,
      };
      group.count += 1;
      group.countIsExact &&= jobs.length < COUNTED;
      groups.set(key, group);
    }
  }
  return [...groups.values()].map(({ first, count, countIsExact }) => ({
    ...first,
    attention: { ...first.attention, count, countIsExact },
  }));
}

function problemOf({ id, since, schedule }: DueJob, work: string, wait?: Wait): Problem {
  const { namespace } = demandOf(work);
  const times = sinceInstant(since);
  const headline = `Job ${namespace}/${id} has waited for a node since ${times.firstAt}`;
  return {
    key: `waiting:${namespace}/${schedule ?? work}`,
    attention: {
      kind: "waiting",
      namespace,
      schedule: schedule ?? undefined,
      work: "",
      jobId: id,
      cordoned: wait?.cordoned,
      message: wait?.why ?? "a node has capacity for it now",
      ...times,
    },
    // With room on a node it is about to start.
    notice: wait && { type: "waiting", message: `${headline}: ${wait.why}` },
  };
}
