import { insert, type Row } from "@mesh/scheduler/engine";
import type { Fleet } from "../fleet.ts";
import { HAPPENING } from "../notifications/outbox.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

const PAGE = 1000;

/** The condition for a schedule that was due by `$1`, and was not paused then. */
const isLate = ({ database }: Fleet): string =>
  `wake_at <= $1 and not exists (select 1 from ${database.table("pauses")} where until_at > $1)`;

/** Schedules of which nothing is known yet that is overdue. */
function untold({ database: { table } }: Fleet, columns: string, which: string): string {
  return `select uid as "scheduleUid", 'overdue' as "kind", ${columns} from ${table("schedules")} s
    where ${which} and deleted_at is null and not exists
      (select 1 from ${table("alerts")} a where a.schedule_uid = s.uid and a.kind = 'overdue')`;
}

/**
 * Writes down which schedules nobody has decided in time, or can decide. Whoever decides schedules
 * looks first, so that one that was late while no server ran is told of, too.
 */
export async function noteOverdue(fleet: Fleet): Promise<void> {
  const columns = `wake_at as "lastAt", problem as "reason"`;
  const late = untold(fleet, columns, isLate(fleet));
  const broken = untold(fleet, columns, "problem is not null");
  const rows = await fleet.database.run(
    `select * from (${late} order by wake_at limit ${PAGE}) w
      union select * from (${broken} order by uid limit ${PAGE}) p`,
    [fleet.store.now() - GRACE_MS],
  );
  await note(fleet, rows);
}

/** Schedules that no server has decided in time. `noteOverdue` notifies of them. */
export async function overdueSchedules(fleet: Fleet): Promise<readonly Problem[]> {
  const { database, store } = fleet;
  const text = `select uid, namespace, name, wake_at as at from ${database.table("schedules")}
    where ${isLate(fleet)} and deleted_at is null and problem is null
    order by wake_at limit ${PAGE}`;
  const rows = await database.run(text, [store.now() - GRACE_MS]);
  return rows.map(({ uid, namespace, name, at }) => ({
    key: `overdue:${uid}`,
    attention: {
      kind: "problem",
      condition: "overdue",
      namespace: namespace as string,
      schedule: name as string,
      work: "",
      message: "no server has evaluated it",
      ...since(at as number),
    },
  }));
}

async function note({ database }: Fleet, items: readonly Row[]): Promise<void> {
  if (items.length === 0) return;
  const [alerts, happenings] = [database.table("alerts"), database.table("happenings")];
  const columns = HAPPENING.slice(1);
  const own = columns.slice(0, 2);
  await database.transact(async (run) => {
    const added = await run(
      `${insert(database, alerts, own)} on conflict do nothing returning schedule_uid`,
      [{ columns: own, items }],
    );
    // Where rows are sent one by one, what was added is answered as it was given.
    const uids = new Set(added.map((row) => row.schedule_uid ?? row.scheduleUid));
    const fresh = items.filter(({ scheduleUid }) => uids.has(scheduleUid));
    if (fresh.length === 0) return;
    await run(insert(database, happenings, columns), [{ columns, items: fresh }]);
  });
}

/** What is over: schedules that are no longer overdue may be told of again. */
export async function forgetOver({ database, store }: Fleet): Promise<void> {
  const { run, table } = database;
  const text = `delete from ${table("alerts")} where not exists
    (select 1 from ${table("schedules")} s where s.uid = schedule_uid and (kind = 'failed'
      or s.wake_at <= $1 or s.problem is not null))`;
  await run(text, [store.now() - GRACE_MS]);
  // A message that was taken only says when the next one may be sent.
  await run(`delete from ${table("messages")} where count = 0 and next_at < $1`, [store.now()]);
}
