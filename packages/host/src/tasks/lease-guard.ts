import type { Grant, Journal, TaskRecord } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";
import type { HostSettings } from "../runtime/settings.ts";

/** Stops the containers of tasks before the server gives their work to another node, if it can. */
export interface LeaseGuard {
  /** The server has acknowledged a heartbeat. */
  granted(grant: Grant): void;
  /** Whether new tasks may start. */
  holds(): boolean;
  /** Continues with the grant from before a restart: what expired meanwhile is stopped at once. */
  start(): void;
}

/**
 * A task is stopped at the send time of the last acknowledged heartbeat, plus its disconnect
 * tolerance, less the grace of a stop. This is elapsed time, which no step of the clock moves.
 */
export function createLeaseGuard(context: {
  readonly clock: Clock;
  readonly journal: Journal;
  readonly settings: HostSettings;
  readonly signal: AbortSignal;
  readonly onExpiry: (taskIds: readonly string[], graceSeconds: number) => Promise<void>;
}): LeaseGuard {
  const { clock, journal, settings, signal, onExpiry } = context;
  const stored = journal.lease();
  let lease = stored?.epoch === clock.epoch ? stored : undefined;
  let cancel: (() => void) | undefined;
  let isStarted = false;
  const leaseEnd = (): number => lease?.elapsedMs ?? Number.NEGATIVE_INFINITY;
  // A grace as long as the lease would leave no time to work in.
  const graceOf = (grant: Grant | undefined): number =>
    Math.min(settings.stopGraceSeconds, (grant?.leaseSeconds ?? Infinity) / 3);
  const deadlineOf = (task: TaskRecord): number => {
    if (lease?.grant === undefined) return leaseEnd();
    const { leaseSeconds, disconnectToleranceSeconds = leaseSeconds } = lease.grant;
    const toleranceSeconds = task.disconnectToleranceSeconds ?? disconnectToleranceSeconds;
    return leaseEnd() + Math.max(0, toleranceSeconds - leaseSeconds) * 1000;
  };
  const checkAt = (at: number): void => {
    cancel?.();
    if (!isStarted || signal.aborted || at === Infinity) return;
    cancel = clock.after(Math.max(0, at - clock.elapsed()), () => {
      check().catch(() => undefined);
    });
  };
  const check = async (): Promise<void> => {
    const now = clock.elapsed();
    if (now < leaseEnd()) return checkAt(leaseEnd());
    // No task starts without a lease, so these are all until the next grant.
    const tasks = journal
      .tasks()
      .filter(({ phase, isIrreplaceable }) => phase !== "ended" && !isIrreplaceable);
    checkAt(Math.min(...tasks.map(deadlineOf).filter((at) => at > now)));
    const expired = tasks.filter((task) => deadlineOf(task) <= now).map(({ taskId }) => taskId);
    await onExpiry(expired, graceOf(lease?.grant));
  };
  signal.addEventListener("abort", () => cancel?.());
  return {
    granted: (grant) => {
      if (grant.sentAt < (lease?.grant?.sentAt ?? grant.sentAt)) return;
      const elapsedMs = grant.sentAt + (grant.leaseSeconds - graceOf(grant)) * 1000;
      lease = { epoch: clock.epoch, elapsedMs, grant };
      journal.setLease(lease);
      checkAt(elapsedMs);
    },
    holds: () => clock.elapsed() < leaseEnd(),
    start: () => {
      isStarted = true;
      checkAt(leaseEnd());
    },
  };
}
