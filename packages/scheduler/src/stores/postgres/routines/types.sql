-- The values that the steps of a claim pass to each other. Times are milliseconds since 1970.

create type mesh.claim_request as (
  worker text,
  now bigint,
  sent_writes int,
  -- The most Jobs to lease, the most to reserve, and the most bytes of input to reserve.
  slots int,
  ahead int,
  ahead_bytes bigint,
  -- The most bytes of input and history to return. The Job that crosses either bound is the last.
  response_bytes bigint,
  -- The end of new leases and reservations.
  lease_until bigint,
  -- A reservation that ends by this time has expired.
  expired_by bigint,
  lock_prefix text,
  -- For tests: no time passes between a claim and its starts, and the clock may be their own.
  starts_at_once boolean,
  is_clock_real boolean);

create type mesh.queue_claim as (
  -- What the worker sends: see QueueRequest in stores/exchange.ts, and stores/fairness.ts.
  name text,
  is_shared boolean,
  -- The handlers of the queue that this worker has.
  works text[],
  running int,
  may_lease boolean,
  may_reserve boolean,
  successors int,
  -- The leases that this exchange has ended, and that no successor has taken over.
  freed int,
  -- Its attempts that count against its share of a global limit, or null to ignore the share.
  share_used int,
  -- Handlers for which no room is left, because their workers did not use it.
  overtaken text[],
  -- The lane fifo is read from this due time on: see Bookmark in stores/postgres/exchange.ts.
  fifo_from bigint,

  -- What inspect_queues finds. The members are all handlers of the queue.
  members text[],
  limits jsonb,
  is_ordered boolean,
  per_group int,
  prefetch text,
  has_debounce boolean,
  -- When the first Job without a group is due.
  ungrouped_at bigint,
  -- The first Job of the lane fifo and the first turn of a group. The pick starts there, so that
  -- the dead rows of an old snapshot are passed only once.
  fifo_at bigint,
  turn_seq bigint,
  has_turns boolean,
  -- When the next delayed Job or timed turn is due.
  timer_at bigint,

  -- What count_room finds: how many Jobs may start anywhere, and in this worker. Null is no limit.
  room int,
  worker_room int,
  -- The handlers that only other live workers have, and the free slots of those workers.
  other_works text[],
  other_slots int,

  -- The progress of the claim. An open queue may have more, and is read again in the next round.
  is_open boolean,
  has_lock boolean,
  bytes_left bigint,
  picked tid[],
  -- For each group of the last pick: its picked Jobs, and whether its first was left to others.
  taken int[],
  has_left_head boolean[],

  -- The report. The state says why no more Jobs were taken: backlog or skipped (no free slot),
  -- drained (none is due), waiting (they are left to others), full (a concurrency limit), paused
  -- (a pause or the rate limit) or locked. At next_at, time alone can change that.
  state text,
  next_at bigint,
  -- By handler, the seq of the first Job for which room was left. The key '' is for the share.
  left_for jsonb);

-- A group whose turn it is.
create type mesh.group_turn as (
  group_key text,
  -- Its part of the quota.
  wanted int,
  -- How many of its Jobs may start, and how many by its concurrency alone. Null is no limit.
  room int,
  slots int,
  -- The end of its pause or rate limit.
  blocked_until bigint,
  -- Its rows in the table turns.
  addresses tid[]);

-- A row of the function exchange: either a Job, or only a report.
create type mesh.exchange_row as (
  namespace text,
  id text,
  version int,
  work text,
  spec text,
  run text,
  history text,
  schedule_uid text,
  created_at bigint,
  wake_at bigint,
  due_at bigint,
  reserved_until bigint,
  was_abandoned boolean,
  group_key text,
  report text);
