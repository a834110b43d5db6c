import type { PostgresMigration } from "../base/upgrade.ts";
import { createJobView } from "./004-job-view.ts";

/** Adds the table `turns`, from which claims serve the groups of a queue in round-robin order. */
export const turns = (schema: string): PostgresMigration => ({
  isCompatible: true,
  // The existence of the type `claim_state` shows that the migration was applied. An index would
  // not do, because an operator may drop it.
  marker: "claim_state",
  locks: ["jobs", "handlers", "work_pauses", "workers", "job_counts"],
  statements: [
    // Rows are ordered by transaction id (`xid`), because a snapshot tells which transactions can
    // still commit a row. That gives claims a cursor that never skips a row.
    `create table ${schema}.turns (
      work text not null,
      group_key text collate "C" not null,
      ready_at bigint default 0,
      xid bigint not null default pg_current_xact_id()::text::bigint,
      seq bigint generated always as identity,
      is_bookmark boolean not null default false,
      first_rank bigint,
      first_due_at bigint,
      first_seq bigint,
      first_leased bigint)`,
    // Logical replication refuses deletes from a table without a key.
    `alter table ${schema}.turns replica identity full`,
    // Each statement must have only one index that fits it, whatever the statistics say. So the
    // predicates differ, and some keys are expressions that no older index can be ordered by.
    `create index jobs_leases_in_group on ${schema}.jobs (work, group_key, (seq + 0))
      where lease_expires_at is not null and group_key <> ''`,
    `create index jobs_of_debounce_key on ${schema}.jobs (work, debounce_key, seq)
      where debounce_key like 'debounce:%'`,
    // An enqueue locks a key by inserting and deleting a row here (see `lockKeys`), so the table is
    // always empty outside a transaction.
    `create table ${schema}.key_locks (hash bigint primary key)`,
    replaceJobView(schema),
    `alter table ${schema}.workers add column skips_reserved boolean not null default false`,
    ...claimTypes(schema),
  ],
});

/**
 * Replaces `job_view` of migration 4 with a version that also counts the attempts which were
 * archived out of a Job's history.
 */
export function replaceJobView(schema: string): string {
  const archived = (field: string): string => `(parsed.history #>> '{job,archived,${field}}')`;
  const firstStart = "jsonb_path_query_first(";
  return createJobView(schema)
    .replace("create view", "create or replace view")
    .replace(" as attempts", ` + coalesce(${archived("started")}::int, 0) as attempts`)
    .replace(firstStart, `${archived("firstStartedAt")}::numeric, ${firstStart}`);
}

/** The types that the claim function of release 2726143 (preview 4) needs. */
const claimTypes = (schema: string): readonly string[] => [
  `create type ${schema}.claim_request as (
    worker text,
    now bigint,
    held_until bigint,
    expired_by bigint,
    slots int,
    ahead int,
    lock_prefix text,
    starts_at_once boolean,
    is_clock_real boolean,
    is_rescan boolean,
    old_xids bigint[],
    recent_xid bigint)`,

  `create type ${schema}.claim_state as (
    name text,
    running_here int,
    may_reserve boolean,
    may_lease boolean,
    successors int,
    ended jsonb,
    full_under text,
    known_limits text,
    is_rewind boolean,
    due_at bigint,
    seq bigint,
    levels jsonb,
    scanned_rank bigint,
    since bigint,
    turns_from bigint,
    old_xids bigint[],
    leases_from bigint,
    passed_groups int,
    last_taken int,
    flood_end bigint,
    searched_to bigint[],
    search_step int,
    pass_credit int,
    limits text,
    may_prefetch boolean,
    allows_successors boolean,
    has_debounce boolean,
    has_sorted boolean,
    has_ungrouped boolean,
    has_turns boolean,
    timer_at bigint,
    first_due_at bigint,
    first_seq bigint,
    state text,
    next_at bigint,
    global_room int,
    was_counted boolean,
    has_locked boolean,
    spare_turns int,
    has_read_front boolean,
    scan_ms float8,
    picked tid[])`,

  `create type ${schema}.claim_turn as (
    group_key text collate "C",
    turns tid[],
    first_rank bigint,
    first_due_at bigint,
    first_seq bigint,
    first_leased bigint,
    slots int,
    room int,
    blocked_until bigint)`,
];
