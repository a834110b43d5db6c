// The claim as functions of the database, so that it takes one round trip and
// holds no lock across the network. `local-claim.ts` is its counterpart for the other stores,
// and a property shows that both take the Jobs that `@mesh/concurrency` allows.
//
// `claim` inspects all queues in one statement, and then deals the room to them in rounds.
// `claim_queue` applies a queue's limits, and `pick_groups` and `pick_ungrouped` lock its Jobs.
// Each round writes the leases and reservations of all queues together.
//
// Every scan starts at a cursor that the caller got from the previous claim, so that it skips dead
// rows. `../cursors.ts` decides when to read from the start again. The function `exchange` pins
// the plans.
//
// The functions that read one queue have a second form for shared queues: see `queue-scans.ts`.

import { refuseOtherSchema } from "./maintenance-routines.ts";
import {
  IS_STILL_DUE,
  LIMITS_IN_FORCE,
  type QueueScans,
  type Scan,
  SHARED_SUFFIX,
  sharedQueueScans,
  singleHandlerScans,
  UNRESERVED,
} from "./queue-scans.ts";
import { versioned } from "./routine-version.ts";

const QUEUE_FUNCTIONS = ["claim_queue", "pick_groups", "pick_successors", "pick_ungrouped"];

export const CLAIM_FUNCTIONS = [
  "claim",
  "await_queue",
  ...QUEUE_FUNCTIONS.flatMap((name) => [name, name + SHARED_SUFFIX]),
].map(versioned);

export const CLAIM = versioned("claim");
const AWAIT_QUEUE = versioned("await_queue");

/** A setting that tells triggers when an update is the `lease` or `reserve` step of a claim. */
export const CLAIM_STEP = "mesh.claim_step";

export const claimFunctions = (schema: string): readonly string[] => [
  awaitQueue(schema),
  ...[singleHandlerScans(schema), sharedQueueScans(schema)].flatMap((scans) =>
    [pickUngrouped, pickGroups, claimQueue, pickSuccessors].map((create) => create(scans)),
  ),
  claim(schema),
];

const START = "-9007199254740991";
const FOREVER = "8640000000000000";
/** Ascends in start order. */
const RANK = "-priority::bigint";
/** Beyond the rank of every priority. */
const LAST_RANK = "4294967296";
const WAITING = "due_at is not null and worker is null";
const FREE_AT = "greatest(due_at, reserved_until)";
const BY_RANK = [RANK, "due_at", "seq"];
const BY_DUE_TIME = ["due_at", "seq"];

/** No other Job with the debounce key of `j` runs, or is earlier and unfinished. */
const isFirstOfKey = (schema: string): string => `(j.debounce_key is null or q.has_debounce and (
    select true from ${schema}.jobs o
    where o.work = j.work and o.debounce_key = j.debounce_key and o.seq <> j.seq
      and coalesce(o.due_at, o.lease_expires_at) is not null
      and (o.seq < j.seq or o.lease_expires_at is not null)
    limit 1) is null)`;

const mayStart = (schema: string): string =>
  `due_at <= r.now and worker is null and ${UNRESERVED} and ${isFirstOfKey(schema)}`;

export const claimTypes = (schema: string): readonly string[] => [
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
    -- A turn that is not committed yet has one of these old transaction ids, or a recent one.
    old_xids bigint[],
    recent_xid bigint)`,

  `create type ${schema}.claim_state as (
    name text,
    running_here int,
    may_reserve boolean,
    may_lease boolean,
    successors int,
    -- The leases that this transaction ended, and the limits under which the queue was last full.
    ended jsonb,
    full_under text,
    -- The limits of the last claim. They hold while the handler's row is deleted.
    known_limits text,
    -- The cursor. Priority 0 has its position in due_at and seq, and other ranks in levels.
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
    -- What the inspection found.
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
    -- The progress of the claim.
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

/** With the pages of `pick_groups`, this bounds the blocked groups that one claim passes. */
const MAX_ROUNDS = 8;
const CLOCK_TOLERANCE_MS = 100;
const IS_OPEN = "queue.may_lease and queue.state in ('skipped', 'backlog', 'locked')";

/** A row for each Job, and a last one with only the report. */
export const CLAIMED_ROWS = `table (
    namespace text, id text, version int, work text, spec text, run text, history text,
    schedule_uid text, created_at bigint, wake_at bigint, due_at bigint, was_abandoned boolean,
    group_key text, report text)`;

const claim = (
  schema: string,
): string => `create or replace function ${schema}.${CLAIM}(request jsonb)
  returns ${CLAIMED_ROWS}
  language plpgsql as $$
  #variable_conflict use_column
  declare
    r ${schema}.claim_request := jsonb_populate_record(null::${schema}.claim_request, request);
    began timestamptz := clock_timestamp();
    began_at bigint := date_part('epoch', began) * 1000;
    queues ${schema}.claim_state[] := '{}';
    shared_count int;
    queue ${schema}.claim_state;
    names text[];
    quota int;
    may_wait boolean;
    -- Index 1 is for leases, and 2 for reservations.
    room int[] := array[r.slots, r.ahead];
    contenders int[];
    kind int;
    is_last boolean;
    limited text[];
    leased tid[];
    reserved tid[];
    step text;
    inspect_ms float8;
    -- Index 1 is for queues that are one handler, and 2 for shared ones.
    has_drained boolean[] := array[false, false];
    has_met_ungrouped boolean := false;
    outlooks jsonb := '{}';
  begin
    ${refuseOtherSchema(schema, "split_part(r.lock_prefix, ':', 2)")};
    -- By a clock that is ahead, the reservations of live workers would look expired.
    if r.is_clock_real then
      r.expired_by := least(r.expired_by, began_at + ${CLOCK_TOLERANCE_MS});
    end if;
    -- One transaction that stays open for long must not hold back the cursor of turns.
    select coalesce(array_agg(xid) filter (where xid < next_xid - 200), '{}'),
      least(min(xid) filter (where xid >= next_xid - 200), min(next_xid),
        pg_current_xact_id_if_assigned()::text::bigint)
    into r.old_xids, r.recent_xid
    from (select pg_current_snapshot() as snapshot offset 0) taken
    cross join lateral (select pg_snapshot_xmax(snapshot)::text::bigint as next_xid) bounds
    left join lateral (select pg_snapshot_xip(snapshot)::text::bigint as xid) running on true;
    -- Starting a large plan costs more than running it, so none starts that would find no queue.
    shared_count := jsonb_array_length(jsonb_path_query_array(request, '$.queues[*].works'));
    if shared_count < jsonb_array_length(request -> 'queues') then
      queues := array(${inspect(singleHandlerScans(schema))});
    end if;
    if shared_count > 0 then
      queues := queues || array(${inspect(sharedQueueScans(schema))});
    end if;
    if shared_count between 1 and cardinality(queues) - 1 then
      names := array(select value ->> 'name' from jsonb_array_elements(request -> 'queues'));
      queues := array(select q::${schema}.claim_state from unnest(queues) q
        order by array_position(names, q.name));
    end if;
    inspect_ms := extract(epoch from clock_timestamp() - began) * 1000;

    for round in 1..${MAX_ROUNDS + 1} loop
      contenders := array[0, 0];
      foreach queue in array queues loop
        continue when not (${IS_OPEN});
        kind := 1 + queue.may_reserve::int;
        contenders[kind] := contenders[kind] + (room[kind] > 0)::int;
      end loop;
      is_last := contenders = array[0, 0] or round > ${MAX_ROUNDS};

      leased := '{}';
      reserved := '{}';
      for i in 1..cardinality(queues) loop
        queue := queues[i];
        if is_last then
          continue when queue.may_prefetch or not queue.allows_successors;
          ${callForQueue(schema, "pick_successors", "queue, r")};
          reserved := reserved || queue.picked;
        else
          kind := 1 + queue.may_reserve::int;
          continue when not (${IS_OPEN}) or room[kind] = 0;
          quota := (room[kind] - 1) / contenders[kind] + 1;
          -- Waiting for a lock delays no other queue while nothing has been taken.
          may_wait := round = 2 and room = array[r.slots, r.ahead];
          ${callForQueue(schema, "claim_queue", "queue, r, quota, may_wait")};
          contenders[kind] := contenders[kind] - 1;
          room[kind] := room[kind] - cardinality(queue.picked);
          if queue.may_reserve then
            reserved := reserved || queue.picked;
          else
            leased := leased || queue.picked;
          end if;
          if queue.may_reserve and queue.limits is not null then
            limited := limited || coalesce(queue.works, array[queue.name]);
          end if;
          -- Two tries are enough, and the caller comes back.
          if queue.state = 'locked' and round > 1 then
            queue.state := 'still locked';
          end if;
        end if;
        queue.picked := null;
        queues[i] := queue;
      end loop;

      if leased <> '{}' then
        step := set_config('${CLAIM_STEP}', 'lease', true);
        return query update ${schema}.jobs j
          set version = version + 1,
            status = 'running',
            worker = r.worker,
            claimed_at = r.now,
            lease_expires_at = r.held_until,
            due_at = null,
            reserved_until = null,
            unique_key = case when unique_key like 'unique:%' then unique_key end
          from unnest(leased) as picked (address)
          where j.ctid = picked.address
          returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
            wake_at, null::bigint, null::boolean, nullif(group_key, '') collate "default",
            null::text;
      end if;
      -- Under a limit per group, a reservation counts like a lease. Otherwise this changes no
      -- indexed column, so PostgreSQL updates each row within its page.
      if reserved <> '{}' then
        step := set_config('${CLAIM_STEP}', 'reserve', true);
        return query update ${schema}.jobs j
          set version = version + 1,
            reserved_until = r.held_until,
            lease_expires_at = case when work = any(limited) then r.held_until end,
            was_abandoned = was_abandoned or reserved_until is not null
          from unnest(reserved) as picked (address)
          where j.ctid = picked.address
          returning namespace, id, version, work, spec, run, history, schedule_uid, created_at,
            wake_at, due_at, nullif(was_abandoned, false), nullif(group_key, '') collate "default",
            null::text;
      end if;
      if step <> '' then
        step := set_config('${CLAIM_STEP}', '', true);
      end if;
      exit when is_last;
    end loop;

    foreach queue in array queues loop
      continue when queue.state <> 'drained';
      has_drained[1 + (queue.works is not null)::int] := true;
      has_met_ungrouped := has_met_ungrouped or queue.first_seq <> 0 or queue.has_sorted;
    end loop;
    if has_drained[1] then
      ${addOutlooks(singleHandlerScans(schema))};
    end if;
    if has_drained[2] then
      ${addOutlooks(sharedQueueScans(schema))};
    end if;
    report := json_build_object('queues', queues, 'outlooks', outlooks, 'inspectMs', inspect_ms,
      'at', began_at,
      -- A listing lasts as long as a reservation, and a worker that stops shortens its own.
      'abandonedUntil', (select max(expires_at + (expires_at - seen_at)) from ${schema}.workers
        where r.is_rescan and expires_at between seen_at and r.now));
    return next;
  end $$`;

/** Replaces `queue` by the result of the function for its kind. */
const callForQueue = (schema: string, name: string, values: string): string =>
  `if queue.works is null then queue := ${schema}.${versioned(name)}(${values});
          else queue := ${schema}.${versioned(name + SHARED_SUFFIX)}(${values}); end if`;

/** The queues of one kind in the request. A shared one keeps the handlers that are still in it. */
function requested({ schema, isShared }: QueueScans): string {
  const members = `select h.work from ${schema}.handlers h where h.queue = asked.name`;
  const handlers = isShared
    ? `array(${members} and h.work = any(asked.works)) as works, array(${members}) as members`
    : "null::text[] as works, null::text[] as members";
  return `select name, running_here, may_reserve, may_lease, successors, ended, full_under,
        is_rewind, due_at, seq, levels, scanned_rank, since, turns_from, old_xids, leases_from,
        passed_groups, last_taken, flood_end, searched_to, search_step, pass_credit, known_limits,
        ${handlers}
      from jsonb_populate_recordset(null::${schema}.claim_state, request -> 'queues') asked
      where asked.works is ${isShared ? "not null offset 0" : "null"}`;
}

/**
 * Finds what is due in each queue without taking a lock. An idle or paused queue ends here. So does
 * one whose handlers have moved to another queue, until the worker has learned of that.
 */
function inspect(scans: QueueScans): string {
  const { schema, isShared, first } = scans;
  const hasMoved = isShared ? "q.works = '{}'" : "declared.in_queue is not null";
  const firstSorted = first({
    of: "works",
    columns: [`array[${RANK}, due_at, seq] as first`],
    where: `not is_known and group_key = '' and lane = 'sorted' and ${WAITING}
      and due_at >= q.since`,
    order: BY_RANK,
    limit: 1,
  });
  const firstFifo = first({
    of: "works",
    columns: BY_DUE_TIME,
    where: `lane = 'fifo' and ${WAITING} and (due_at, seq) >= (q.due_at, q.seq)`,
    order: BY_DUE_TIME,
    limit: 1,
  });
  const debounced = scans.each(
    "works",
    (isOfHandler) => `select true from ${schema}.jobs
        where ${isOfHandler} and debounce_key is not null
          and coalesce(due_at, lease_expires_at) is not null
        order by debounce_key limit 1`,
  );
  return `select row(
      q.name, q.running_here, q.may_reserve and allowed.may_prefetch, q.may_lease, q.successors,
      q.ended, q.full_under, null, q.is_rewind,
      case when sorted.found then q.due_at else least(fifo.due_at, r.now) end,
      case when sorted.found then q.seq when fifo.due_at <= r.now then fifo.seq else 0 end,
      -- The pick of a rewind need not pass the same dead rows again, unless a delayed Job is due.
      case when q.is_rewind and sorted.first[1] <> 0 and coalesce(timer_at > r.now, true)
        then q.levels || jsonb_build_object(sorted.first[1], sorted.first[2:3]) else q.levels end,
      case when sorted.found then q.scanned_rank else ${LAST_RANK} end,
      q.since, least(turn.xid, r.recent_xid), r.old_xids, q.leases_from,
      q.passed_groups, q.last_taken, q.flood_end, q.searched_to, q.search_step, q.pass_credit,
      limits, allowed.may_prefetch, allowed.allows_successors,
      has_debounce, sorted.found, due.has_ungrouped, turn.xid is not null, timer_at,
      coalesce(fifo.due_at, r.now), coalesce(fifo.seq, 0),
      case
        when paused_until is not null then 'paused'
        when due.has_ungrouped or turn.xid is not null or timer_at <= r.now then 'skipped'
        else 'drained' end,
      paused_until, null, false, false, 0, false, 0, null,
      q.works, q.members, false)::${schema}.claim_state
    from (${requested(scans)}) q
    left join lateral (
      select ${LIMITS_IN_FORCE} as in_force, h.queue as in_queue
      from ${schema}.handlers h where h.work = q.name offset 0) declared on true
    cross join lateral (select
      nullif(coalesce(declared.in_force, q.known_limits), '') as limits,
      case when ${hasMoved} then ${FOREVER} else (select until_at from ${schema}.work_pauses
        where ${scans.has("members")} and group_key = '' and until_at > r.now
        limit 1) end as paused_until,
      (select true from (${debounced}) keyed limit 1) is not null as has_debounce,
      ${nextTimer(scans)} as timer_at
      offset 0) facts
    cross join lateral (select is_known or first is not null as found, first
      from (select not q.is_rewind and (q.scanned_rank < ${LAST_RANK} or q.levels <> '{}')
        as is_known) known
      left join lateral (${firstSorted}) head on true
      offset 0) sorted
    left join lateral (${firstFifo}) fifo on true
    left join lateral (
      select xid from ${schema}.turns
      where work = q.name and ready_at = 0
        -- A cursor beyond the running transactions is from before a restore.
        and xid >= least(case when q.turns_from <= r.recent_xid then q.turns_from else 0 end, (
          select min(old_xid) from unnest(q.old_xids) old_xid
          where (select true from ${schema}.turns
            where work = q.name and ready_at = 0 and xid = old_xid
            order by seq limit 1)))
      order by xid, seq limit 1) turn on true
    cross join lateral (select
      sorted.found or coalesce(fifo.due_at <= r.now, false) as has_ungrouped) due
    cross join lateral (select
      may_hold and coalesce(limits !~ '"(global|perProcess|rateLimit)"', true) as may_prefetch,
      may_hold and paused_until is null
        and coalesce(limits !~ '"(perGroup|ordered|rateLimit)"', false) as allows_successors
      from (select not has_debounce and not (
        (sorted.found or turn.xid is not null or coalesce(timer_at <= r.now, false))
        and exists (select from ${schema}.workers where not skips_reserved and expires_at > r.now)
      ) as may_hold) holding) allowed`;
}

/** When the next delayed Job or timed turn of the queue `q` is due. */
const nextTimer = ({ schema, first }: QueueScans): string => `least(
        (${first({
          of: "works",
          columns: ["due_at"],
          where: `lane = 'delayed' and ${WAITING} and due_at >= q.since`,
          order: BY_DUE_TIME,
          limit: 1,
        })}),
        (select ready_at from ${schema}.turns
          where work = q.name and ready_at > 0 and ready_at >= q.since
          order by ready_at limit 1))`;

/** The smaller plan suffices if the inspection has found no waiting Job without a group. */
const addOutlooks = (scans: QueueScans): string => `if has_met_ungrouped then
        outlooks := outlooks || (${outlook(scans, { readsUngrouped: true })});
      else
        outlooks := outlooks || (${outlook(scans, { readsUngrouped: false })});
      end if`;

/** For each drained queue: whether Jobs wait for their group or key, and when the next is due. */
const outlook = (scans: QueueScans, { readsUngrouped }: { readsUngrouped: boolean }): string => {
  const { schema, isShared } = scans;
  /** A reserved first Job is free when that ends, and the first unreserved one may be earlier. */
  const firstFreeAt = (where: string, order: readonly string[]): string => {
    const scan = { of: "works", where, order, limit: 1 } as const;
    return `(${scans.first({ ...scan, columns: [`${FREE_AT} as free_at`] })}),
        (${scans.first({ ...scan, columns: ["due_at"], where: `${where} and ${UNRESERVED}` })})`;
  };
  const fifo = `lane = 'fifo' and ${WAITING} and (due_at, seq) >= (q.first_due_at, q.first_seq)`;
  const sorted = `q.has_sorted and q.is_rewind
    and group_key = '' and lane = 'sorted' and ${WAITING} and ${isFirstOfKey(schema)}`;
  const ungrouped = [firstFreeAt(fifo, BY_DUE_TIME), firstFreeAt(sorted, BY_RANK)];
  return `select jsonb_object_agg(q.name, jsonb_build_array(
      q.has_debounce or (select true from ${schema}.turns where work = q.name and is_bookmark
        order by group_key desc, seq desc limit 1) is not null,
      least(${[nextTimer(scans), ...(readsUngrouped ? ungrouped : [])].join(",\n")})))
    from unnest(queues) q
    where q.state = 'drained' and q.works is ${isShared ? "not null" : "null"}`;
};

/** Waits briefly for a claim of another process. One of an earlier release can take much longer. */
const awaitQueue = (
  schema: string,
): string => `create or replace function ${schema}.${AWAIT_QUEUE}(key bigint)
  returns boolean language plpgsql set lock_timeout = 20 as $$
  begin
    perform pg_advisory_xact_lock(key);
    return true;
  exception when lock_not_available then
    return false;
  end $$`;

/** Picks up to `quota` Jobs within the limits of the queue. */
function claimQueue(scans: QueueScans): string {
  const { schema, isShared, functionName, each } = scans;
  const firstExpired = scans.first({
    of: "members",
    columns: ["lease_expires_at"],
    where: "lease_expires_at >= q.leases_from and lease_expires_at < r.now",
    order: ["lease_expires_at"],
    limit: 1,
  });
  const leases = each(
    "members",
    (isOfHandler) => `select from ${schema}.jobs
        where ${isOfHandler} and lease_expires_at >= q.leases_from
        order by lease_expires_at`,
  );
  const dueDelayed = each(
    "works",
    (isOfHandler) => `select ctid from ${schema}.jobs
          where ${isOfHandler} and lane = 'delayed' and worker is null
            and due_at between q.since and r.now
          order by due_at, seq limit 5000 for update skip locked`,
  );
  return `create or replace function ${functionName("claim_queue")}(
    inout q ${schema}.claim_state, r ${schema}.claim_request, quota int, may_wait boolean)
  language plpgsql as $$
  declare
    limits jsonb := q.limits::jsonb;
    global int := limits #> '{concurrency,global}';
    process_room int := (limits #> '{concurrency,perProcess}')::int - q.running_here;
    window_ms float8 := (limits #> '{rateLimit,perSeconds}')::float8 * 1000;
    is_rate_per_group boolean := coalesce((limits #> '{rateLimit,perGroup}')::boolean, false);
    -- The slots of a full queue pass from ended attempts to new ones without a count or a lock,
    -- because the number of leases does not grow.
    must_count boolean := global is not null and q.global_room is null
      and q.full_under is distinct from q.limits;
    lock_key bigint;
    began timestamptz;
    rate_room int;
    rate_until bigint;
    taken int;
    step_ms bigint;
    expiry bigint;
  begin
    q.picked := '{}';
    -- Two merges of a shared queue at once would want the same Jobs.
    if quota > 0 and (${isShared} or must_count or window_ms is not null
      or q.has_debounce or q.has_turns or q.timer_at <= r.now)
    then
      lock_key := hashtextextended(r.lock_prefix || q.name, 0);
      if not (pg_try_advisory_xact_lock(lock_key)
        or may_wait and ${schema}.${AWAIT_QUEUE}(lock_key))
      then
        q.state := 'locked';
        return;
      end if;
      -- A change of a rate limit holds this lock, and may have followed the inspection.
      if q.limits is not null and (
        select ${LIMITS_IN_FORCE} <> q.limits from ${schema}.handlers h where work = q.name)
      then
        q.state := 'still locked';
        return;
      end if;
    end if;

    began := clock_timestamp();
    -- Between rare rewinds, the cursor of leases moves when 15 s old. A negative one is unset.
    if global is not null and (q.is_rewind or q.leases_from between 0 and r.now - 15000) then
      q.leases_from := coalesce((${firstExpired}), r.now) - 5000;
    end if;
    if must_count then
      q.was_counted := true;
      q.global_room := global - (select count(*) from (${leases}) leases);
      q.scan_ms := q.scan_ms + extract(epoch from clock_timestamp() - began) * 1000;
    elsif global is not null and q.global_room is null then
      q.global_room := (select count(*)
        from (select distinct * from jsonb_to_recordset(q.ended) as e (namespace text, id text)) e
        where (select xmin = pg_current_xact_id()::xid and lease_expires_at is null
          from ${schema}.jobs where namespace = e.namespace and id = e.id));
    end if;
    if window_ms is not null and not is_rate_per_group then
      select (limits #> '{rateLimit,starts}')::int - coalesce(sum(count), 0), min(expires_at)
      into rate_room, rate_until
      from ${schema}.rate_starts
      where work = q.name and group_key = '' and ${IN_WINDOW};
    end if;

    quota := least(quota, q.global_room, rate_room, process_room);
    if quota > 0 then
      if q.timer_at <= r.now and q.state in ('skipped', 'locked') then
        update ${schema}.jobs set lane = 'sorted'
        where ctid = any(array(${dueDelayed}));
        if found then
          q.has_sorted := true;
          q.has_ungrouped := true;
          -- The inspection has moved the position of priority 0 past these Jobs.
          if q.timer_at <= q.due_at then
            q.due_at := q.timer_at;
            q.seq := 0;
          end if;
        end if;
        update ${schema}.turns set ready_at = 0, xid = default
        where ctid = any(array(select ctid from ${schema}.turns
          where work = q.name and ready_at > 0 and ready_at between q.since and r.now
          order by ready_at limit 5000));
        q.has_turns := (select true from ${schema}.turns
          where work = q.name and ready_at = 0 and xid >= q.turns_from
          order by xid, seq limit 1) is not null;
      end if;
      if q.has_turns then
        q := ${functionName("pick_groups")}(q, r, quota);
      else
        q := ${functionName("pick_ungrouped")}(q, r, quota);
      end if;
    end if;

    taken := cardinality(q.picked);
    if window_ms is not null and taken > 0 then
      -- A handler starts a little after its claim, so a start counts a little longer than its
      -- window. Expiries are rounded up to share about 1000 rows per window.
      step_ms := case when r.starts_at_once then 1 else ceil(window_ms / 1000) end;
      expiry := step_ms * ceil((r.now + window_ms
        + case when r.starts_at_once then 0 else least(window_ms * 0.05, 50) end
        + case when r.is_clock_real
          then ${ELAPSED_MS} else 0 end) / step_ms);
      insert into ${schema}.rate_starts as s (work, group_key, expires_at, count)
      select q.name, case when is_rate_per_group then group_key else '' end, expiry, count(*)
      from ${schema}.jobs
      where ctid = any(q.picked) and (length(group_key) > 0 or not is_rate_per_group)
        -- The worker fails a Job that is past its deadline, and does not start it.
        and coalesce(wake_at > r.now, true)
      group by 2
      on conflict (work, group_key, expires_at) do update set count = s.count + excluded.count;
    end if;

    q.global_room := q.global_room - taken;
    q.running_here := q.running_here + taken;
    if q.global_room <= 0 or process_room <= taken then
      q.state := 'full';
    elsif rate_room <= 0 then
      q.state := 'paused';
      q.next_at := rate_until;
    elsif q.has_ungrouped or q.has_turns then
      q.state := 'backlog';
    else
      q.state := 'drained';
    end if;
  end $$`;
}

/**
 * Picks Jobs that will start only in slots that the queue already has, so no limit applies to them.
 * A queue that got no lease first learns whether it is within its limits.
 */
const pickSuccessors = ({ schema, functionName }: QueueScans): string =>
  `create or replace function ${functionName("pick_successors")}(
    inout q ${schema}.claim_state, r ${schema}.claim_request)
  language plpgsql as $$
  declare
    limited ${schema}.claim_state;
  begin
    if q.state = 'skipped' then
      q := ${functionName("claim_queue")}(q, r, 0, false);
    end if;
    q.picked := '{}';
    if (q.limits::jsonb #> '{concurrency,perProcess}')::int < q.running_here then
      q.allows_successors := false;
    end if;
    if q.successors = 0 or q.state not in ('full', 'backlog') or q.global_room < 0
      or not q.allows_successors then
      return;
    end if;
    limited := q;
    q.limits := null;
    q.global_room := null;
    q.may_reserve := true;
    q.state := 'skipped';
    q := ${functionName("claim_queue")}(q, r, q.successors, false);
    q.limits := limited.limits;
    q.global_room := limited.global_room;
    -- Below the limit, a backlog from which nothing could be picked is none.
    if limited.state = 'full' or q.picked <> '{}' then
      q.state := limited.state;
    end if;
  end $$`;

/** How long the transaction has taken so far, unless the clock was set back meanwhile. */
const ELAPSED_MS = "greatest(0, extract(epoch from clock_timestamp() - now()) * 1000)";

/** Starts that expire later were counted by a clock that was ahead. */
const IN_WINDOW = `expires_at > r.now
  and expires_at <= r.now + 2 * window_ms + 1000 + ${ELAPSED_MS}`;

/**
 * Picks Jobs without a group, by priority. Each priority in `levels` is read from its own position.
 * The ranks between them were empty up to `scanned_rank`, so only recent Jobs can be there.
 */
const pickUngrouped = ({ schema, functionName, lockFirst }: QueueScans): string => {
  const sorted = (ranks: string): string =>
    lockFirst({
      of: "works",
      columns: ["ctid", `${RANK} as rank`, "due_at", "seq"],
      where: `group_key = '' and lane = 'sorted' and ${mayStart(schema)} and ${ranks}`,
      order: BY_RANK,
      limit: "quota",
    });
  const fifo = lockFirst({
    of: "works",
    columns: ["ctid", "0::bigint as rank", "due_at", "seq"],
    where: `lane = 'fifo' and due_at <= r.now and worker is null
      and (due_at, seq) >= (q.due_at, q.seq) and ${UNRESERVED}`,
    order: BY_DUE_TIME,
    limit: "quota",
  });
  const ofLevel = sorted(
    `(${RANK}, due_at, seq) >= (level, from_due_at, from_seq) and ${RANK} <= level`,
  );
  const collect = (jobs: string): string =>
    `select coalesce(array_agg(ctid), '{}'), max(array[rank, due_at, seq]) into found_jobs, last
      from (${jobs}) jobs`;
  return `create or replace function ${functionName("pick_ungrouped")}(
    inout q ${schema}.claim_state, r ${schema}.claim_request, quota int)
  language plpgsql as $$
  declare
    began timestamptz := clock_timestamp();
    found_jobs tid[];
    last bigint[];
    level bigint;
    previous bigint := ${START};
    from_due_at bigint;
    from_seq bigint;
    known_levels bigint[];
  begin
    if not q.has_sorted then
      ${collect(fifo)};
      q.picked := q.picked || found_jobs;
      quota := quota - cardinality(found_jobs);
      q.due_at := coalesce(last[2], q.due_at);
      q.seq := coalesce(last[3], q.seq);
    else
      known_levels := array(select jsonb_object_keys(q.levels)::bigint
        union all values (0), (${LAST_RANK}) order by 1);
      foreach level in array known_levels loop
        from_due_at := case when level <= q.scanned_rank then q.since else ${START} end;
        ${collect(sorted(`${RANK} > previous and ${RANK} < level and due_at >= from_due_at`))};
        q.picked := q.picked || found_jobs;
        quota := quota - cardinality(found_jobs);
        if last is not null and (cardinality(known_levels) < 10 or level <= q.scanned_rank) then
          q.levels := q.levels || jsonb_build_object(last[1], last[2:3]);
        end if;
        exit when quota = 0;
        q.scanned_rank := greatest(q.scanned_rank, level);
        exit when level = ${LAST_RANK};

        if level = 0 then
          from_due_at := q.due_at;
          from_seq := q.seq;
          ${collect(`select * from (${ofLevel}) sorted union all select * from (${fifo}) fifo
            order by due_at, seq limit quota`)};
        else
          from_due_at := q.levels -> level::text -> 0;
          from_seq := q.levels -> level::text -> 1;
          ${collect(ofLevel)};
        end if;
        q.picked := q.picked || found_jobs;
        quota := quota - cardinality(found_jobs);
        last := case when quota = 0 then last else array[level, r.now, 0] end;
        if level = 0 then
          q.due_at := last[2];
          q.seq := last[3];
        else
          q.levels := q.levels || jsonb_build_object(level, last[2:3]);
        end if;
        exit when quota = 0;
        previous := level;
      end loop;
    end if;
    q.has_ungrouped := quota = 0;
    q.scan_ms := q.scan_ms + extract(epoch from clock_timestamp() - began) * 1000;
  end $$`;
};

const MAX_SEARCHED = 5_000;
const BEGIN_FLOOD = `q.flood_end := pg_current_xact_id()::text::bigint;
        q.searched_to := null;
        q.search_step := 1;
        q.pass_credit := 0;`;

/**
 * Part of `pick_groups`: searches the next turns of a flood, from its end, for groups that can
 * start a Job. It writes nothing, so it costs a fraction of a visit. At the front it begins again.
 */
const searchFlood = (scans: QueueScans): string => {
  const { schema } = scans;
  const inGroup = "group_key = t.group_key";
  const isHeadDelayed = scans.first({
    of: "members",
    columns: ["due_at > r.now as is_delayed"],
    where: `${inGroup} and group_key <> '' and ${WAITING}`,
    order: ["seq"],
    limit: 1,
  });
  const leases = scans.each(
    "members",
    (isOfHandler) => `select from ${schema}.jobs
            where ${isOfHandler} and ${inGroup} and group_key <> '' and lease_expires_at is not null
            order by seq + 0 limit per_group`,
  );
  const hasWaiting = scans.first({
    of: "works",
    columns: ["true as is_waiting"],
    where: `${inGroup} and lane = 'sorted' and ${WAITING}`,
    order: BY_RANK,
    limit: 1,
  });
  return `with searched as materialized (
        select group_key, array[xid, seq] as place from ${schema}.turns
        where work = q.name and ready_at = 0 and xid >= q.turns_from
          and (xid, seq) < (coalesce(q.searched_to[1], q.flood_end), coalesce(q.searched_to[2], 0))
        order by xid desc, seq desc limit search_size)
      select array_agg(group_key), case when count(*) = quota then min(place)
          else (select min(place) from searched having count(*) = search_size) end
      into found_groups, q.searched_to
      from (select * from searched t where case
          when group_key = '' then true
          when (select true from ${schema}.work_pauses
            where ${scans.has("members")} and ${inGroup} and until_at > r.now limit 1) then false
          when rate_limit is not null and rate_limit <= (select sum(count)
            from (select count from ${schema}.rate_starts
              where work = q.name and ${inGroup} and ${IN_WINDOW}
              order by expires_at) counted) then false
          when is_ordered and (${isHeadDelayed}) then false
          when per_group is not null
            and (select true from (${leases}) leases offset per_group - 1 limit 1) then false
          else (${hasWaiting}) end
        limit quota) startable`;
};

/** More rows of one group than this are merged over several turns. */
const MAX_MERGED = 10_000;

/** On average, a bookmark that could stay is moved past its dead rows once in this many turns. */
const TURNS_PER_BOOKMARK = 4;

/**
 * Part of `pick_groups`: the bookmark of the group `t`, if it need not be replaced. That is when
 * reservations have filled the group again, and no Job or lease lies before its positions.
 */
const reusableBookmark = (schema: string): string => `case
          when q.may_reserve and t.slots <= cardinality(own.seqs)
            and hashint8(own.seqs[1]) % ${TURNS_PER_BOOKMARK} <> 0
          then (select ctid from ${schema}.turns
            where ctid = t.turns[cardinality(t.turns)] and ready_at is null
              and (first_rank, first_due_at, first_seq)
                = (t.first_rank, t.first_due_at, t.first_seq)
              and first_leased <= all(own.seqs || coalesce(t.first_leased, ${FOREVER})))
          end`;

/** Deals `quota` to the groups whose turn it is. The Jobs without a group take a turn together. */
const pickGroups = (scans: QueueScans): string => {
  const { schema, isShared, functionName } = scans;
  const inGroup = `group_key = t.group_key and ${WAITING}`;
  const fromPosition = `${inGroup} and lane = 'sorted'
    and (${RANK}, due_at, seq) >= (t.first_rank, t.first_due_at, t.first_seq)`;
  const readyFrom = (xid: string): string => `select group_key from ${schema}.turns
    where work = q.name and ready_at = 0 and xid >= ${xid}`;
  const inOrder = `${inGroup} and group_key <> '' and seq >= t.first_seq`;
  const firstOf = (columns: Scan["columns"], where: string, order: Scan["order"]): string =>
    scans.first({ of: "members", columns, where, order, limit: 1 });
  const firstDelayed = (columns: Scan["columns"]): string =>
    firstOf(columns, `${inGroup} and group_key <> '' and lane = 'delayed'`, ["seq + 0"]);
  const leases = scans.each(
    "members",
    (isOfHandler) => `select seq from ${schema}.jobs
          where per_group is not null and lease_expires_at is not null
            and ${isOfHandler} and group_key = g.group_key and group_key <> ''
            and seq + 0 >= case when merged.is_partial then 0
              else coalesce(merged.first_leased, 0) end
          order by seq + 0 limit per_group`,
  );
  const pick = (jobs: string): string => `select coalesce(array_agg(ctid), '{}'),
        coalesce(array_agg(n), '{}'), coalesce(array_agg(seq), '{}')
      into found_jobs, served, found_seqs
      from (select job.ctid, job.seq, t.ordinality as n
        from unnest(page) with ordinality t, lateral (${jobs}) job
        where t.room > 0 and t.group_key <> ''
        limit quota) jobs;
      -- Open groups after the last one that was served keep their place.
      last_visited := case when cardinality(found_jobs) < quota then cardinality(page)
        else coalesce(served[quota], 0) end`;
  /** Leaves each visited group one bookmark. A new one is at `head`, its next waiting Job. */
  const endTurns = (head: string): string => `with visited as (
        select t.*, own.seqs, cardinality(own.seqs) as taken, ${reusableBookmark(schema)} as kept
        from unnest(page) with ordinality t,
          -- The array served is sorted, so a binary search finds the Jobs of the group.
          lateral (select found_seqs[width_bucket(t.ordinality - 1, served) + 1
            :width_bucket(t.ordinality, served)] as seqs offset 0) own
        where t.group_key <> '' and (t.ordinality <= last_visited or t.room <= 0)),
      removed as (
        delete from ${schema}.turns
        where ctid = any(array(select unnest(array_remove(turns, kept)) from visited))),
      bookmarks as (
        insert into ${schema}.turns (
          work, group_key, is_bookmark, first_rank, first_due_at, first_seq, first_leased, ready_at)
        select q.name, t.group_key, true, head.first_rank, head.first_due_at, head.first_seq,
          case when per_group is null then 0
            else least(t.first_leased, ${FOREVER}, (select min(seq) from unnest(t.seqs) seq)) end,
          case
            when t.blocked_until is not null then nullif(t.blocked_until, ${FOREVER})
            when t.slots <= t.taken then null
            when t.taken > 0 then 0
            -- Its first Job is for a worker that has other handlers of the queue.
            when head.free_at <= r.now and head.work <> all(q.works) then 0
            -- Its first Job is locked, or waits for a debounce key in another group.
            when head.free_at <= r.now then r.now + 250
            else head.free_at end
        from visited t, lateral (${head}) head
        where t.kept is null
        returning ready_at)
      select coalesce(bool_or(ready_at = 0), false),
        q.has_locked or coalesce(bool_or(ready_at = r.now + 250), false) and not q.has_debounce
      into has_rotated, q.has_locked
      from bookmarks`;
  // A reserved Job still waits, so the bookmark stays at or before it.
  const remains = "(q.may_reserve or ctid <> all(found_jobs))";
  return `create or replace function ${functionName("pick_groups")}(
    inout q ${schema}.claim_state, r ${schema}.claim_request, quota int)
  language plpgsql as $$
  declare
    limits jsonb := q.limits::jsonb;
    is_ordered boolean := coalesce((limits -> 'ordered')::boolean, false);
    per_group int := case when is_ordered then 1 else (limits #> '{concurrency,perGroup}')::int end;
    window_ms float8 := (limits #> '{rateLimit,perSeconds}')::float8 * 1000;
    rate_limit int := case when (limits #> '{rateLimit,perGroup}')::boolean
      then (limits #> '{rateLimit,starts}')::int end;
    -- A flood of new, blocked groups takes a while to pass. Meanwhile a claim reads one page from
    -- its front, and one from the back. That has the groups that a search of the flood found, and
    -- then those that have lined up since, among which are the groups that are running Jobs.
    is_passing boolean := q.passed_groups >= 200;
    -- Beside running Jobs the pass gets a small share, which it saves up for one claim in several.
    is_pass_due boolean := q.last_taken = 0 or q.pass_credit >= 100;
    is_from_back boolean := is_passing and (q.has_read_front or not is_pass_due);
    pass_size int := case when q.last_taken > 0 then q.pass_credit / 24 else 500 end;
    search_size int := case when q.last_taken = 0 then ${MAX_SEARCHED}
      else greatest(q.last_taken, q.search_step, q.pass_credit * is_pass_due::int) end;
    found_groups text[];
    -- At the back, each ended attempt may have left a turn without a Job.
    page_size int := case when is_from_back then 2 * quota when is_passing then pass_size
      else quota + q.spare_turns end;
    page ${schema}.claim_turn[];
    turn ${schema}.claim_turn;
    page_turns int := 0;
    open_groups int := 0;
    ungrouped_place int;
    share int;
    found_jobs tid[];
    found_seqs bigint[];
    served bigint[];
    last_visited bigint;
    has_rotated boolean;
  begin
    if q.has_ungrouped then
      insert into ${schema}.turns (work, group_key)
      select q.name, '' where (select true from ${schema}.turns
        where work = q.name and group_key = '' and ready_at < 1 and xid >= q.turns_from
        order by xid limit 1) is null;
    end if;

    if is_from_back and (is_pass_due or q.search_step > 0) then
      ${searchFlood(scans)};
      q.pass_credit := q.pass_credit * (not is_pass_due)::int;
    end if;

    page := array(select row(
        g.group_key, merged.turns,
        case when merged.is_partial then ${START} else merged.first_rank end,
        case when merged.is_partial then ${START} else merged.first_due_at end,
        case when merged.is_partial then 0 else merged.first_seq end,
        leases.first_leased,
        per_group - leases.count,
        case when pause.paused_until is not null then 0
          else least(quota, per_group - leases.count, rate_limit - rate.starts) end,
        coalesce(pause.paused_until, case when rate.starts >= rate_limit then rate.until end)
      )::${schema}.claim_turn
      from (select group_key, min(n) as n
        from (select group_key, row_number() over () as n
          from ((select unnest(found_groups) as group_key)
            union all
            (${readyFrom("greatest(q.turns_from, case when is_from_back then q.flood_end end)")}
              order by xid, seq limit page_size)
          ) next_turns) numbered
        group by group_key
        order by 2) g
      cross join lateral (
        select array_agg(ctid) as turns, count(*) >= ${MAX_MERGED} as is_partial,
          min(first_rank) as first_rank, min(first_due_at) as first_due_at,
          min(first_seq) as first_seq, min(first_leased) as first_leased
        from ((select ctid, first_rank, first_due_at, first_seq, first_leased
            from ${schema}.turns
            where work = q.name and group_key = g.group_key and ready_at < 1
              and xid >= q.turns_from
            order by xid limit ${MAX_MERGED})
          union all
          -- One of the old transactions may have committed since the inspection.
          (select late.* from unnest(r.old_xids) old_xid, lateral (
            select ctid, first_rank, first_due_at, first_seq, first_leased
            from ${schema}.turns
            where work = q.name and group_key = g.group_key and ready_at < 1 and xid = old_xid
            limit ${MAX_MERGED}) late)
          union all
          (select ctid, first_rank, first_due_at, first_seq, first_leased
            from ${schema}.turns
            where work = q.name and group_key = g.group_key and is_bookmark
            order by seq desc limit 1)) own) merged
      left join lateral (
        select until_at as paused_until from ${schema}.work_pauses
        where ${scans.has("members")} and group_key = g.group_key and until_at > r.now
        limit 1) pause on true
      cross join lateral (
        select count(*) as count, min(seq) as first_leased
        from (${leases}) counted) leases
      cross join lateral (
        select coalesce(sum(count), 0) as starts, min(expires_at) as until
        from (select count, expires_at from ${schema}.rate_starts
          where rate_limit is not null and work = q.name
            and group_key = g.group_key and ${IN_WINDOW}
          order by expires_at) counted) rate);

    foreach turn in array page loop
      page_turns := page_turns + cardinality(turn.turns);
      open_groups := open_groups + (turn.room > 0 or turn.group_key = '')::int;
      if turn.group_key = '' and open_groups <= quota then
        ungrouped_place := open_groups;
        delete from ${schema}.turns where ctid = any(turn.turns);
      end if;
    end loop;
    -- A group gets a second Job only if no group beyond this page waits for its first.
    share := case when page_turns >= page_size then 1
      else greatest(1, quota / greatest(1, open_groups)) end;
    if ungrouped_place is not null and q.has_ungrouped then
      q := ${functionName("pick_ungrouped")}(q, r, share);
      quota := quota - cardinality(q.picked);
    end if;

    if is_ordered then
      ${pick(`select ctid, seq from ${schema}.jobs j
        where ctid = (select ctid from (
            (${firstOf(["ctid", "seq"], inOrder, ["seq"])})
            union all
            (${firstDelayed(["ctid", "seq"])})) heads
          order by seq limit 1)
          and ${IS_STILL_DUE} and ${isFirstOfKey(schema)}
          and coalesce(work || '' = any(q.works), true)
        for update skip locked`)};
      ${endTurns(
        `select work, t.first_rank, t.first_due_at, seq as first_seq,
            -- A delayed first Job wakes the group when it is due.
            case when seq < coalesce((${firstDelayed(["seq"])}), seq + 1) then due_at end as free_at
          from (${firstOf(["work", "due_at", "seq"], `${inOrder} and ${remains}`, ["seq"])}) first`,
      )};
    else
      ${pick(
        scans.lockFirst({
          of: "works",
          columns: ["ctid", "seq"],
          where: `${fromPosition} and ${mayStart(schema)}`,
          order: BY_RANK,
          limit: "least(share, t.room)",
        }),
      )};
      ${endTurns(
        `select work, rank as first_rank, due_at as first_due_at, seq as first_seq,
            least(${FREE_AT}, (${firstOf(
              ["due_at"],
              `t.taken = 0 and first.reserved_until > r.now and ${fromPosition} and ${UNRESERVED}`,
              BY_RANK,
            )})) as free_at
          from (${firstOf(
            ["work", `${RANK} as rank`, "due_at", "seq", "reserved_until"],
            `${fromPosition} and ${remains}`,
            BY_RANK,
          )}) first`,
      )};
    end if;
    q.picked := q.picked || found_jobs;
    if ${isShared} and has_rotated and found_jobs = '{}' then
      q.has_passed_others := true;
      has_rotated := false;
    end if;

    q.has_turns := has_rotated or last_visited < cardinality(page) or (
      (page_turns >= page_size or is_from_back) and (select true from ${schema}.turns
        where work = q.name and ready_at = 0 and xid >= q.turns_from
        order by xid, seq limit 1) is not null);
    if cardinality(found_jobs) < quota and not has_rotated and not is_passing then
      q.spare_turns := least(4 * q.spare_turns + 4, 1000);
    end if;
    q.has_read_front := not is_from_back;
    q.may_lease := q.may_lease and not is_from_back;
    if is_from_back then
      -- Where the search finds groups but leaves slots free, it reads more.
      q.search_step := case when found_groups is null then 0
        when cardinality(found_jobs) < quota then least(4 * search_size, ${MAX_SEARCHED})
        else greatest(q.search_step, 1) end;
      -- Another flood has followed.
      if found_jobs = '{}' and page_turns >= page_size then
        ${BEGIN_FLOOD}
      end if;
    else
      q.passed_groups := case when q.picked = '{}' and q.has_turns
        then least(q.passed_groups + cardinality(page), 200) else 0 end;
      if not is_passing then
        ${BEGIN_FLOOD}
      end if;
    end if;
  end $$`;
};
