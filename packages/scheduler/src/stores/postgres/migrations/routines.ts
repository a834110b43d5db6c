import { CLAIM, CLAIM_FUNCTIONS, CLAIM_STEP, claimFunctions } from "./claim-routines.ts";
import {
  countFunction,
  FIRST_SEQS,
  maintenanceTriggers,
  namesOwnSchema,
  recount,
  renumberAfterRestart,
  trigger,
  triggerFunction,
} from "./maintenance-routines.ts";
import { OPERATIONS, operationFunctions } from "./operations.ts";
import { queueOf } from "./queue-scans.ts";
import { isUpToDate } from "./routine-version.ts";
import type { PostgresMigration } from "./script.ts";

// A claim reads only the groups that may start a Job. They are the ready rows of `turns`, in the
// order of their turns. Triggers append a row whenever a group may have become able to start one,
// so no writer locks a group, and writers of earlier releases take part without knowing it.
//
// A claim replaces all rows of a group by one bookmark: ready again, ready at a later time, or
// without a time until a trigger wakes the group. It may keep a bookmark that is still valid.
// Each row also has a position at or before the Jobs that it stands for, so a claim starts
// reading there and not at the group's dead rows.
// A bookmark has the same for the group's leases, in `first_leased`. The column `work` of a turn
// is the name of the queue.

export const WAITING = "due_at is not null and worker is null";
const START = Number.MIN_SAFE_INTEGER;
const STEP = `coalesce(current_setting('${CLAIM_STEP}', true), '')`;

/** The functions that a restricted role must be able to call. */
export const FUNCTIONS = [...CLAIM_FUNCTIONS, ...OPERATIONS];

/** The functions and triggers of the latest migration. They need its columns. */
export function routines(schema: string): NonNullable<PostgresMigration["routines"]> {
  const hasTriggers = ["count_jobs", "wake_moved_groups"]
    .flatMap((name) => [namesOwnSchema(schema, name), isUpToDate(schema, name)])
    .join(" and ");
  const allTriggers = [
    triggers,
    skipCountOfReservations,
    olderWorkers,
    maintenanceTriggers,
  ].flatMap((statements) => statements(schema));
  return {
    areCurrent: `${hasTriggers} and ${namesOwnSchema(schema, CLAIM)}`,
    statements: [
      `if not (${hasTriggers}) then\n${allTriggers.join(";\n")};\nend if`,
      ...claimFunctions(schema),
      ...operationFunctions(schema),
      grantToWriters(schema),
    ],
  };
}

/** What the triggers would have written for the Jobs that are older than they are. */
export const backfills = (schema: string): readonly string[] => [
  addTurns(schema, `${schema}.jobs`),
  // Earlier releases also kept the counts of a renamed schema in the original one.
  recount(schema),
];

/** Delayed Jobs need no turn: they get one when a claim moves them to the sorted lane. */
const addTurns = (schema: string, jobs: string): string =>
  `insert into ${schema}.turns (work, group_key, first_rank, first_due_at, first_seq)
    select ${queueOf(schema, "added.work")}, group_key,
      min(-priority::bigint), min(due_at), min(seq)
    from ${jobs} added
    where group_key <> '' and lane = 'sorted' and ${WAITING}
    group by work, group_key
    order by min(seq)`;

const triggers = (schema: string): readonly string[] => [
  // One read finds both the Jobs with a group and the first numbers of a restarted sequence.
  triggerFunction(
    schema,
    "wake_new_groups",
    `declare
        lowest bigint;
      begin
        select min(seq) into lowest from new_jobs where group_key <> '' or seq <= ${FIRST_SEQS};
        if lowest <= ${FIRST_SEQS} then
          ${renumberAfterRestart(schema)};
        end if;
        if lowest is not null then
          ${addTurns(schema, "new_jobs")};
        end if;
      end`,
  ),
  trigger(
    "wake_on_insert",
    "after insert",
    `${schema}.jobs`,
    `referencing new table as new_jobs
    for each statement execute function ${schema}.wake_new_groups()`,
  ),

  // An attempt ended, or a Job began or stopped waiting. Claims and heartbeats wake nothing. A
  // debounced Job can leave its group, where it may have held others back.
  triggerFunction(
    schema,
    "wake_changed_groups",
    `insert into ${schema}.turns (work, group_key, first_rank, first_due_at, first_seq)
      select ${queueOf(schema, "changed.work")}, group_key,
        min(rank), min(due_at), min(seq) filter (where due_at is not null)
      from (
        select work, group_key, case when due_at is not null then -priority::bigint end as rank,
          due_at, seq
        from new_jobs
        where group_key <> '' and lease_expires_at is null and reserved_until is null
        union all
        select work, group_key, null, null, seq
        from old_jobs
        where group_key <> '' and debounce_key is not null and due_at is not null) changed
      group by work, group_key
      order by min(seq)`,
  ),
  trigger(
    "wake_on_update",
    "after update",
    `${schema}.jobs`,
    `referencing old table as old_jobs new table as new_jobs
    for each statement when (${STEP} = '')
    execute function ${schema}.wake_changed_groups()`,
  ),

  triggerFunction(
    schema,
    "wake_group",
    `insert into ${schema}.turns (work, group_key)
      values (${queueOf(schema, "old.work")}, old.group_key)`,
  ),
  trigger(
    "wake_on_delete",
    "after delete",
    `${schema}.jobs`,
    `for each row
    when (old.group_key <> '' and coalesce(old.due_at, old.lease_expires_at) is not null)
    execute function ${schema}.wake_group()`,
  ),
  trigger(
    "wake_on_resume",
    "after update or delete",
    `${schema}.work_pauses`,
    `for each row
    when (old.group_key <> '')
    execute function ${schema}.wake_group()`,
  ),

  // A bookmark in priority order can lie behind earlier Jobs, which `ordered` has to start first.
  triggerFunction(
    schema,
    "wake_all_groups",
    `insert into ${schema}.turns (work, group_key, first_seq)
      select work, group_key, 0 from ${schema}.turns where work = new.work and is_bookmark`,
  ),
  trigger(
    "wake_on_new_limits",
    "after update",
    `${schema}.handlers`,
    `for each row
    when ((old.limits, old.override) is distinct from (new.limits, new.override))
    execute function ${schema}.wake_all_groups()`,
  ),
  trigger(
    "wake_on_first_limits",
    "after insert",
    `${schema}.handlers`,
    `for each row
    when (coalesce(new.override, new.limits) is not null)
    execute function ${schema}.wake_all_groups()`,
  ),

  // A handler brings its Jobs and leases to its new queue, before the positions of the bookmarks
  // there. In the queue that it leaves, they may have blocked a group.
  triggerFunction(
    schema,
    "wake_moved_groups",
    `insert into ${schema}.turns (
        work, group_key, first_rank, first_due_at, first_seq, first_leased)
      select *, ${START}, ${START}, 0, 0 from (
        select coalesce(new.queue, new.work), group_key from ${schema}.jobs
        where work = new.work and group_key <> '' and lane = 'sorted' and ${WAITING}
        union
        select work, group_key from ${schema}.turns
        where work in (old.queue, coalesce(new.queue, new.work)) and is_bookmark) moved`,
  ),
  trigger(
    "wake_on_new_queue",
    "after update",
    `${schema}.handlers`,
    `for each row
    when (old.queue is distinct from new.queue)
    execute function ${schema}.wake_moved_groups()`,
  ),
  trigger(
    "wake_on_first_queue",
    "after insert",
    `${schema}.handlers`,
    `for each row
    when (new.queue is not null)
    execute function ${schema}.wake_moved_groups()`,
  ),
];

/** A reserved Job stays pending, so the counts of migration 6 do not change. */
const skipCountOfReservations = (schema: string): readonly string[] => [
  countFunction(schema),
  trigger(
    "count_update",
    "after update",
    `${schema}.jobs`,
    `referencing old table as old_jobs new table as new_jobs
    for each statement when (${STEP} <> 'reserve')
    execute function ${schema}.count_jobs()`,
  ),
];

/**
 * Release 9348852 would claim a reserved Job that has a priority or a group, so none is reserved
 * while one of its workers is listed. For one that has only just started, the trigger fails the
 * claim in a way that it retries. A trigger that skips the row would slow down every update.
 */
const olderWorkers = (schema: string): readonly string[] => [
  triggerFunction(
    schema,
    "refuse_claim",
    `raise serialization_failure
        using message = 'a worker of a newer release has reserved the Job'`,
  ),
  trigger(
    "protect_reservation",
    "after update of unique_key",
    `${schema}.jobs`,
    `for each row
    when (old.reserved_until > new.claimed_at and old.worker is null)
    execute function ${schema}.refuse_claim()`,
  ),
  // Its claims leave the bookmark as it was, so the group's leases must be counted from the start.
  triggerFunction(
    schema,
    "recount_group",
    `insert into ${schema}.turns (work, group_key, first_leased)
      values (${queueOf(schema, "new.work")}, new.group_key, 0)`,
  ),
  trigger(
    "notice_other_claim",
    "after update of unique_key",
    `${schema}.jobs`,
    `for each row
    when (new.group_key <> '' and new.lease_expires_at is not null and ${STEP} = '')
    execute function ${schema}.recount_group()`,
  ),
  // It takes a unique Job that waited behind a stopping one for a debounced Job, and frees its key.
  triggerFunction(
    schema,
    "restore_key",
    `update ${schema}.jobs set unique_key = old.unique_key
      where namespace = new.namespace and id = new.id`,
  ),
  trigger(
    "keep_unique_key",
    "after update of unique_key",
    `${schema}.jobs`,
    `for each row
    when (new.unique_key is null and old.unique_key like 'unique:%')
    execute function ${schema}.restore_key()`,
  ),
];

/** The triggers run as whoever writes Jobs, including a running process of an earlier release. */
const grantToWriters = (schema: string): string => `declare
      writer text;
    begin
      for writer in
        select distinct case grantee when 0 then 'public' else grantee::regrole::text end
        from pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        where oid = '${schema}.jobs'::regclass and privilege_type in ('INSERT', 'UPDATE', 'DELETE')
      loop
        execute 'grant select, insert, update, delete
          on ${schema}.turns, ${schema}.key_locks to ' || writer;
        execute 'grant select on ${schema}.handlers to ' || writer;
        execute 'grant update, usage on sequence ${schema}.jobs_seq_seq,
          ${schema}.job_data_seq_seq, ${schema}.turns_seq_seq to ' || writer;
        execute 'grant execute on function
          ${FUNCTIONS.map((name) => `${schema}.${name}`).join(", ")} to ' || writer;
      end loop;
    end`;
