import type { Columns } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { listNodes, scheduledContainersOf } from "./registry.ts";

/** A row of `container_runs`. Its `key` is `run:` and the run's id. */
export interface LatestContainerRun {
  readonly node: string;
  readonly module: string;
  readonly container: string;
  readonly key: string;
  readonly outcome: "started" | "succeeded" | "failed";
}

const CONTAINER: Columns = [
  ["node", "node", "text"],
  ["module", "module", "text"],
  ["container", "container", "text"],
];

/** Of each container that a node still schedules, the last run that has ended and an active one. */
export async function latestContainerRuns(fleet: Fleet): Promise<readonly LatestContainerRun[]> {
  const { database } = fleet;
  const items = (await listNodes(fleet)).flatMap(scheduledContainersOf);
  if (items.length === 0) return [];
  const runs = database.table("container_runs");
  const newest = (outcome: string, column: string): string => `(select ${column} from ${runs}
    where node = i."node" and module = i."module" and container = i."container"
      and outcome = '${outcome}' and key like 'run:%'
    order by at desc limit 1)`;
  const text = `select i."node" as node, i."module" as module, i."container" as container,
      ${newest("started", "key")} as started,
      ${newest("succeeded", "key")} as succeeded,
      ${newest("failed", "key")} as failed,
      coalesce(${newest("failed", "at")} >= coalesce(${newest("succeeded", "at")}, 0), false)
        as "hasFailed"
    from ${database.rows(CONTAINER)} i`;
  const rows = await database.exec(text, [{ columns: CONTAINER, items }]);
  return rows.flatMap(({ node, module, container, hasFailed, ...keys }) =>
    ["started", hasFailed ? "failed" : "succeeded"]
      .filter((outcome) => keys[outcome] !== null)
      .map((outcome) => ({ node, module, container, outcome, key: keys[outcome] })),
  ) as LatestContainerRun[];
}
