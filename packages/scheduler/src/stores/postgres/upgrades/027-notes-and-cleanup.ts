import { dropTriggers, PREVIEW_TRIGGERS } from "./001-019/014-keys.ts";
import { refuseOlderClaims } from "./020-fence.ts";
import type { PostgresMigration } from "./base/upgrade.ts";

const OLDER_MARKERS: readonly string[] = [
  "claim_handlers",
  "has_jobs_requeued",
  "has_keys",
  "has_lock_out",
  "has_fence",
  "has_run_turns",
  "has_limit_patches",
  "has_first_start",
  "has_notifies_end",
];

/** The functions of the triggers that no later release installs. */
const UNUSED_FUNCTIONS: readonly string[] = ["notice_deletion", "restore_place", "perform_request"];

/**
 * Adds what a schedule remembers between decisions, and the lists that a worker has synced.
 * Triggers and reruns join the occurrences in `jobs_blocked_runs`.
 */
const scheduleNotes = (schema: string): readonly string[] => [
  `alter table ${schema}.schedules add column notes text`,
  `alter table ${schema}.workers add column lists text`,
  `create index schedules_noted on ${schema}.schedules (uid) where notes is not null`,
  `create index schedules_predecessors on ${schema}.schedules (namespace, name, deleted_at)
    where deleted_at is not null`,
  `drop index if exists ${schema}.jobs_blocked_runs`,
  `create index jobs_blocked_runs on ${schema}.jobs (schedule_uid,
      (case when history is null and run not like '{"origin":"backfill:%' then 0 else 1 end),
      created_at, seq)
    where schedule_uid is not null and due_at is null and worker is null and status = 'pending'`,
];

/**
 * Stops the running processes of 0.6.0 as migration 20 does for older ones, and drops the columns,
 * triggers and markers that only earlier releases used. The calls that releases up to 0.5.0 stored
 * in `requests` become Jobs and messages, and that table goes too.
 */
export const notesAndCleanup = (schema: string): PostgresMigration => ({
  marker: "has_step_27",
  locks: [
    "schedules",
    "handlers",
    "jobs",
    "work_pauses",
    "job_counts",
    "turns",
    "workers",
    "requests",
  ],
  statements: [
    refuseOlderClaims(schema, "1[2-7]"),
    `drop trigger refuse_older_release on ${schema}.schedules`,
    `create trigger refuse_older_release after update of runs on ${schema}.schedules for each row
      when (coalesce(nullif(current_setting('mesh.routines_version', true), ''), '0')::int < 18)
      execute function ${schema}.refuse_older_release()`,
    dropTriggers(schema, PREVIEW_TRIGGERS),
    dropTriggers(schema, {
      jobs: ["keep_before_delete", "wake_after_delete", "notice_after_delete"],
      requests: ["restore_place_on_delete", "perform_before_insert"],
    }),
    // A function without that comment is the application's own.
    ...UNUSED_FUNCTIONS.map(
      (name) => `if exists (select from pg_proc where oid = to_regprocedure('${schema}.${name}()')
        and strpos(prosrc, 'routines version') > 0)
      then drop function ${schema}.${name}(); end if`,
    ),
    // Earlier triggers counted running Jobs apart, and no later write would subtract those rows.
    `insert into ${schema}.job_counts
      select namespace, work, moved.status, moved.sign * sum(count)
      from ${schema}.job_counts c, (values ('pending', 1), ('running', -1)) moved (status, sign)
      where c.status = 'running'
      group by namespace, work, moved.status, moved.sign
      having sum(count) <> 0`,
    unlessSubscribed(schema, [
      `alter table ${schema}.handlers drop column last_group`,
      `alter table ${schema}.turns
        drop column is_bookmark,
        drop column first_rank,
        drop column first_due_at,
        drop column first_seq,
        drop column first_leased`,
      `alter table ${schema}.workers drop column skips_reserved, drop column has_own_routines`,
    ]),
    ...scheduleNotes(schema),
    `drop type if exists ${OLDER_MARKERS.map((name) => `${schema}.${name}`).join(", ")}`,
    `create type ${schema}.has_step_27 as ()`,
  ],
  conversions: (routine) => [
    unlessSubscribed(schema, [performRequests(schema, routine), `drop table ${schema}.requests`]),
  ],
});

/**
 * PL/pgSQL that skips `statements` on a logical replica. It is migrated before its publisher, so it
 * still receives the older columns, and then the Jobs that the publisher makes of the requests.
 */
const unlessSubscribed = (schema: string, statements: readonly string[]): string =>
  `if not exists (select from pg_subscription_rel where srrelid = '${schema}.jobs'::regclass) then
      ${statements.join(";\n      ")};
    end if`;

/** PL/pgSQL that makes each stored call, in their order. It refuses none. */
const performRequests = (schema: string, routine: (name: string) => string): string => `declare
      request record;
      given jsonb;
      payload jsonb;
    begin
      for request in select * from ${schema}.requests order by seq loop
        given := request.options::jsonb - 'digest';
        payload := ${routine("with_exact_numbers")}(request.value::jsonb);
        if request.kind = 'job' then
          if work <> request.name from ${routine("add_job")}(request.namespace collate "default",
            request.id collate "default", request.name, payload, given, request.called_at,
            request.place)
          then
            raise warning 'no Job for % was enqueued, because % is a Job of another handler',
              request.name, request.id;
          end if;
          continue;
        end if;
        -- The default key is the one that an interrupted conversion by a worker has used.
        perform ${routine("add_message")}(j.namespace, j.id, j.created_at, request.name, payload,
          coalesce(given ->> 'idempotencyKey', format(e'\\n%s.%s', request.called_at, request.seq)),
          request.called_at)
        from ${schema}.jobs j
        where j.namespace = request.namespace collate "default"
          and j.id = request.id collate "default";
        if not found then
          raise warning 'the message % was not sent, because there is no Job %',
            request.name, request.id;
        end if;
      end loop;
    end`;
