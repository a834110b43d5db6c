import { type Columns, isActive, keyText } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { OUTPUT_LIMITS } from "../model/settings.ts";
import { latestContainerRuns } from "../nodes/latest-runs.ts";
import { loadJobs } from "./lookup.ts";

const DAY = 86_400_000;
/** How many runs are examined at a time, and lose their output in one transaction. */
const RUNS = 500;
const RUN: Columns = [["of", "of_run", "text"]];

/** A row of `output_sizes`. */
type Output = { readonly of: string; readonly at: number; readonly size: number };

/** Removes output that is too old or too much. Returns whether more remains. */
export async function pruneOutput(fleet: Fleet): Promise<boolean> {
  const { database } = fleet;
  const items = await findExcess(fleet);
  if (items.length === 0) return false;
  const gone = `where of_run in (select i."of" from ${database.rows(RUN)} i)`;
  await database.transact(async (run) => {
    for (const table of ["output", "output_sizes"] as const) {
      await run(`delete from ${database.table(table)} ${gone}`, [{ columns: RUN, items }]);
    }
  });
  return items.length === RUNS;
}

/**
 * The oldest output goes first. That of schedules' latest and active runs has no age limit. It
 * goes only if it exceeds the total by itself, the largest first, which spares the most schedules.
 */
async function findExcess(fleet: Fleet): Promise<readonly Output[]> {
  const { database, scheduler, settings } = fleet;
  const { days, ofAll } = settings.output ?? OUTPUT_LIMITS;
  const sizes = database.table("output_sizes");
  const [total] = await database.run(`select coalesce(sum(size), 0) as size from ${sizes}`, []);
  let left = Number(total?.size);
  const excess: Output[] = [];
  const spared: Output[] = [];
  const isDue = ({ at }: Output): boolean => left > ofAll || at < scheduler.now() - days * DAY;
  const remove = (output: Output): void => {
    excess.push(output);
    left -= output.size;
  };
  const nextPage = `select of_run as "of", at, size from ${sizes}
    where (at, of_run) > ($1, $2) order by at, of_run limit ${RUNS}`;
  let after: Output | undefined = { at: Number.MIN_SAFE_INTEGER, of: "", size: 0 };
  while (after !== undefined) {
    const page = (await database.run(nextPage, [after.at, after.of])) as readonly Output[];
    const kept = await keptRuns(fleet, page.filter(isDue));
    for (const output of page) {
      if (!isDue(output) || excess.length === RUNS) return excess;
      if (kept.has(output.of)) spared.push(output);
      else remove(output);
    }
    after = page[RUNS - 1];
  }
  for (const output of spared.sort((a, b) => b.size - a.size)) {
    if (left > ofAll && excess.length < RUNS) remove(output);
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
