import { expect } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import { createScheduler, type FlowLimits } from "../../src/index.ts";
import { endOf, prepareEvent } from "../../src/jobs/transitions.ts";
import { sumOf } from "../../src/model/collections.ts";
import { flowOf } from "../../src/model/job-state.ts";
import { leasedUntil } from "../../src/model/phase.ts";
import type { JobRecord, JobWrite } from "../../src/model/records.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { releaseOf } from "../../src/worker/reserved-jobs.ts";
import {
  type Allowed,
  allowedIn,
  heldBy,
  isPlain,
  isReservable,
  isRunning,
  type ModelJob,
  type ModelQueue,
  type ModelWorker,
} from "./claim-model.ts";
import type { NewJob } from "./exchange.ts";

// Applies each operation to a store and to the model, and compares what their claims take.

/** The clock moves in steps of 100 ms, so it never stops exactly on an expiry. */
const LEASE_MS = 950;
const RETRY = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 1 } } as const;
/** An exchange that takes no Job and reports a backlog must pass at least this many groups. */
const PASSED_GROUPS = 20;

/** What a worker does with a Job that it holds. Only a reservation is released or started. */
export type Outcome = "kept" | "stopped" | "failed" | "released" | "started";

export interface Claim {
  readonly slots: number;
  readonly ahead?: number;
  /** Applied to the worker's Jobs in turn, and repeated if it has more. */
  readonly outcomes?: readonly Outcome[];
  readonly dropsCursors?: boolean;
}

export type ClaimWorld = Awaited<ReturnType<typeof claimWorld>>;

let queueCount = 0;

/** A queue whose name and handlers sort after those of all earlier ones. */
export function newQueue(limits: FlowLimits, handlers: number): ModelQueue {
  const name = `q${String(queueCount++).padStart(6, "0")}`;
  const works =
    handlers === 1 ? [name] : Array.from({ length: handlers }, (_, i) => `${name}h${i}`);
  return { name, limits, works, jobs: new Map(), starts: [], pauses: new Map() };
}

export async function claimWorld(
  store: InternalStore,
  clock: { now: number },
  queues: readonly ModelQueue[],
) {
  for (const queue of queues) await declareQueue(store, queue);
  const runtime = runtimeOf({ store, onEvent() {} });
  const scheduler = createScheduler({ store, onEvent() {} });
  const cursors = new Map<string, unknown>();
  /** Every time for which a store may have set a timer. */
  const timers = new Set<number | undefined>();
  const groups = new Set<string>();
  /** How often a claim has taken Jobs from a plain queue, and from any other. */
  const picks = { plain: 0, other: 0 };
  let seq = 0;

  function writeOf({ record, holder }: ModelJob, outcome: Outcome): JobWrite | undefined {
    const isReserved = record.worker === undefined;
    const lease = {
      worker: holder,
      claimedAt: clock.now,
      ...leasedUntil(Number(record.reservedUntil)),
    };
    const started: JobRecord = isReserved ? { ...record, ...lease, status: "running" } : record;
    if (outcome === "stopped" || outcome === "failed") {
      const ending = outcome === "stopped" ? { status: outcome, exitCode: 0 } : { status: outcome };
      return prepareEvent(runtime, endOf({ record: started }, ending, clock.now))?.write;
    }
    if (!isReserved || outcome === "kept") return undefined;
    if (outcome === "released") return releaseOf({ record });
    return { before: record, next: { ...started, version: record.version + 1 } };
  }

  /** Applies the outcomes to the model, and returns their writes. */
  function settle(queue: ModelQueue, worker: ModelWorker, outcomes: readonly Outcome[]) {
    return heldBy(queue, worker).flatMap((job, i) => {
      const write = writeOf(job, outcomes[i % outcomes.length] ?? "kept");
      if (write === undefined) return [];
      job.record = write.next as JobRecord;
      timers.add(job.record.dueAt ?? job.record.leaseExpiresAt);
      if (job.record.status === "pending") job.holder = undefined;
      else if (!isRunning(job)) queue.jobs.delete(job.record.id);
      return write;
    });
  }

  function hold(queue: ModelQueue, worker: ModelWorker, record: JobRecord): void {
    const job = Object.assign(queue.jobs.get(record.id) as ModelJob, { record, holder: worker.id });
    if (!isRunning(job)) expect(isReservable(queue, job), "may be reserved").toBe(true);
    timers.add(record.reservedUntil);
    if (queue.limits.rateLimit === undefined) return;
    const expiresAt = clock.now + queue.limits.rateLimit.perSeconds * 1000;
    queue.starts.push({ group: job.group, count: 1, expiresAt });
    timers.add(expiresAt);
  }

  /** One exchange, which must take nothing that the model forbids. */
  async function exchange(worker: ModelWorker, claim: Claim) {
    const { slots, ahead = 0, outcomes = [], dropsCursors } = claim;
    const ownOf = ({ works }: ModelQueue) => works.filter((work) => worker.works.includes(work));
    const served = queues.filter((queue) => ownOf(queue).length > 0);
    const writes = served.flatMap((queue) => settle(queue, worker, outcomes));
    const result = await store.exchange({
      leaseMs: LEASE_MS,
      worker: worker.id,
      startsAtOnce: true,
      writes,
      slots,
      ahead,
      queues: served.map((queue) => ({
        name: queue.name,
        works: queue.works.length > 1 ? ownOf(queue) : undefined,
        running: heldBy(queue, worker).filter(isRunning).length,
        mayReserve: ahead > 0,
        cursor: dropsCursors ? undefined : cursors.get(`${worker.id} ${queue.name}`),
      })),
    });
    expect(result.stored).toEqual(writes.map(() => true));
    for (const { name, cursor } of result.queues) cursors.set(`${worker.id} ${name}`, cursor);
    const records = result.jobs.map(({ record }) => record);
    for (const queue of queues) {
      const picked = records.filter(({ work }) => queue.works.includes(work));
      if (picked.length === 0) continue;
      checkPicks(allowedIn(queue, worker, clock.now), picked);
      picks[isPlain(queue) ? "plain" : "other"] += 1;
      for (const record of picked) hold(queue, worker, record);
    }
    const leased = records.filter((record) => record.worker !== undefined).length;
    const room = { slots: slots - leased, ahead: ahead - (records.length - leased) };
    expect(Math.min(room.slots, room.ahead), "room that is left").toBeGreaterThanOrEqual(0);
    return { records, room, hasBacklog: result.queues.some(({ state }) => state === "backlog") };
  }

  /** Exchanges while the store reports a backlog. Room may remain only if no Job can start. */
  async function fill(worker: ModelWorker, claim: Claim): Promise<void> {
    let passesLeft = 1 + Math.floor(groups.size / PASSED_GROUPS);
    for (let next = claim; passesLeft >= 0;) {
      const { records, room, hasBacklog } = await exchange(worker, next);
      if (room.slots === 0 || (claim.ahead && room.ahead === 0)) return;
      if (!hasBacklog || groups.size < PASSED_GROUPS) {
        const startable = sumOf(queues, (queue) => allowedIn(queue, worker, clock.now).count);
        expect(startable, `startable Jobs beside free slots (backlog: ${hasBacklog})`).toBe(0);
      }
      if (!hasBacklog) return;
      if (records.length === 0) passesLeft -= 1;
      next = room;
    }
    expect.fail("the store keeps reporting a backlog from which it takes nothing");
  }

  return {
    picks,
    exchange,
    fill,
    async enqueue(queue: ModelQueue, jobs: readonly NewJob[]): Promise<void> {
      const added = await scheduler.enqueueMany(jobs.map((job) => ({ ...job, ...RETRY })));
      const records = await store.loadJobs(added.map(({ id }) => ({ namespace: "default", id })));
      const byId = new Map(records.map((record) => [record.id, record]));
      for (const { id } of added) {
        const record = byId.get(id) as JobRecord;
        const { priority, debounceKey } = flowOf(record);
        const { group = "" } = JSON.parse(record.spec) as NewJob;
        const position = { priority, seq: queue.jobs.get(id)?.seq ?? seq++ };
        queue.jobs.set(id, { ...position, group, debounceKey, record, holder: undefined });
        groups.add(`${queue.name} ${group}`);
        timers.add(record.dueAt);
      }
    },
    async pause({ name, pauses }: ModelQueue, group?: string, until?: number): Promise<void> {
      await scheduler.pauseWork(name, { ...(group && { group }), until });
      pauses.set(group ?? "", Math.max(pauses.get(group ?? "") ?? 0, until ?? Infinity));
      timers.add(until);
    },
    async resume({ name, pauses }: ModelQueue, group?: string): Promise<void> {
      await scheduler.resumeWork(name, group ? { group } : {});
      pauses.delete(group ?? "");
    },
    /** Moves the clock and lets reservations expire. A lease counts until its attempt ends. */
    async wait(ms: number): Promise<void> {
      clock.now += ms;
      for (const { jobs, works } of queues) {
        const expired = [...jobs.values()].filter(
          (job) => job.holder && !isRunning(job) && (job.record.reservedUntil ?? 0) < clock.now,
        );
        if (expired.length === 0) continue;
        for (const job of expired) job.holder = undefined;
        // A worker's upkeep releases those that hold their group's slot.
        const lapsed = (await store.lapsedJobs(works, jobs.size)).filter(({ worker }) => !worker);
        const writes = lapsed.map((record) => ({ ...releaseOf({ record }), isAbandoned: true }));
        if (writes.length > 0) await store.saveJobs(writes);
      }
    },
    hasTimerWithin: (ms: number): boolean =>
      [...timers].some((at = 0) => at > clock.now && at <= clock.now + ms),
    close: () => scheduler.stop(),
  };
}

async function declareQueue(
  store: InternalStore,
  { name, limits, works }: ModelQueue,
): Promise<void> {
  const isShared = works.length > 1;
  const definition = { ...(isShared ? { queue: name } : limits), handler() {} };
  const handlers = Object.fromEntries(works.map((work) => [work, definition]));
  await definitionsOf(store, handlers, [], isShared ? { [name]: limits } : {}).declare(() => {});
}

function checkPicks({ count, groups }: Allowed, picked: readonly JobRecord[]): void {
  const ids = new Set(picked.map(({ id }) => id));
  const taken = groups.map((group) => group.filter((id) => ids.has(id)));
  const prefixes = groups.flatMap((group, i) => group.slice(0, taken[i]?.length));
  expect(taken.flat().length, "picked Jobs that may start").toBe(picked.length);
  expect(taken.flat(), "a prefix of each group").toEqual(prefixes);
  expect(picked.length, "Jobs of a queue").toBeLessThanOrEqual(count);
}
