import type { MigrationContext } from "@mesh/scheduler/control-plane";
import { trigger } from "./notification-triggers.ts";

/** The migration step for the alerts of steps, for repeated alerts and for failing receivers. */
export function alertTables(names: MigrationContext): readonly string[] {
  const { of } = names;
  return [
    `alter table ${of("messages")} add column cause text`,
    `alter table ${of("messages")} add column sent_cause text`,
    `alter table ${of("messages")} add column sent_at bigint`,
    `alter table ${of("messages")} add column repeats int not null default 0`,
    `alter table ${of("receivers")} add column failing_since bigint`,
    `alter table ${of("receivers")} add column failure text`,
    ...stepTriggers(names),
  ];
}

/** These write the outbox for a scheduled container as the triggers on Jobs do for a CronJob. */
function stepTriggers(names: MigrationContext): readonly string[] {
  const { of } = names;
  const [alerts, runs] = [of("alerts"), of("container_runs")];
  const hasReceivers = `exists (select 1 from ${of("receivers")})`;
  const uid = "'container:' || new.node || '/' || new.module || '/' || new.container";
  const ofRun = `insert into ${of("happenings")} (schedule_uid, kind, job_id)`;
  const wasFailing = `schedule_uid = ${uid} and kind = 'failed'`;
  /** A run's start can be lost, or be reported after its end. */
  const onEnd = (outcome: string, steps: readonly string[]): readonly string[] => {
    const ends = `new.outcome = '${outcome}' and new.key like 'run:%'`;
    const changes = `${ends} and coalesce(old.outcome, '') <> '${outcome}'`;
    return [
      ...trigger(names, `step_${outcome}`, `update of outcome on ${runs}`, changes, steps),
      ...trigger(names, `step_added_${outcome}`, `insert on ${runs}`, ends, steps),
    ];
  };
  return [
    ...onEnd("failed", [
      `${ofRun} select ${uid}, 'failed', new.key where ${hasReceivers}`,
      `insert into ${alerts} select ${uid}, 'failed'
        where ${hasReceivers} and not exists (select 1 from ${alerts} where ${wasFailing})
        on conflict do nothing`,
    ]),
    ...onEnd("succeeded", [
      `${ofRun} select schedule_uid, 'succeeded', new.key from ${alerts} where ${wasFailing}`,
      `delete from ${alerts} where ${wasFailing}`,
    ]),
    ...trigger(names, "step_missed", `insert on ${runs}`, "new.outcome = 'missed'", [
      `${ofRun} select ${uid}, 'expire', new.key where ${hasReceivers}`,
    ]),
  ];
}
