import type { Lease, RunRecord } from "@mesh/protocol";
import { readStored } from "../db/json.ts";
import type { Fleet } from "../model/fleet.ts";

// Runs of scheduled containers whose end the host has not reported. Where no report can be
// expected, the run is marked as failed. `is_ended` stays false, so a late report replaces that.

/** The stored start of a run, or the failure that was assumed for it. */
interface OpenRun extends Readonly<NonNullable<Lease["openRuns"]>[number]> {
  readonly node: string;
}

/** The most runs that one heartbeat deals with; later ones continue. */
const MAX_RUNS = 500;

/** The runs that the node's agent is asked about, or `undefined` if there are none. */
export async function openRunsOf(fleet: Fleet, node: string): Promise<Lease["openRuns"]> {
  const runs = await listOpenRuns(fleet, "node = $1", [node]);
  return runs.length === 0 ? undefined : runs.map(({ node: _, ...run }) => run);
}

/** Abandons the runs of nodes that have been removed. */
export async function abandonOrphanedRuns(fleet: Fleet): Promise<void> {
  const isOrphaned = `coalesce(outcome, 'started') = 'started'
    and node not in (select name from ${fleet.database.table("nodes")})`;
  for (const run of await listOpenRuns(fleet, isOrphaned, [])) await abandon(fleet, run);
}

async function listOpenRuns(
  { database }: Fleet,
  condition: string,
  values: readonly string[],
): Promise<readonly OpenRun[]> {
  const text = `select node, module, container, record from ${database.table("container_runs")}
    where not is_ended and ${condition} limit ${MAX_RUNS}`;
  const rows = await database.exec(text, values);
  return rows.flatMap((row) => {
    const { record: stored, ...place } = row as Record<
      "node" | "module" | "container" | "record",
      string
    >;
    const record = readStored<RunRecord | undefined>(stored, undefined);
    if (record?.outcome !== "started" && record?.outcome !== "failed") return [];
    const { runId, occurrenceAt, startedAt = occurrenceAt } = record;
    return [{ ...place, runId, occurrenceAt, startedAt }];
  });
}

async function abandon({ database, scheduler }: Fleet, run: OpenRun): Promise<void> {
  const { node, module, container, runId, occurrenceAt, startedAt } = run;
  const record: RunRecord = {
    outcome: "failed",
    runId,
    occurrenceAt,
    startedAt,
    finishedAt: scheduler.now(),
    reason: "unknown",
    message: "its node was removed, and its end was never reported",
  };
  await database.exec(
    `update ${database.table("container_runs")} set outcome = 'failed', record = $5
      where node = $1 and module = $2 and container = $3 and key = $4 and not is_ended`,
    [node, module, container, `run:${runId}`, JSON.stringify(record)],
  );
}
