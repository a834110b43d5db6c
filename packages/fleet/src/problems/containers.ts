import { explainFailure } from "@mesh/jobs";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import { errorLine, lastLines } from "../jobs/error-line.ts";
import type { Fleet } from "../model/fleet.ts";
import { containersOf } from "../nodes/registry.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";
import { moduleValues, redact } from "./redact.ts";

/** Occurrences in a row of one container that failed, or that an active run made it skip. */
interface Streak {
  readonly node: string;
  readonly module: string;
  readonly container: string;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  /** The last failure, as JSON. */
  readonly record?: string;
}

type Failure = Parameters<typeof explainFailure>[0] & { readonly output?: string };

const SAME_CONTAINER = "r.node = c.node and r.module = c.module and r.container = c.container";

export const containerKey = (
  type: "container-blocked" | "container-failed",
  { node, module, container }: Pick<Streak, "node" | "module" | "container">,
): string => `${type}:${node}/${module}/${container}`;

/** Scheduled containers that have failed since their last success, or are blocked by a run. */
export async function containerProblems(
  { database, scheduler }: Fleet,
  nodes: readonly NodeRecord[],
): Promise<readonly Problem[]> {
  const runs = database.table("container_runs");
  const failing = `select c.node, c.module, c.container,
      min(c.at) as "firstAt", max(c.at) as "lastAt", count(*) as count,
      (select r.record from ${runs} r where ${SAME_CONTAINER} and r.outcome = 'failed'
        order by r.at desc limit 1) as record
    from (
      select node, module, container, coalesce((select max(r.at) from ${runs} r
        where ${SAME_CONTAINER} and r.outcome = 'succeeded'), 0) as succeeded_at
      from ${runs} c where outcome = 'failed' group by node, module, container) picked
    cross join ${runs} c
    where c.node = picked.node and c.module = picked.module and c.container = picked.container
      and c.outcome = 'failed' and c.key like 'run:%' and c.at >= picked.succeeded_at
    group by c.node, c.module, c.container`;
  const blocked = `select c.node, c.module, c.container,
      min(r.at) as "firstAt", max(r.at) as "lastAt", count(*) as count
    from ${runs} c cross join ${runs} r
    where ${SAME_CONTAINER} and r.outcome = 'skipped' and r.at > c.at
      and not c.is_ended and coalesce(c.outcome, 'started') = 'started'
      and not exists (select 1 from ${runs} r
      where ${SAME_CONTAINER} and r.outcome in ('started', 'succeeded', 'failed') and r.at > c.at)
    group by c.node, c.module, c.container having min(r.at) <= $1`;
  const streaks = [
    ...(await database.run(failing, [])),
    ...(await database.run(blocked, [scheduler.now() - GRACE_MS])),
  ] as unknown as readonly Streak[];
  return streaks.flatMap((streak) => {
    const node = nodes.find(({ name }) => name === streak.node);
    if (node === undefined) return [];
    const isScheduled = containersOf(node, streak.module).some(
      (one) => one.name === streak.container && "schedule" in one,
    );
    return isScheduled ? [problemOf(streak, node)] : [];
  });
}

function problemOf(streak: Streak, host: NodeRecord): Problem {
  const { node, module, container, record, firstAt, lastAt, count } = streak;
  const isBlocked = record === undefined;
  const failure = readStored<Failure>(record, {});
  const values = moduleValues(host, module);
  const output = redact(failure.output ?? "", values);
  const cause = explainFailure({ ...failure, message: redact(failure.message ?? "", values) });
  const message = isBlocked
    ? "its occurrences are skipped while an earlier run is still active"
    : [cause, !failure.reason && errorLine(output)].filter(Boolean).join(": ");
  const work = `${container} of ${module} on ${node}`;
  const type = isBlocked ? "container-blocked" : "container-failed";
  const occurrence = new Date(lastAt).toISOString();
  const headline = `Container ${work} ${isBlocked ? "is blocked" : "has failed"}`;
  return {
    key: containerKey(type, streak),
    attention: {
      kind: "container",
      condition: isBlocked ? "blocked" : undefined,
      namespace: "",
      work,
      node,
      module,
      container,
      ...since(firstAt),
      lastAt: occurrence,
      count,
      message,
    },
    notice: {
      type,
      occurrence,
      message: `${headline}: ${message}`,
      output: lastLines(output) || undefined,
    },
  };
}
