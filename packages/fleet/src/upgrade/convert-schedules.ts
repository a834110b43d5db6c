import type { DatabaseSync } from "node:sqlite";
import { baseOf, parseScheduleState } from "@mesh/concurrency";
import { DEFAULT_REQUESTS } from "@mesh/jobs/internal";
import type {
  ImportedEvidence,
  ImportOperations,
  LedgerRecord,
  ScheduleRecord,
} from "@mesh/scheduler/control-plane";
import { withDefaults } from "../model/job-spec.ts";
import { convertSpec } from "./convert-jobs.ts";
import { readBatches } from "./format1-file.ts";

const SELECT_SCHEDULES = `
  select uid, namespace, name, schedule_json as state, template_json as template,
    created_at as baseAt, wake_at as wakeAt, waits_run_end as waitsForRun, problem,
    (select json_group_array(m.stored_id order by j.created_at, j.name)
      from format1.jobs j join job_ids m on m.id = j.id
      where j.schedule_uid = s.uid and j.live = 1) as runs
  from format1.schedules s`;

/**
 * The history of a deleted schedule now needs a row to belong to. Its state comes from its last
 * decision; one that was only ever triggered gets a suspended placeholder.
 */
const SELECT_DELETED_SCHEDULES = `
  select h.schedule_uid as uid, h.namespace, h.schedule_name as name,
    coalesce(
      (select decision_json ->> 'schedule' from format1.decisions d
        where d.namespace = h.namespace and d.schedule_name = h.schedule_name
          and d.schedule_uid = h.schedule_uid and json_valid(decision_json)
        order by d.id desc limit 1),
      json_object('v', 1, 'uid', h.schedule_uid, 'generation', 1, 'createdAt', min(h.at), 'spec',
        json_object('name', h.schedule_name, 'schedule', '0 0 1 1 *', 'suspended', json('true')))
    ) as state,
    '{"work":""}' as template, max(h.at) as baseAt, false as waitsForRun, '[]' as runs,
    max(h.at) as deletedAt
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
const SELECT_LEDGER = `
  select l.schedule_uid as scheduleUid, l.last_at as lastAt, l.origin, l.first_at as firstAt,
    l.count, l.count_is_exact as countIsExact, l.outcome, l.decided_at as decidedAt,
    case l.reason when 'triggered' then 'due' else l.reason end as reason,
    coalesce(m.stored_id, namesake.stored_id || '.' || l.job_id, l.run_name) as jobId,
    coalesce(l.final_status, failed.status) as finalStatus,
    coalesce(l.final_exit_code,
      case when json_valid(failed.job_json) then failed.job_json ->> '$.job.lastExitCode' end
    ) as finalExitCode
  from format1.ledger l
  left join job_ids m on m.id = l.job_id
  left join job_ids namesake on namesake.namespace = l.namespace and namesake.stored_id = l.run_name
  left join format1.jobs failed on failed.id = l.job_id and failed.status = 'failed'
  order by l.outcome <> 'create'`;

const SELECT_EVIDENCE = `
  select schedule_uid as scheduleUid, at,
    group_concat(
      coalesce(case when json_valid(decision_json) then decision_json ->> 'evidence' end,
        decision_json),
      char(10) order by id) as text
  from format1.decisions group by schedule_uid, at`;

/** Copies schedules, the ledger and evidence, after the Jobs. Returns warnings. */
export async function convertSchedules(
  source: DatabaseSync,
  target: ImportOperations,
  now: number,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  const convert = (row: ScheduleRecord): ScheduleRecord => {
    const { namespace, name } = row;
    // An empty template makes every decision fail visibly until the CronJob is applied again.
    let template = "";
    let { baseAt } = row;
    try {
      baseAt = baseOf(parseScheduleState(JSON.parse(row.state)));
      const stored = JSON.parse(row.template);
      // In this format, a default request was also the limit.
      const resources = { ...DEFAULT_REQUESTS, ...stored.resources };
      const { name: _, ...spec } = withDefaults({ ...stored, resources, name });
      template = JSON.stringify(convertSpec(namespace, spec));
    } catch (error) {
      warnings.push(`CronJob ${namespace}/${name} is unreadable: ${(error as Error).message}`);
    }
    return { ...row, template, baseAt, wakeAt: now };
  };
  for (const rows of readBatches<ScheduleRecord>(source, SELECT_SCHEDULES)) {
    await target.schedules(rows.map(convert));
  }
  for (const rows of readBatches<ScheduleRecord>(source, SELECT_DELETED_SCHEDULES)) {
    await target.schedules(rows.map((row) => ({ ...row, wakeAt: now })));
  }
  for (const rows of readBatches<ImportedEvidence>(source, SELECT_EVIDENCE)) {
    await target.evidence(rows);
  }
  let dropped = 0;
  for (const rows of readBatches<LedgerRecord>(source, SELECT_LEDGER)) {
    dropped += rows.length - (await target.runs(rows));
  }
  if (dropped > 0) warnings.push(`${dropped} overlapping ledger rows are only in the backup.`);
  return warnings;
}
