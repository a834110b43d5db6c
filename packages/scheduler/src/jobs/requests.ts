// Decides when the requests from SQL are converted. A notification starts a page at once. The pass
// of resolver.ts finds those that are left, with a probe that it makes anyway.

import { type JobKey, type JobRecord, keyText } from "../model/records.ts";
import { sleep, systemClock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { type Loop, startLoop } from "../runtime/loop.ts";
import { type InTurn, turns } from "../runtime/turns.ts";
import { mailboxOf } from "../stores/custom/mailbox.ts";
import { internalOf } from "../stores/internal.ts";
import type { RequestStore, RequestsLeft, StoredRequest } from "../stores/requests.ts";
import type { UnreadMessage } from "../stores/waits.ts";
import { convertRequests } from "./request-conversion.ts";

const PAGE = 1_000;
/** How long a request is skipped when an open transaction holds its id or key. */
const POSTPONE_MS = 500;
/** The wait for another process's page doubles from the first to the last. */
const BUSY_MS = { first: 2, last: 500 };

interface Converter {
  readonly inTurn: InTurn;
  /** A page that fails is halved, until the request that causes it is alone. */
  limit: number;
  refusal?: { readonly seq: number; readonly reason: string };
}

const converters = /* @__PURE__ */ new WeakMap<RequestStore, Converter>();

/** Converts a page of requests. `onJobs` gets the handlers of its Jobs after the commit. */
export async function convertPage(
  runtime: Runtime,
  onJobs?: (works: readonly string[]) => void,
): Promise<RequestsLeft> {
  const { requests } = internalOf(runtime.store);
  if (requests === undefined) return "none";
  const converter = converters.get(requests) ?? { inTurn: turns(), limit: PAGE };
  converters.set(requests, converter);
  return converter.inTurn(async () => {
    let works: readonly string[] = [];
    const page = await requests.take(converter.limit, (taken, transaction) => {
      works = [...new Set(taken.flatMap(({ kind, name }) => (kind === "job" ? name : [])))];
      return convertRequests(runtime, taken, transaction, converter.refusal);
    });
    if (!("requests" in page)) {
      converter.limit = Math.min(2 * converter.limit, PAGE);
      if (works.length > 0) onJobs?.(works);
      return page.outcome;
    }
    converter.limit = Math.ceil(page.requests.length / 2);
    const [request, other] = page.requests;
    if (request === undefined || other !== undefined) return "more";
    if (page.outcome === "refused") converter.refusal = { seq: request.seq, reason: page.reason };
    else if (!hasKey(request) || !(await requests.postpone(request, POSTPONE_MS))) return "busy";
    return "more";
  });
}

/** Whether the request has an id or key that another transaction can hold. */
function hasKey({ options }: StoredRequest): boolean {
  const { id, unique, idempotencyKey } = JSON.parse(options);
  return (id ?? unique ?? idempotencyKey) !== undefined;
}

/** Converts requests when woken, until none is left. It sends no statement before that. */
export function startConverter(runtime: Runtime, onJobs: (works: readonly string[]) => void): Loop {
  const { now } = runtime.store;
  let loop: Loop | undefined;
  let isStopped = false;
  let busyMs = 0;
  const pass = async (): Promise<number | undefined> => {
    const left = await convertPage(runtime, onJobs);
    busyMs = left === "busy" ? Math.min(2 * busyMs || BUSY_MS.first, BUSY_MS.last) : 0;
    if (left === "none") return undefined;
    return now() + (left === "waiting" ? POSTPONE_MS : busyMs);
  };
  return {
    wake() {
      if (loop !== undefined) loop.wake();
      else if (!isStopped) loop = startLoop(runtime, pass, systemClock, Infinity);
    },
    async stop() {
      isStopped = true;
      await loop?.stop();
    },
  };
}

/**
 * Converts requests, in their order, until those for this Job are done or postponed. For a call
 * that cannot wait for a worker. Returns false if the Job is neither stored nor requested.
 */
export async function convertRequestsFor(runtime: Runtime, job: JobKey): Promise<boolean> {
  const { requests } = internalOf(runtime.store);
  for (let round = 0; ; round += 1) {
    const [found] = (await requests?.find([job])) ?? [];
    if (!found?.hasRequest) return found !== undefined;
    const left = await convertPage(runtime);
    if (left === "none" || left === "waiting") return true;
    if (left === "busy") await sleep(systemClock, Math.min(2 ** round, BUSY_MS.last));
  }
}

/** Loads a Job, and once more if it was missing only because no worker had converted it yet. */
export async function loadRequested<T>(
  runtime: Runtime,
  job: JobKey,
  load: () => Promise<readonly T[]>,
): Promise<readonly T[]> {
  const found = await load();
  return found.length === 0 && (await convertRequestsFor(runtime, job)) ? load() : found;
}

/** The unread messages of a Job, including those from SQL, which its timeout must not overtake. */
export async function unreadWithRequested(
  runtime: Runtime,
  job: JobRecord,
): Promise<readonly UnreadMessage[]> {
  const mailbox = mailboxOf(runtime.store);
  let isRequested = false;
  const unread = await mailbox.unread(job, () => {
    isRequested = true;
  });
  if (!isRequested) return unread;
  await convertRequestsFor(runtime, job);
  return mailbox.unread(job);
}

/** The `keyText` of those of the missing Jobs that are requested, or have just been converted. */
export async function expectedJobs(
  { store }: Runtime,
  missing: readonly JobKey[],
): Promise<readonly string[]> {
  if (missing.length === 0) return [];
  return ((await internalOf(store).requests?.find(missing)) ?? []).map(keyText);
}
