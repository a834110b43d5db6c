import type { Table } from "../db/tables.ts";
import { pruneOutput } from "../jobs/logs.ts";
import type { Fleet } from "../model/fleet.ts";
import type { FleetSettings, OutputLimits } from "../model/settings.ts";
import { abandonOrphanedRuns } from "../nodes/open-runs.ts";
import { forgetReceivers } from "../notifications/notifier.ts";
import { UNLIMITED_DAYS } from "../upgrade/convert-jobs.ts";
import type { ServerConfig } from "./config.ts";

const HOUR = 3_600_000;

/** How many rows are deleted at a time. */
const PAGE = 5_000;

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
  const { database, scheduler, feed } = fleet;
  await forgetReceivers(fleet);
  await abandonOrphanedRuns(fleet);
  const now = scheduler.now();
  const old = async (table: Table, key: string, before: number): Promise<boolean> => {
    const name = database.table(table);
    const removed = await database.run(
      `delete from ${name} where (${key}) in
        (select ${key} from ${name} where at < $1 order by at limit ${PAGE}) returning at`,
      [before],
    );
    return removed.length === PAGE;
  };
  const isMore = [
    await feed.prune(),
    await old(
      "container_runs",
      "node, module, container, key",
      now - fleet.scheduler.ledgerRetentionMs,
    ),
  ];
  return isMore.includes(true) ? now : now + HOUR;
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
