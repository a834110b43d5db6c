import type { Lease, NodeStatus, RunRecord } from "@mesh/protocol";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { containersOf } from "./registry.ts";

// Runs of scheduled containers whose end the host has not reported. Where no report can be
// expected, the run is marked as failed. `is_ended` stays false, so a late report replaces that.

/** The stored start of a run, or the failure that was assumed for it. */
interface OpenRun extends Readonly<NonNullable<Lease["openRuns"]>[number]> {
  readonly node: string;
  readonly isAbandoned: boolean;
}

/** The most runs that one heartbeat deals with; later ones continue. */
const MAX_RUNS = 500;
/** The report of an end may arrive after that of the next start, but not by more than this. */
const REORDER_MS = 60_000;

/**
 * Returns the runs that the node's agent is asked about. An agent before protocol 3 cannot be
 * asked, so its runs are abandoned once other facts show that they have ended.
 */
export async function reconcileOpenRuns(
  fleet: Fleet,
  node: NodeRecord,
  status: NodeStatus,
): Promise<Lease["openRuns"]> {
  const runs = await listOpenRuns(fleet, "node = $1", [node.name]);
  if (node.protocol >= 3) {
    return runs.length === 0 ? undefined : runs.map(({ node: _, isAbandoned: __, ...run }) => run);
  }
  const isApplied = status.applied && status.generation === node.generation;
  for (const run of runs.filter(({ isAbandoned }) => !isAbandoned)) {
    const isScheduled = containersOf(node, run.module).some(
      ({ name, schedule }) => name === run.container && schedule !== undefined,
    );
    if (isApplied && !isScheduled) await abandon(fleet, run, "its schedule was removed");
    else if (await hasLaterRun(fleet, run)) await abandon(fleet, run, "a later run started");
  }
  return undefined;
}

/** Abandons the runs of nodes that have been removed. */
export async function abandonOrphanedRuns(fleet: Fleet): Promise<void> {
  const isOrphaned = `coalesce(outcome, 'started') = 'started'
    and node not in (select name from ${fleet.database.table("nodes")})`;
  for (const run of await listOpenRuns(fleet, isOrphaned, [])) {
    await abandon(fleet, run, "its node was removed");
  }
}

async function listOpenRuns(
  { database }: Fleet,
  condition: string,
  values: readonly string[],
): Promise<readonly OpenRun[]> {
  const text = `select node, module, container, record from ${database.table("container_runs")}
    where not is_ended and ${condition} limit ${MAX_RUNS}`;
  const rows = await database.run(text, values);
  return rows.flatMap((row) => {
    const { record: stored, ...place } = row as Record<
      "node" | "module" | "container" | "record",
      string
    >;
    const record = readStored<RunRecord | undefined>(stored, undefined);
    if (record?.outcome !== "started" && record?.outcome !== "failed") return [];
    const { runId, occurrenceAt, startedAt = occurrenceAt, outcome } = record;
    return [{ ...place, runId, occurrenceAt, startedAt, isAbandoned: outcome === "failed" }];
  });
}

/** A host never overlaps two runs of one container. */
async function hasLaterRun({ database, scheduler }: Fleet, run: OpenRun): Promise<boolean> {
  const text = `select key from ${database.table("container_runs")}
    where node = $1 and module = $2 and container = $3
      and outcome in ('started', 'succeeded', 'failed') and at > $4 and at <= $5
      and (is_ended or at <= $6)
    limit 1`;
  const { node, module, container, occurrenceAt } = run;
  const now = scheduler.now();
  const values = [node, module, container, occurrenceAt, now, now - REORDER_MS];
  return (await database.run(text, values)).length > 0;
}

async function abandon({ database, scheduler }: Fleet, run: OpenRun, cause: string): Promise<void> {
  const { node, module, container, runId, occurrenceAt, startedAt } = run;
  const record: RunRecord = {
    outcome: "failed",
    runId,
    occurrenceAt,
    startedAt,
    finishedAt: scheduler.now(),
    reason: "unknown",
    message: `${cause}, and its end was never reported`,
  };
  await database.run(
    `update ${database.table("container_runs")} set outcome = 'failed', record = $5
      where node = $1 and module = $2 and container = $3 and key = $4 and not is_ended`,
    [node, module, container, `run:${runId}`, JSON.stringify(record)],
  );
}
