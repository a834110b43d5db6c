import type { MigrationContext } from "@mesh/scheduler/control-plane";
import { dialectOf } from "./dialect.ts";

/**
 * Triggers write the outbox in the transaction that causes an entry, so a killed server loses no
 * notification and sends none for a rollback. Without receivers they do nothing.
 */
export function noticeTables(names: MigrationContext): readonly string[] {
  const { of, index } = names;
  const { generatedId } = dialectOf(names);
  const [receivers, alerts, happenings] = [of("receivers"), of("alerts"), of("happenings")];
  const hasReceivers = `exists (select 1 from ${receivers})`;
  const ofRun = `insert into ${happenings} (schedule_uid, kind, job_id)`;
  const wasFailing = `schedule_uid = new.schedule_uid and kind = 'failed'`;
  const ends = (status: string): string =>
    `new.status = '${status}' and old.status <> '${status}' and new.schedule_uid is not null`;
  return [
    `create table ${receivers} (
      name text primary key, wants text not null, seen_at bigint not null)`,
    // Conditions that have been notified: a schedule's last run failed, or it is overdue.
    `create table ${alerts} (
      schedule_uid text not null, kind text not null, primary key (schedule_uid, kind))`,
    `create table ${happenings} (
      id ${generatedId.type} primary key
        ${generatedId.suffix},
      schedule_uid text not null, kind text not null, job_id text, first_at bigint,
      last_at bigint, count int, reason text)`,
    `create table ${of("messages")} (
      receiver text not null, schedule_uid text not null, next_at bigint not null,
      tries int not null, count int not null, notice text not null,
      primary key (receiver, schedule_uid))`,
    index("messages_next", "messages", "(receiver, next_at) where count > 0"),
    index("messages_taken", "messages", "(next_at) where count = 0"),
    index("schedules_problem", "schedules", "(uid) where problem is not null"),
    index("schedules_held", "schedules", "(uid) where waits_for_run"),
    ...trigger(names, "run_failed", `update of status on ${of("jobs")}`, ends("failed"), [
      `${ofRun} select new.schedule_uid, 'failed', new.id where ${hasReceivers}`,
      `insert into ${alerts} select new.schedule_uid, 'failed' where ${hasReceivers}
        on conflict do nothing`,
    ]),
    ...trigger(names, "run_succeeded", `update of status on ${of("jobs")}`, ends("succeeded"), [
      `${ofRun} select schedule_uid, 'succeeded', new.id from ${alerts} where ${wasFailing}`,
      `delete from ${alerts} where ${wasFailing}`,
    ]),
    ...trigger(
      names,
      "occurrence_missed",
      `insert on ${of("ledger")}`,
      // Occurrences that an operator's suspension or edit passed over are not notified.
      `new.outcome = 'skip' or new.outcome = 'expire' and new.reason in ('missed', 'deadline')`,
      [
        `insert into ${happenings} (schedule_uid, kind, first_at, last_at, count, reason)
          select new.schedule_uid, new.outcome, new.first_at, new.last_at, new.count, new.reason
          where ${hasReceivers}`,
      ],
    ),
  ];
}

export function trigger(
  names: MigrationContext,
  name: string,
  event: string,
  when: string,
  steps: readonly string[],
): readonly string[] {
  return dialectOf(names).createTrigger(names, { name, event, when, body: steps.join("; ") });
}
