import type { NewEvent } from "../events/feed.ts";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import type { Endpoint } from "../webhooks/receivers.ts";
import { type Failure, post, type RequestLimits } from "../webhooks/request.ts";
import { causeOf, INTERVAL_MS, quietMsAfter } from "./repeats.ts";

const CLAIM_MS = 30_000;
const BACKOFF_MS = 5_000;
const MAX_BACKOFF_MS = 600_000;
const MAX_PAUSE_MS = 3_600_000;
/** These statuses reject the message itself, so that retries are unlikely to help. */
const REJECTIONS: ReadonlySet<number> = new Set([400, 413, 422]);
const ATTEMPTS_IF_REJECTED = 5;
/** The key of a row without messages, whose `next_at` pauses a receiver on every server. */
const PAUSE_KEY = "(paused)";

/** A message that one server may send until `expiresAt`; if it dies, another then sends it. */
interface Claim {
  readonly endpoint: Endpoint;
  readonly uid: string;
  readonly expiresAt: number;
  readonly tries: number;
  readonly count: number;
  readonly notice: Notice;
  /** In a chat, how many messages in a row have had its cause once it is sent. Otherwise 0. */
  readonly repeats: number;
}

/** Sends the message that has been due longest, if any. Returns when to call again. */
export async function deliver(
  fleet: Fleet,
  endpoint: Endpoint,
  limits: RequestLimits,
): Promise<number | undefined> {
  const { scheduler } = fleet;
  const next = await nextMessage(fleet, endpoint);
  if (next === undefined || limits.stopping.aborted) return undefined;
  if (next.dueAt > scheduler.now()) return next.dueAt;
  const claim = await claimMessage(fleet, endpoint, next.uid);
  if (claim === undefined) return scheduler.now();
  const message = { notice: claim.notice, more: claim.count - 1 };
  const failure = await post(endpoint.receiver, message, scheduler.now(), limits);
  if (failure === undefined) {
    await complete(fleet, claim);
    await markWorking(fleet, endpoint);
  } else if (failure.status === undefined && limits.stopping.aborted) await retry(fleet, claim, 0);
  else return handleFailure(fleet, claim, failure);
  return scheduler.now();
}

/** Ends the problem of a receiver, which has just accepted a message. */
export async function markWorking({ database }: Fleet, { name }: Endpoint): Promise<void> {
  await database.exec(
    `update ${database.table("receivers")} set failing_since = null, failure = null
      where name = $1 and failing_since is not null`,
    [name],
  );
}

async function markFailing(fleet: Fleet, { name }: Endpoint, reason: string): Promise<void> {
  await fleet.database.exec(
    `update ${fleet.database.table("receivers")}
      set failing_since = coalesce(failing_since, $2), failure = $3 where name = $1`,
    [name, fleet.scheduler.now(), reason],
  );
}

async function handleFailure(fleet: Fleet, claim: Claim, failure: Failure): Promise<number> {
  const { endpoint, tries, notice } = claim;
  const { status = 0, reason } = failure;
  const now = fleet.scheduler.now();
  const askedMs = Math.min(failure.retryAfterMs ?? 0, MAX_PAUSE_MS);
  const pauseMs = askedMs || (status === 429 ? BACKOFF_MS : 0);
  if (pauseMs > 0) await pause(fleet, endpoint, now + pauseMs);
  // A receiver that asks for a pause works, unless it keeps asking.
  if (status !== 429 || tries >= ATTEMPTS_IF_REJECTED) await markFailing(fleet, endpoint, reason);
  if (REJECTIONS.has(status) && tries >= ATTEMPTS_IF_REJECTED) {
    await complete(fleet, { ...claim, repeats: 0 });
    const help = "check the receiver's format and secret";
    report(fleet, notice, `could not notify ${endpoint.label}, and gave up: ${reason}; ${help}`);
    return now;
  }
  await retry(fleet, claim, Math.min(BACKOFF_MS * 2 ** (tries - 1), MAX_BACKOFF_MS));
  if (tries === 1) {
    report(fleet, notice, `could not notify ${endpoint.label}, will retry: ${reason}`);
  }
  // After a client error the receiver is up, and may well accept the next message.
  return status >= 400 && status < 500 ? now : now + BACKOFF_MS;
}

async function nextMessage(
  { database }: Fleet,
  { name }: Endpoint,
): Promise<{ readonly uid: string; readonly dueAt: number } | undefined> {
  const table = database.table("messages");
  const [row] = await database.exec(
    `select schedule_uid as uid, next_at as at,
        (select next_at from ${table} where receiver = $1 and schedule_uid = $2) as paused
      from ${table} where receiver = $1 and count > 0 order by next_at limit 1`,
    [name, PAUSE_KEY],
  );
  if (row === undefined) return undefined;
  return { uid: row.uid as string, dueAt: Math.max(Number(row.at), Number(row.paused ?? 0)) };
}

async function claimMessage(
  { database, scheduler }: Fleet,
  endpoint: Endpoint,
  uid: string,
): Promise<Claim | undefined> {
  const now = scheduler.now();
  const expiresAt = now + CLAIM_MS;
  const [row] = await database.exec(
    `update ${database.table("messages")} set next_at = $3, tries = tries + 1
      where receiver = $1 and schedule_uid = $2 and next_at <= $4 and count > 0
      returning tries, count, notice, cause, sent_cause, repeats`,
    [endpoint.name, uid, expiresAt, now],
  );
  if (row === undefined) return undefined;
  const notice = JSON.parse(row.notice as string) as Notice;
  const earlier = row.cause === row.sent_cause ? Number(row.repeats) : 0;
  const repeats = endpoint.receiver.format !== "json" && row.cause !== null ? earlier + 1 : 0;
  const [tries, count] = [Number(row.tries), Number(row.count)];
  return { endpoint, uid, expiresAt, tries, count, notice, repeats };
}

/** A stalled server must not change a message that another has claimed since. */
const STILL_CLAIMED = "receiver = $1 and schedule_uid = $2 and next_at = $3";

/** Removes what was claimed; notices that arrived during the attempt stay queued. */
async function complete({ database, scheduler }: Fleet, claim: Claim): Promise<void> {
  const { endpoint, uid, expiresAt, count, notice, repeats } = claim;
  const now = scheduler.now();
  const repeatAt = now + quietMsAfter(repeats);
  const cause = repeats === 0 ? null : causeOf(notice);
  await database.exec(
    `update ${database.table("messages")}
      set count = count - $4, tries = 0, sent_cause = $5, repeats = $6, sent_at = $7,
        next_at = case when cause = $5 then cast($8 as bigint) else cast($9 as bigint) end
      where ${STILL_CLAIMED}`,
    [endpoint.name, uid, expiresAt, count, cause, repeats, now, repeatAt, now + INTERVAL_MS],
  );
}

async function retry({ database, scheduler }: Fleet, claim: Claim, delayMs: number): Promise<void> {
  const retryAt = scheduler.now() + delayMs;
  const ifReplacedAt = Math.min(retryAt, scheduler.now() + INTERVAL_MS);
  await database.exec(
    `update ${database.table("messages")}
      set next_at = case when count = $4 then cast($5 as bigint) else cast($6 as bigint) end
      where ${STILL_CLAIMED}`,
    [claim.endpoint.name, claim.uid, claim.expiresAt, claim.count, retryAt, ifReplacedAt],
  );
}

async function pause({ database }: Fleet, { name }: Endpoint, until: number): Promise<void> {
  await database.exec(
    `insert into ${database.table("messages")} as m
        (receiver, schedule_uid, next_at, tries, count, notice) values ($1, $2, $3, 0, 0, '{}')
      on conflict (receiver, schedule_uid)
        do update set next_at = excluded.next_at where m.next_at < excluded.next_at`,
    [name, PAUSE_KEY, until],
  );
}

function report({ feed }: Fleet, notice: Notice, predicate: string): void {
  const subject = subjectOf(notice);
  const path = [subject.namespace, subject.name].filter(Boolean).join("/");
  const message = `${NOUNS[subject.kind]} ${path} ${predicate}`;
  feed.emit({ type: `${subject.kind}.not-notified`, subject, message });
}

const NOUNS = { cronjob: "CronJob", job: "Job", module: "Module", node: "Node" };

type Subject = NewEvent["subject"] & { readonly kind: keyof typeof NOUNS };

function subjectOf({ namespace, schedule, run = "", module, node }: Notice): Subject {
  if (schedule) return { kind: "cronjob", namespace, name: schedule };
  if (module) return { kind: "module", name: module };
  if (node && !run) return { kind: "node", name: node };
  return { kind: "job", namespace, name: run };
}
