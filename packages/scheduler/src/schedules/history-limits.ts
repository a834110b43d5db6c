import { factsOf, historyOf } from "../jobs/record.ts";
import { removal } from "../jobs/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobRecord, JobWrite } from "../stores/records.ts";

/** How many runs beyond the limits one pass removes. */
const MORE = 200;

/** Removes the oldest ended runs of schedules that limit how many are kept. */
export async function keepHistories(
  { store }: Runtime,
  writes: readonly JobWrite[],
): Promise<void> {
  for (const { endsRun, before } of writes) {
    if (!endsRun || !before.run?.includes('"history"')) continue;
    // The limits may have been edited since this run was created.
    const [schedule] = await store.listSchedules({ uid: before.scheduleUid, limit: 1 });
    const history = schedule ? historyOf(JSON.parse(schedule.state)) : factsOf(before).history;
    if (history === undefined) continue;
    const { succeeded = Infinity, failed = Infinity } = history;
    const kept = [succeeded, failed].filter(Number.isFinite).reduce((a, b) => a + b, 0);
    const runs = await store.listRuns({
      scheduleUid: before.scheduleUid,
      outcome: "create",
      limit: kept + MORE,
    });
    const ended = runs.flatMap(({ job }) => (job !== undefined && !job.dueAt ? [job] : []));
    const isGood = ({ status }: JobRecord): boolean => status === "succeeded";
    const good = ended.filter(isGood);
    const bad = ended.filter((job) => !isGood(job) && /^(failed|cancelled)$/.test(job.status));
    const removed = [...good.slice(succeeded), ...bad.slice(failed)];
    if (removed.length > 0) await store.saveJobs(removed.map(removal));
  }
}
