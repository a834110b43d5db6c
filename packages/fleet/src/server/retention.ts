import type { Columns, Row } from "@mesh/scheduler/control-plane";
import { CONTAINER_RUN } from "../db/tables.ts";
import { pruneOutput } from "../jobs/output-retention.ts";
import type { Fleet } from "../model/fleet.ts";
import type { FleetSettings, OutputLimits } from "../model/settings.ts";
import { type LatestContainerRun, latestContainerRuns } from "../nodes/latest-runs.ts";
import { abandonOrphanedRuns } from "../nodes/open-runs.ts";
import { forgetReceivers } from "../notifications/notifier.ts";
import { pruneFormerValues } from "../resources/former-secrets.ts";
import { UNLIMITED_DAYS } from "../upgrade/convert-jobs.ts";
import type { ServerConfig } from "./config.ts";

const HOUR = 3_600_000;

/** How many rows are deleted at a time. */
const PAGE = 5_000;

/** The primary key of `container_runs`. */
const RUN_KEY: Columns = CONTAINER_RUN.slice(0, 4);

/** How often the total size of stored output is checked. */
const OUTPUT_MS = 60_000;

/** Returns a pass that deletes expired data in batches, and returns when to run again. */
export function pruner(fleet: Fleet): () => Promise<number> {
  let isMoreOutput = true;
  let checkedAt = 0;
  return async () => {
    if (isMoreOutput || Math.abs(fleet.scheduler.now() - checkedAt) >= OUTPUT_MS) {
      checkedAt = fleet.scheduler.now();
      isMoreOutput = await pruneOutput(fleet);
    }
    return isMoreOutput ? fleet.scheduler.now() : prune(fleet);
  };
}

async function prune(fleet: Fleet): Promise<number> {
  await forgetReceivers(fleet);
  await abandonOrphanedRuns(fleet);
  await pruneFormerValues(fleet);
  const now = fleet.scheduler.now();
  const isMore = [await fleet.feed.prune(), await pruneContainerRuns(fleet)];
  return isMore.includes(true) ? now : now + HOUR;
}

/** Deletes a page of old rows, except each container's latest runs. Returns whether more remain. */
async function pruneContainerRuns(fleet: Fleet): Promise<boolean> {
  const { database, scheduler } = fleet;
  const table = database.table("container_runs");
  const idOf = (row: Row | LatestContainerRun): string =>
    `${row.node} ${row.module} ${row.container} ${row.key}`;
  const kept = new Set((await latestContainerRuns(fleet)).map(idOf));
  const old = await database.exec(
    `select node, module, container, key from ${table} where at < $1 order by at limit $2`,
    [scheduler.now() - scheduler.ledgerRetentionMs, PAGE + kept.size],
  );
  const items = old.filter((row) => !kept.has(idOf(row)));
  if (items.length === 0) return false;
  const text = `delete from ${table} where (node, module, container, key) in
    (select i."node", i."module", i."container", i."key" from ${database.rows(RUN_KEY)} i)`;
  await database.transact((exec) => exec(text, [{ columns: RUN_KEY, items }]));
  return items.length >= PAGE;
}

/** Release 938587e deleted no history by age, so only limits that the operator has set apply. */
export function upgradedRetention(
  { keepDays = {}, output = {} }: ServerConfig,
  limits: OutputLimits,
): Pick<FleetSettings, "keepDays" | "output"> {
  const { jobs = UNLIMITED_DAYS, ledger = UNLIMITED_DAYS, evidence = UNLIMITED_DAYS } = keepDays;
  const { days = Math.max(jobs, limits.days) } = output;
  return { keepDays: { jobs, ledger, evidence }, output: { ...limits, days } };
}
