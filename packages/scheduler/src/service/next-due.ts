import type { Instant } from "@mesh/input";
import { earliest } from "../model/collections.ts";
import { isRealTime } from "../model/waits.ts";
import type { Runtime } from "../runtime/context.ts";
import type { QueueReport } from "../stores/exchange.ts";
import type { InternalStore } from "../stores/store.ts";

// When a host must call `runDue` again. A time that is too early costs one idle call, and one that
// is too late delays work, so every doubt is resolved towards the earlier time.

const MAX_READ_SCHEDULES = 100;

/** What the last pass found out. */
interface Outlook {
  /** When a Job of this scheduler's handlers can next start. */
  readonly jobsAt: Instant | undefined;
  /** The result of `decideDue`. */
  readonly schedulesAt: Instant | undefined;
  /** When to look again at waiting Jobs that were locked. */
  readonly waitsAt?: Instant | undefined;
}

/** When time alone gives this scheduler work other than retention. Never before now. */
export async function nextWorkAt(
  { store, definitions }: Runtime,
  { jobsAt, schedulesAt, waitsAt }: Outlook,
): Promise<Instant | undefined> {
  const at = earliest([
    jobsAt,
    waitsAt,
    await withoutRemovedSchedules(store, schedulesAt),
    await store.nextWakeAt("deadlines"),
    // The lease of another handler's Job can hold a slot of a shared queue, or block a dependent.
    await store.nextLeaseEnd(definitions?.names() ?? []),
  ]);
  return at === undefined || !isRealTime(at) ? undefined : Math.max(Math.ceil(at), store.now());
}

/**
 * When a Job can next start, given each handler's report of a claim that began at `at` or later.
 */
export async function nextStartAt(
  store: InternalStore,
  reports: ReadonlyMap<string, QueueReport | undefined>,
  at: Instant,
): Promise<Instant | undefined> {
  const waiting = (await store.queuedWorks()).filter(({ work }) => reports.has(work));
  return earliest(
    waiting.map(({ work, since }) => {
      const report = reports.get(work);
      // A Job that was already due at the claim was held back, until the time that it reported.
      return report && since <= at && isSettled(report) ? report.nextAt : since;
    }),
  );
}

const isSettled = ({ state }: QueueReport): boolean =>
  state !== "skipped" && state !== "backlog" && state !== "locked";

/** A removed schedule wakes only to be deleted, unless a suspension holds back its last runs. */
async function withoutRemovedSchedules(
  store: InternalStore,
  at: Instant | undefined,
): Promise<Instant | undefined> {
  if (at === undefined || (await store.pause()) !== undefined) return at;
  const live = await store.listSchedules({ limit: MAX_READ_SCHEDULES });
  return live.length === MAX_READ_SCHEDULES ? at : earliest(live.map(({ wakeAt }) => wakeAt));
}
