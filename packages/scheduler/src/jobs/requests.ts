// Decides when requests (calls of `enqueue` and `send` in SQL) are converted into Jobs and
// messages. A notification starts a conversion at once, and the periodic pass of resolver.ts finds
// the rest. A lookup of a Job waits for neither: see stores/sql/requested.ts.

import { type JobKey, keyText } from "../model/records.ts";
import { sleep, systemClock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import { type Loop, startLoop } from "../runtime/loop.ts";
import { type InTurn, turns } from "../runtime/turns.ts";
import type { RequestStore, RequestsLeft, StoredRequest } from "../stores/requests.ts";
import { convertRequests, type Refusal } from "./request-conversion.ts";

const PAGE = 1_000;
/** How long a request is skipped when an open transaction holds its id or key. */
const POSTPONE_MS = 500;
/** The backoff while another process converts requests: it doubles from `first` up to `last`. */
const BUSY_MS = { first: 2, last: 500 };

interface Pager {
  readonly inTurn: InTurn;
  /**
   * The page size. It is halved after a failure, until the failing request is alone in its page.
   */
  limit: number;
  refusal?: Refusal;
}

const pagers = /* @__PURE__ */ new WeakMap<RequestStore, Pager>();

/**
 * Converts a page of requests from SQL into Jobs and messages. After the commit, `onJobs` is called
 * with the handlers of the new Jobs.
 */
export async function convertPage(
  runtime: Runtime,
  onJobs?: (works: readonly string[]) => void,
): Promise<RequestsLeft> {
  const { requests } = runtime.store;
  const pager = pagers.get(requests) ?? { inTurn: turns(), limit: PAGE };
  pagers.set(requests, pager);
  return pager.inTurn(async () => {
    let works: readonly string[] = [];
    const page = await requests.take(pager.limit, (taken, transaction) => {
      works = [...new Set(taken.flatMap(({ kind, name }) => (kind === "job" ? name : [])))];
      return convertRequests(runtime, taken, transaction, pager.refusal);
    });
    if (!("requests" in page)) {
      pager.limit = Math.min(2 * pager.limit, PAGE);
      if (works.length > 0) onJobs?.(works);
      return page.outcome;
    }
    pager.limit = Math.ceil(page.requests.length / 2);
    const [request, other] = page.requests;
    if (request === undefined || other !== undefined) return "more";
    if (page.outcome === "refused") {
      const { seq } = request;
      pager.refusal = { seq, reason: page.reason, isFinal: pager.refusal?.seq === seq };
      return "more";
    }
    return hasKey(request) && (await requests.postpone(request, POSTPONE_MS)) ? "more" : "busy";
  });
}

/** Whether the request has an id or key that another transaction can hold. */
function hasKey({ options }: StoredRequest): boolean {
  const { id, unique, idempotencyKey } = JSON.parse(options);
  return (id ?? unique ?? idempotencyKey) !== undefined;
}

/** A loop that converts requests from SQL until none is left. It is idle until the first `wake`. */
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

/** Converts the requests that exist now, other than those that an open transaction holds back. */
export async function convertAll(runtime: Runtime): Promise<void> {
  const { requests } = runtime.store;
  let range = await requests.range();
  const last = range?.last ?? 0;
  for (let busyRounds = 0; range !== undefined && range.first <= last; ) {
    const left = await convertPage(runtime);
    if (left === "none" || left === "waiting") return;
    busyRounds = left === "busy" ? busyRounds + 1 : 0;
    if (busyRounds > 0) await sleep(systemClock, Math.min(2 ** busyRounds, BUSY_MS.last));
    range = await requests.range();
  }
}

/** Lets the store convert a pending request from SQL at once when a lookup asks for its Job. */
export function convertInLookups(runtime: Runtime): void {
  runtime.store.requests.convertWith({
    convert: (requests, transaction) => convertRequests(runtime, requests, transaction),
    convertAll: () => convertAll(runtime),
  });
}

/**
 * The keys of those `missing` Jobs that are about to exist: their request from SQL is still
 * pending, or was converted after the caller's read.
 */
export async function expectedJobs(
  { store }: Runtime,
  missing: readonly JobKey[],
): Promise<readonly string[]> {
  if (missing.length === 0) return [];
  return (await store.requests.find(missing)).map(keyText);
}
