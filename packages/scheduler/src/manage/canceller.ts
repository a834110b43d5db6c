import { unblockDuringPause } from "../jobs/blocked-runs.ts";
import { mayNeedFollowUp, withFollowUp } from "../jobs/follow-up.ts";
import { noteEndedRuns } from "../jobs/history-limits.ts";
import { isSameJob } from "../jobs/transitions.ts";
import { jobEvents } from "../model/events.ts";
import { factsOf, readJob } from "../model/job-state.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { realTimers } from "../model/real-timers.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import { type Advance, advanceJob } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import type { TransactionStatus } from "../stores/store.ts";
import { type Target, writeWithin } from "./in-transaction.ts";

const MIN_POLL_MS = 4;
const MAX_POLL_MS = 250;
/** Bounds the memory for transactions that never end. Further cancellations emit no event. */
const MAX_PENDING = 100_000;

/** Cancels Jobs in callers' transactions, and emits their events after the commit. */
export interface Canceller {
  cancel(runtime: Runtime, target: Target): Promise<boolean>;
  /** Emits the events of what is committed by now, and stops waiting for the rest. */
  close(): Promise<void>;
}

interface Cancellation extends Required<Advance> {
  /** Identifies its transaction for `CallerTransactions.statuses`. */
  readonly handle: unknown;
}

export function createCanceller(): Canceller {
  /** One for each Job: a second cancellation proves that the first was rolled back. */
  const pending = new Map<string, Cancellation>();
  /** Set while transactions are polled. */
  let polled: Runtime | undefined;
  let checking: Promise<void> | undefined;
  const check = async (runtime: Runtime): Promise<void> => {
    const { store } = runtime;
    const all = [...pending.values()];
    if (all.length === 0) return;
    const statuses = await store.transactions.statuses(all.map((one) => one.handle));
    const ended = all
      .map((cancellation, i) => ({ cancellation, status: statuses[i] }))
      .filter(({ status }) => status !== "open");
    if (ended.length === 0) return;
    const jobs = byKeyText(await store.loadJobs(ended.map((one) => one.cancellation.write.before)));
    const committed = ended.flatMap(({ cancellation, status }) => {
      const { before } = cancellation.write;
      if (pending.get(identityOf(before)) !== cancellation) return [];
      pending.delete(identityOf(before));
      return isCommitted(cancellation, status, jobs.get(keyText(before))) ? [cancellation] : [];
    });
    await finish(runtime, committed);
  };
  const poll = async (runtime: Runtime): Promise<void> => {
    polled = runtime;
    for (let ms = MIN_POLL_MS; pending.size > 0; ms = Math.min(2 * ms, MAX_POLL_MS)) {
      await new Promise((resolve) => realTimers.setTimeout(resolve, ms).unref());
      // During an outage the cancellations stay pending.
      checking = check(runtime).catch(() => undefined);
      await checking;
    }
    polled = undefined;
  };
  return {
    async cancel(runtime, target) {
      const { store, retention, definitions } = runtime;
      let cancellation: Cancellation | undefined;
      const isWritten = await writeWithin(store, target, async (job) => {
        const event = { type: "cancelRequested", at: store.now() } as const;
        const { transition, write: plain } = advanceJob(job, readJob(job), event, retention);
        if (plain === undefined) return undefined;
        if (mayNeedFollowUp(plain)) await definitions?.refresh([job.work], target.transaction);
        const write = withFollowUp(runtime, plain);
        const handle = cancellation?.handle ?? store.transactions.track(target.transaction);
        cancellation = { transition, write, handle };
        return write;
      });
      if (!isWritten || cancellation === undefined) return false;
      if (pending.size < MAX_PENDING) {
        pending.set(identityOf(cancellation.write.before), cancellation);
        if (polled === undefined) void inNeutralContext(() => poll(runtime));
      }
      return true;
    },
    async close() {
      if (polled !== undefined) await Promise.allSettled([checking, check(polled)]);
      pending.clear();
    },
  };
}

/** Distinguishes a Job from a later one that reuses its id. */
const identityOf = (job: JobRecord): string => `${keyText(job)} ${factsOf(job).uid}`;

/** The stored Job decides if it is still there, because a savepoint may have been rolled back. */
function isCommitted(
  { transition, write }: Cancellation,
  status: TransactionStatus | undefined,
  stored: JobRecord | undefined,
): boolean {
  if (status === "rolledBack") return false;
  if (stored === undefined || !isSameJob(stored, write.before)) return status === "committed";
  const { job } = readJob(stored);
  return job.status === "cancelled" && job.completedAt === transition.state?.job.completedAt;
}

/** Does what follows a cancellation that needs no transaction. */
async function finish(runtime: Runtime, cancellations: readonly Cancellation[]): Promise<void> {
  const { store, emit } = runtime;
  for (const { transition, write } of cancellations) {
    const { uid } = factsOf(write.before);
    for (const event of jobEvents(readJob(write.before), transition, store.now())) {
      emit(uid === undefined ? event : { ...event, uid });
    }
  }
  const writes = cancellations.map(({ write }) => write);
  await noteEndedRuns(runtime, writes);
  await unblockDuringPause(store, writes);
}
