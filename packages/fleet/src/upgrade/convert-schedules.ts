import { baseOf, parseScheduleState } from "@mesh/concurrency";
import type { DatabaseSyncInstance } from "@photostructure/sqlite";
import { withDefaults } from "../jobs/spec.ts";
import { convertSpec } from "./convert-jobs.ts";

interface ScheduleRow {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  readonly schedule_json: string;
  readonly template_json: string;
  readonly created_at: number;
}

const INSERT_SCHEDULE = `
  insert into mesh_schedules (uid, namespace, name, state, template, base_at, wake_at,
    waits_for_run, problem, runs)
  select uid, namespace, name, schedule_json, :template, :baseAt,
    case when waits_run_end then :now else wake_at end, waits_run_end, problem,
    (select json_group_array(m.stored_id order by j.created_at, j.name)
      from format1.jobs j join mesh_format1_jobs m on m.id = j.id
      where j.schedule_uid = s.uid and j.live = 1)
  from format1.schedules s where uid = :uid`;

/**
 * The history of a deleted schedule now needs a row to belong to. Its state comes from its last
 * decision; one that was only ever triggered gets a suspended placeholder.
 */
const INSERT_DELETED_SCHEDULES = `
  insert into mesh_schedules (uid, namespace, name, state, template, base_at, wake_at,
    waits_for_run, runs, deleted_at)
  select h.schedule_uid, h.namespace, h.schedule_name,
    coalesce(
      (select decision_json ->> 'schedule' from format1.decisions d
        where d.namespace = h.namespace and d.schedule_name = h.schedule_name
          and d.schedule_uid = h.schedule_uid and json_valid(decision_json)
        order by d.id desc limit 1),
      json_object('v', 1, 'uid', h.schedule_uid, 'generation', 1, 'createdAt', min(h.at), 'spec',
        json_object('name', h.schedule_name, 'schedule', '0 0 1 1 *', 'suspended', json('true')))),
    '{"work":""}', max(h.at), :now, false, '[]', max(h.at)
  from (
    select schedule_uid, namespace, schedule_name, decided_at as at from format1.ledger
    union all
    select schedule_uid, namespace, schedule_name, at from format1.decisions) h
  where h.schedule_uid not in (select uid from format1.schedules)
  group by h.schedule_uid`;

/**
 * A removed run must not point to a later Job of the same name. Rows are now keyed by their last
 * occurrence: should two share it, the one that records a run is kept.
 */
const INSERT_LEDGER = `
  insert into mesh_ledger (schedule_uid, last_at, origin, first_at, count, count_is_exact, outcome,
    reason, decided_at, job_id, final_status, final_exit_code)
  select l.schedule_uid, l.last_at, l.origin, l.first_at, l.count, l.count_is_exact, l.outcome,
    case l.reason when 'triggered' then 'due' else l.reason end, l.decided_at,
    coalesce(m.stored_id, namesake.id || '.' || l.job_id, l.run_name),
    coalesce(l.final_status, failed.status),
    coalesce(l.final_exit_code,
      case when json_valid(failed.job_json) then failed.job_json ->> '$.job.lastExitCode' end)
  from format1.ledger l
  left join mesh_format1_jobs m on m.id = l.job_id
  left join mesh_jobs namesake on namesake.namespace = l.namespace and namesake.id = l.run_name
  left join format1.jobs failed on failed.id = l.job_id and failed.status = 'failed'
  where true order by l.outcome <> 'create'
  on conflict do nothing`;

const INSERT_EVIDENCE = `
  insert into mesh_decisions (schedule_uid, at, evidence)
  select schedule_uid, at,
    coalesce(case when json_valid(decision_json) then decision_json ->> 'evidence' end,
      decision_json)
  from format1.decisions where true order by id
  on conflict (schedule_uid, at)
  do update set evidence = evidence || char(10) || excluded.evidence`;

/** For schedules whose successful Jobs are all deleted; a trigger has recorded the others. */
const INSERT_LAST_SUCCESSES = `
  insert into mesh_last_successes (schedule_uid, at)
  select schedule_uid, max(decided_at) from format1.ledger
  where final_status = 'succeeded' group by schedule_uid
  on conflict do nothing`;

/** Copies schedules, the ledger and evidence, after the Jobs. Returns warnings. */
export function convertSchedules(database: DatabaseSyncInstance, now: number): readonly string[] {
  const insertSchedule = database.prepare(INSERT_SCHEDULE);
  const warnings: string[] = [];
  for (const row of database.prepare("select * from format1.schedules").all() as ScheduleRow[]) {
    const { uid, namespace, name } = row;
    // An empty template makes every decision fail visibly until the CronJob is applied again.
    let template = "";
    let baseAt = row.created_at;
    try {
      baseAt = baseOf(parseScheduleState(JSON.parse(row.schedule_json)));
      const { name: _, ...spec } = withDefaults({ ...JSON.parse(row.template_json), name });
      template = JSON.stringify(convertSpec(namespace, spec));
    } catch (error) {
      warnings.push(`CronJob ${namespace}/${name} is unreadable: ${(error as Error).message}`);
    }
    insertSchedule.run({ uid, template, baseAt, now });
  }
  database.prepare(INSERT_DELETED_SCHEDULES).run({ now });
  database.exec(INSERT_EVIDENCE);
  database.exec(INSERT_LAST_SUCCESSES);
  const { changes } = database.prepare(INSERT_LEDGER).run();
  const { count } = database.prepare("select count(*) as count from format1.ledger").get();
  const dropped = count - Number(changes);
  if (dropped > 0) warnings.push(`${dropped} overlapping ledger rows are only in the backup.`);
  return warnings;
}
