import type { ZoneSource } from "@mesh/cron";
import type { Store } from "@mesh/scheduler";
import { type Controller, createControlPlane } from "@mesh/scheduler/control-plane";
import { migrate } from "../db/migrations.ts";
import type { Table } from "../db/tables.ts";
import { createFeed, type Feed, type NewEvent, ofScheduler } from "../events/feed.ts";
import { createWaits } from "../events/long-poll.ts";
import type { Fleet } from "../model/fleet.ts";
import type { FleetSettings } from "../model/settings.ts";
import { maintainJobs } from "../nodes/deadlines.ts";
import { createLeases } from "../nodes/leases.ts";
import { createNotifier, type Notifier } from "../notifications/notifier.ts";
import { noteProblems } from "../notifications/problems.ts";
import { createHealth, type Disk } from "../observability/health.ts";
import { createMetrics } from "../observability/metrics.ts";
import { createPendingPolls } from "../placement/pending-polls.ts";
import { unschedulableReporter } from "../placement/unschedulable.ts";
import { ensureNamespace } from "../resources/namespaces.ts";
import { endpointsOf, type Receiver } from "../webhooks/receivers.ts";
import { pruner } from "./retention.ts";

/** The namespace that always exists. */
const DEFAULT_NAMESPACE = "default";

export interface FleetOptions {
  readonly store: Store;
  readonly settings: FleetSettings;
  readonly receivers?: readonly Receiver[] | undefined;
  readonly zones?: ZoneSource | undefined;
  /** A monotonic clock, in milliseconds. */
  readonly elapsed?: (() => number) | undefined;
  /** The disk that the state is on. */
  readonly disk?: Disk | undefined;
  /** Called with each background error that is retried. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Called with every event of this server. */
  readonly onEvent?: ((event: NewEvent) => void) | undefined;
}

export async function openFleet(options: FleetOptions): Promise<Fleet> {
  const { store, settings, zones, elapsed = () => performance.now(), disk } = options;
  const { onError = () => undefined } = options;
  const scheduler = createControlPlane<Table>({
    store,
    zones,
    keepDays: settings.keepDays,
    onEvent: (event) => feed.emit(ofScheduler(event)),
  });
  const { connection: database } = scheduler;
  await scheduler.open();
  await migrate(database);
  const metrics = createMetrics();
  const feed: Feed = withListener(createFeed(database, scheduler.now, onError), (event) => {
    options.onEvent?.(event);
    metrics.recordEvent(event);
    if (/\.(failed|expired|missed)$/.test(event.type)) notifier.wake();
  });
  const waits = createWaits(scheduler);
  let loops: ReadonlyMap<string, Controller> = new Map();
  const wake = (controller: string): void => {
    for (const [name, loop] of loops) if (name.startsWith(controller)) loop.wake();
  };
  const health = createHealth({
    database,
    now: scheduler.now,
    elapsed,
    disk,
    onPass: metrics.recordPass,
  });
  const fleet: Fleet = {
    scheduler,
    database,
    settings,
    feed,
    waits,
    health,
    metrics,
    namespaces: new Set(),
    placed: new Map(),
    get leases() {
      return leases;
    },
    get polls() {
      return polls;
    },
    receivers: endpointsOf(options.receivers ?? []),
    testReceivers: (signal) => notifier.test(signal),
    async pass() {
      const leaseCheckAt = await leases.check();
      await notifier.noteOverdue();
      const decided = leases.awaitsReportsUntil() ?? (await scheduler.schedules.ticker()());
      const nexts = [leaseCheckAt, decided, await maintainJobs(fleet)];
      nexts.push(await polls.pass(), await reportUnschedulable());
      await scanProblems(fleet, notifier);
      nexts.push(await notifier.pass());
      const next = nexts.filter((at) => at !== undefined);
      return next.length === 0 ? undefined : Math.min(...next);
    },
    start() {
      loops = startControllers(fleet, notifier);
    },
    async stop() {
      unsubscribe();
      waits.close();
      notifier.stop();
      await Promise.all(Array.from(loops.values(), (loop) => loop.stop()));
      await feed.settled();
      await scheduler.close();
    },
  };
  const notifier = createNotifier(fleet, options.receivers ?? []);
  const leases = createLeases(fleet, elapsed, () => wake("leases"));
  const reportUnschedulable = unschedulableReporter(fleet);
  const polls = createPendingPolls(fleet, () => wake("placing"));
  const unsubscribe = scheduler.subscribe((topic) => {
    if (topic === "jobs") wake("placing");
    if (topic === "schedules") wake("schedules");
  });
  await ensureNamespace(fleet, DEFAULT_NAMESPACE);
  await notifier.open();
  return fleet;
}

/** Wraps the feed, so that a listener receives each event synchronously. */
function withListener(feed: Feed, onEvent: (event: NewEvent) => void): Feed {
  return {
    ...feed,
    emit(event) {
      feed.emit(event);
      onEvent(event);
    },
  };
}

const PROBLEM_SCAN_MS = 5_000;

/** Notifies receivers of new problems. Returns when to scan again. */
async function scanProblems(fleet: Fleet, notifier: Notifier): Promise<number> {
  if (notifier.hasReceivers && (await noteProblems(fleet))) notifier.wake();
  return fleet.scheduler.now() + PROBLEM_SCAN_MS;
}

/** The controllers, by name. */
function startControllers(fleet: Fleet, notifier: Notifier): ReadonlyMap<string, Controller> {
  const { scheduler, leases, polls, health } = fleet;
  const loops = new Map<string, Controller>();
  const start = (name: string, pass: () => Promise<number | undefined>): Controller => {
    const loop = scheduler.startController(health.watch(name, pass));
    loops.set(name, loop);
    return loop;
  };
  const checkLeases = () => leases.check({ isPeriodic: true });
  start("placing", polls.pass);
  for (let i = 0; i < scheduler.writers; i += 1) {
    const decide = scheduler.schedules.ticker();
    start(i === 0 ? "schedules" : `schedules-${i + 1}`, async () => {
      // First, so that the run of a dead node neither skips nor holds what is due.
      await checkLeases();
      await notifier.noteOverdue();
      return leases.awaitsReportsUntil() ?? decide();
    });
  }
  start("leases", checkLeases);
  start("deadlines", () => maintainJobs(fleet));
  start("waiting", unschedulableReporter(fleet));
  start("retention", pruner(fleet));
  loops.set("history", scheduler.schedules.startTrimmer());
  if (notifier.hasReceivers) start("problems", () => scanProblems(fleet, notifier));
  notifier.start(start);
  return loops;
}
