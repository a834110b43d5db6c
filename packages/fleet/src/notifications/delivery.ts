import type { NewEvent } from "../events/feed.ts";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import type { Endpoint } from "../webhooks/receivers.ts";
import { type Failure, parseRetryAfter, post, type RequestLimits } from "../webhooks/request.ts";

/** The time between two messages about one subject, and the longest backoff a new one inherits. */
export const INTERVAL_MS = 60_000;
const CLAIM_MS = 30_000;
const BACKOFF_MS = 5_000;
const MAX_BACKOFF_MS = 600_000;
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
  if (failure === undefined) await complete(fleet, claim);
  else if (failure.status === undefined && limits.stopping.aborted) await retry(fleet, claim, 0);
  else return handleFailure(fleet, claim, failure);
  return scheduler.now();
}

async function handleFailure(fleet: Fleet, claim: Claim, failure: Failure): Promise<number> {
  const { endpoint, tries, notice } = claim;
  const { status = 0, reason } = failure;
  const now = fleet.scheduler.now();
  const pauseMs = parseRetryAfter(failure.retryAfter, now) || (status === 429 ? BACKOFF_MS : 0);
  if (pauseMs > 0) await pause(fleet, endpoint, now + pauseMs);
  if (REJECTIONS.has(status) && tries >= ATTEMPTS_IF_REJECTED) {
    await complete(fleet, claim);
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
  const [row] = await database.run(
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
  const [row] = await database.run(
    `update ${database.table("messages")} set next_at = $3, tries = tries + 1
      where receiver = $1 and schedule_uid = $2 and next_at <= $4 and count > 0
      returning tries, count, notice`,
    [endpoint.name, uid, expiresAt, now],
  );
  if (row === undefined) return undefined;
  const notice = JSON.parse(row.notice as string) as Notice;
  return { endpoint, uid, expiresAt, tries: Number(row.tries), count: Number(row.count), notice };
}

/** A stalled server must not change a message that another has claimed since. */
const STILL_CLAIMED = "receiver = $1 and schedule_uid = $2 and next_at = $3";

/** Removes what was claimed; notices that arrived during the attempt stay queued. */
async function complete({ database, scheduler }: Fleet, claim: Claim): Promise<void> {
  await database.run(
    `update ${database.table("messages")} set count = count - $4, next_at = $5, tries = 0
      where ${STILL_CLAIMED}`,
    [claim.endpoint.name, claim.uid, claim.expiresAt, claim.count, scheduler.now() + INTERVAL_MS],
  );
}

async function retry({ database, scheduler }: Fleet, claim: Claim, delayMs: number): Promise<void> {
  const retryAt = scheduler.now() + delayMs;
  const ifReplacedAt = Math.min(retryAt, scheduler.now() + INTERVAL_MS);
  await database.run(
    `update ${database.table("messages")}
      set next_at = case when count = $4 then cast($5 as bigint) else cast($6 as bigint) end
      where ${STILL_CLAIMED}`,
    [claim.endpoint.name, claim.uid, claim.expiresAt, claim.count, retryAt, ifReplacedAt],
  );
}

async function pause({ database }: Fleet, { name }: Endpoint, until: number): Promise<void> {
  await database.run(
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
