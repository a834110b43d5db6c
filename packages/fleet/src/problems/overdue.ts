import type { Columns, Row } from "@mesh/scheduler/control-plane";
import { overdueSince } from "@mesh/views";
import { insertRows, selectList } from "../db/rows.ts";
import { HAPPENING } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { listNodes } from "../nodes/registry.ts";
import { stepOf } from "./alert-rule.ts";
import { schedules } from "./containers.ts";
import { GRACE_MS, type Problem, since } from "./problem.ts";

const PAGE = 1000;

const ALERT: Columns = [
  ["scheduleUid", "schedule_uid", "text"],
  ["kind", "kind", "text"],
];

/**
 * Queues a notification for each schedule that is overdue or cannot be evaluated. It runs before
 * schedules are decided, so that those delayed by an outage are notified too.
 */
export async function noteOverdue(fleet: Fleet): Promise<void> {
  const { scheduler, database } = fleet;
  const stalled = await scheduler.monitoring.stalled({
    until: scheduler.now() - GRACE_MS,
    limit: PAGE,
    exceptSql: `select schedule_uid from ${database.table("alerts")} where kind = 'overdue'`,
  });
  const rows = stalled.map(({ uid, wakeAt, problem }) => ({
    scheduleUid: uid,
    kind: "overdue",
    lastAt: wakeAt,
    reason: problem,
  }));
  await note(fleet, rows);
}

/** Schedules that no server has decided in time. `noteOverdue` notifies of them. */
export async function overdueSchedules(fleet: Fleet): Promise<readonly Problem[]> {
  const until = fleet.scheduler.now() - GRACE_MS;
  const rows = await fleet.scheduler.monitoring.overdue({ until, limit: PAGE });
  return rows.map(({ uid, namespace, name, wakeAt }) => ({
    key: `overdue:${uid}`,
    attention: {
      kind: "problem",
      condition: "overdue",
      namespace,
      schedule: name,
      work: "",
      message: "no server has evaluated it",
      ...since(wakeAt as number),
    },
  }));
}

async function note({ database }: Fleet, items: readonly Row[]): Promise<void> {
  if (items.length === 0) return;
  const [alerts, happenings] = [database.table("alerts"), database.table("happenings")];
  const columns = HAPPENING.slice(1);
  await database.transact(async (exec) => {
    const added = await exec(
      `${insertRows(database, alerts, ALERT)} on conflict do nothing returning schedule_uid`,
      [{ columns: ALERT, items }],
    );
    const uids = new Set(added.map((row) => row.schedule_uid));
    const fresh = items.filter(({ scheduleUid }) => uids.has(scheduleUid));
    if (fresh.length === 0) return;
    await exec(insertRows(database, happenings, columns), [{ columns, items: fresh }]);
  });
}

/** Deletes the alerts of schedules that are gone or have caught up, so that they can recur. */
export async function clearResolvedAlerts(fleet: Fleet): Promise<void> {
  const { database, scheduler } = fleet;
  const { exec, table, rows } = database;
  const threshold = { now: scheduler.now(), graceMs: GRACE_MS };
  const alerts = await exec(`select ${selectList(ALERT)} from ${table("alerts")}`, []);
  const known = await scheduler.schedules.load(alerts.map((row) => row.scheduleUid as string));
  const hasSteps = alerts.some(({ scheduleUid }) => stepOf(scheduleUid as string));
  const nodes = hasSteps ? await listNodes(fleet) : [];
  const resolved = alerts.filter(({ scheduleUid, kind }) => {
    const step = stepOf(scheduleUid as string);
    if (step) return !nodes.some((node) => node.name === step.node && schedules(node, step));
    const schedule = known.get(scheduleUid as string);
    if (schedule === undefined) return true;
    if (kind !== "overdue" || schedule.problem !== null) return false;
    return overdueSince({ dueAt: schedule.wakeAt }, threshold) === undefined;
  });
  const text = `delete from ${table("alerts")}
    where (schedule_uid, kind) in (select i."scheduleUid", i."kind" from ${rows(ALERT)} i)`;
  if (resolved.length > 0) await exec(text, [{ columns: ALERT, items: resolved }]);
}
