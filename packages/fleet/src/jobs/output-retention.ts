import {
  type Columns,
  isActive,
  type JobKey,
  keyText,
  type Row,
} from "@mesh/scheduler/control-plane";
import { insertRows } from "../db/rows.ts";
import { OUTPUT, OUTPUT_SIZE } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { OUTPUT_LIMITS } from "../model/settings.ts";
import { latestContainerRuns } from "../nodes/latest-runs.ts";
import { loadJobs } from "../resources/job-lookup.ts";

const DAY = 86_400_000;
/** How many runs are examined at a time, and lose their output in one transaction. */
const RUNS = 500;
const RUN: Columns = [["of", "of_run", "text"]];

/** A row of `output_sizes`. */
type Output = { readonly of: string; readonly at: number; readonly size: number };

/**
 * Removes output that is too old or too much. While its Job is stored, an empty chunk says how much
 * was cut, so that no reader takes it for a run that printed nothing. Returns whether more remains.
 */
export async function pruneOutput(fleet: Fleet): Promise<boolean> {
  const { database } = fleet;
  const items = await findExcess(fleet);
  if (items.length === 0) return false;
  const [pieces, sizes] = [database.table("output"), database.table("output_sizes")];
  const among = `where of_run in (select i."of" from ${database.rows(RUN)} i)`;
  const ofJobs = await withStoredJob(fleet, items);
  await database.transact(async (exec) => {
    const placeholders = await exec(
      `select of_run as "of", max(number) as number, max(at) as at, '' as text,
          cast(sum(length(text) + coalesce(cut, 0)) as bigint) as cut
        from ${pieces} ${among} group by of_run`,
      [{ columns: RUN, items: ofJobs }],
    );
    for (const table of [pieces, sizes]) {
      await exec(`delete from ${table} ${among}`, [{ columns: RUN, items }]);
    }
    if (placeholders.length === 0) return;
    const empty = placeholders.map(({ of }) => ({ of, size: 0, at: fleet.scheduler.now() }));
    const insert = (table: string, columns: Columns, rows: readonly Row[]) =>
      exec(`${insertRows(database, table, columns)} on conflict do nothing`, [
        { columns, items: rows },
      ]);
    await insert(pieces, OUTPUT, placeholders);
    await insert(sizes, OUTPUT_SIZE, empty);
  });
  return items.length === RUNS;
}

async function withStoredJob(fleet: Fleet, outputs: readonly Output[]): Promise<readonly Output[]> {
  const keyOf = ({ of }: Output): JobKey => parseTaskId(of).job;
  const jobs = await loadJobs(fleet, outputs.map(keyOf));
  return outputs.filter((output) => jobs.has(keyText(keyOf(output))));
}

/**
 * The oldest output goes first. That of schedules' latest and active runs has no age limit. It
 * goes only if it exceeds the total by itself, the largest first, which spares the most schedules.
 */
async function findExcess(fleet: Fleet): Promise<readonly Output[]> {
  const { database, scheduler, settings } = fleet;
  const { days, ofAll } = settings.output ?? OUTPUT_LIMITS;
  const sizes = database.table("output_sizes");
  const [total] = await database.exec(`select coalesce(sum(size), 0) as size from ${sizes}`, []);
  let left = Number(total?.size);
  const excess: Output[] = [];
  const spared: Output[] = [];
  const isOld = ({ at }: Output): boolean => at < scheduler.now() - days * DAY;
  const isDue = (output: Output): boolean => left > ofAll || isOld(output);
  const remove = (output: Output): void => {
    excess.push(output);
    left -= output.size;
  };
  const nextPage = `select of_run as "of", at, size from ${sizes}
    where (at, of_run) > ($1, $2) order by at, of_run limit ${RUNS}`;
  let after: Output | undefined = { at: Number.MIN_SAFE_INTEGER, of: "", size: 0 };
  while (after !== undefined) {
    const page = (await database.exec(nextPage, [after.at, after.of])) as readonly Output[];
    const kept = await keptRuns(fleet, page.filter(isDue));
    for (const output of page) {
      if (!isDue(output) || excess.length === RUNS) return excess;
      if (kept.has(output.of)) spared.push(output);
      else if (output.size > 0 || isOld(output)) remove(output);
    }
    after = page[RUNS - 1];
  }
  for (const output of spared.sort((a, b) => b.size - a.size)) {
    if (left > ofAll && output.size > 0 && excess.length < RUNS) remove(output);
  }
  return excess;
}

/** The ids of the latest and active runs of CronJobs and scheduled containers, among others. */
async function keptRuns(fleet: Fleet, outputs: readonly Output[]): Promise<ReadonlySet<string>> {
  if (outputs.length === 0) return new Set();
  const tasks = outputs.map(({ of }) => ({ of, job: parseTaskId(of).job }));
  const keys = tasks.map(({ job }) => job);
  const jobs = await loadJobs(fleet, keys);
  const latest = new Set(await fleet.scheduler.jobs.latestRuns([...jobs.values()]));
  const ofJobs = tasks.filter(({ job: key }) => {
    const job = jobs.get(keyText(key));
    return job?.scheduleUid !== undefined && (latest.has(job) || isActive(job));
  });
  const ofContainers = (await latestContainerRuns(fleet)).map(({ key }) => key.replace("run:", ""));
  return new Set([...ofJobs.map(({ of }) => of), ...ofContainers]);
}
