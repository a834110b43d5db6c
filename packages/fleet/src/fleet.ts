import type { ZoneSource } from "@mesh/cron";
import type { SchedulerOptions } from "@mesh/scheduler";
import {
  type Database,
  type JobRecord,
  type Loop,
  passTime,
  type Runtime,
  runtimeOf,
  type Store,
  scheduleDecider,
  startLoop,
} from "@mesh/scheduler/engine";
import { ensureNamespace } from "./admission/manifests.ts";
import { migrate } from "./db/migrations.ts";
import { pruner } from "./db/retention.ts";
import { createOffers, type Offers } from "./dispatch/offers.ts";
import type { Ceilings } from "./dispatch/place.ts";
import { waitingTeller } from "./dispatch/unschedulable.ts";
import { createFeed, type Feed, type NewEvent, ofScheduler } from "./events/feed.ts";
import { createWaits, type Waits } from "./events/long-poll.ts";
import type { OutputLimits } from "./jobs/logs.ts";
import { inserter } from "./jobs/manage.ts";
import { createLeases, type Leases } from "./nodes/leases.ts";
import { createNotifier, type Notifier, type Receiver } from "./notifications/notifier.ts";
import { noteProblems } from "./notifications/problems.ts";
import { createHealth, type Disk, type Health } from "./observability/health.ts";
import { createMetrics, type Metrics } from "./observability/metrics.ts";

/** The namespace that always exists. */
const DEFAULT_NAMESPACE = "default";

export interface FleetSettings {
  /** How long a node may be silent before it gets no new tasks. */
  readonly leaseSeconds: number;
  /** How long it may be silent before its tasks are lost; the lease if absent. */
  readonly disconnectToleranceSeconds?: number | undefined;
  readonly keepDays?: SchedulerOptions["keepDays"];
  readonly ceilings: Ceilings;
  readonly notify?: readonly Receiver[] | undefined;
  readonly output?: OutputLimits | undefined;
}

/** A scheduler whose Jobs are done by nodes. All parts of the control plane share this. */
export interface Fleet {
  readonly store: Store;
  readonly database: Database;
  readonly runtime: Runtime;
  readonly settings: FleetSettings;
  readonly feed: Feed;
  readonly waits: Waits;
  readonly leases: Leases;
  readonly offers: Offers;
  readonly health: Health;
  readonly metrics: Metrics;
  /** Namespaces that are known to exist; none ever goes. */
  readonly namespaces: Set<string>;
  /** Jobs that this server has just given to nodes, by key: their reports come soon. */
  readonly placed: Map<string, JobRecord>;
  /** Stores a new Job; false where its id is taken. */
  readonly insert: (job: JobRecord) => Promise<boolean>;
  /**
   * Does everything that is due, once: for tests, whose time is their own. Answers when something
   * is due next.
   */
  pass(): Promise<number | undefined>;
  /** Does what is due from here on. */
  start(): void;
  stop(): Promise<void>;
}

export interface FleetOptions {
  readonly store: Store;
  readonly settings: FleetSettings;
  readonly zones?: ZoneSource | undefined;
  /** Milliseconds that pass whatever happens to the clock. */
  readonly elapsed?: (() => number) | undefined;
  /** The disk that the state is on. */
  readonly disk?: Disk | undefined;
  /** Hears of what failed in the background and is tried again. */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Hears of everything that happens here. */
  readonly hear?: ((event: NewEvent) => void) | undefined;
}

export async function openFleet(options: FleetOptions): Promise<Fleet> {
  const { store, settings, zones, elapsed = () => performance.now(), disk } = options;
  const { onError = () => undefined } = options;
  const { database } = store;
  if (database === undefined) throw new TypeError("a fleet needs a store with a database");
  await store.open();
  await migrate(database);
  const metrics = createMetrics();
  const feed = overheard(createFeed(database, store.now, onError), (event) => {
    options.hear?.(event);
    metrics.hear(event);
    if (/\.(failed|expired|skipped)$/.test(event.type)) notifier.look();
  });
  const onEvent = (event: Parameters<typeof ofScheduler>[0]) => feed.tell(ofScheduler(event));
  const runtime = runtimeOf({ store, zones, onEvent, keepDays: settings.keepDays });
  const waits = createWaits(store);
  let loops: ReadonlyMap<string, Loop> = new Map();
  const look = (controller: string): void => {
    for (const [name, loop] of loops) if (name.startsWith(controller)) loop.look();
  };
  const health = createHealth({ database, now: store.now, elapsed, disk, onPass: metrics.passed });
  const parts = {
    ...{ store, database, runtime, settings, feed, waits, health, metrics },
    namespaces: new Set<string>(),
    placed: new Map<string, JobRecord>(),
  };
  const fleet: Fleet = {
    ...parts,
    insert: inserter(parts),
    get leases() {
      return leases;
    },
    get offers() {
      return offers;
    },
    async pass() {
      const judged = await leases.judge();
      await notifier.noteOverdue();
      const decided = leases.awaitsReportsUntil() ?? (await scheduleDecider(runtime)());
      const nexts = [judged, decided, await passTime(runtime)];
      nexts.push(await offers.pass(), await tellWaiting());
      await scanProblems(fleet, notifier);
      nexts.push(await notifier.pass());
      const next = nexts.filter((at) => at !== undefined);
      return next.length === 0 ? undefined : Math.min(...next);
    },
    start() {
      loops = startLoops(fleet, notifier);
    },
    async stop() {
      endNews();
      waits.close();
      notifier.stop();
      await Promise.all(Array.from(loops.values(), (loop) => loop.stop()));
      await feed.settled();
      await store.close();
    },
  };
  const notifier = createNotifier(fleet, settings.notify ?? []);
  const leases = createLeases(fleet, elapsed, () => look("leases"));
  const tellWaiting = waitingTeller(fleet);
  const offers = createOffers(fleet, () => look("placing"));
  const endNews = store.onNews((news) => {
    if (news === "jobs") look("placing");
    if (news === "schedules") look("schedules");
  });
  await ensureNamespace(fleet, DEFAULT_NAMESPACE);
  await notifier.open();
  return fleet;
}

/** The same feed, with somebody who hears of each event at once. */
function overheard(feed: Feed, hear: (event: NewEvent) => void): Feed {
  return {
    ...feed,
    tell(event) {
      feed.tell(event);
      hear(event);
    },
  };
}

const PROBLEM_SCAN_MS = 5_000;

/** Notifies receivers of new problems. Returns when to scan again. */
async function scanProblems(fleet: Fleet, notifier: Notifier): Promise<number> {
  if (fleet.settings.notify?.length && (await noteProblems(fleet))) notifier.look();
  return fleet.store.now() + PROBLEM_SCAN_MS;
}

/** The controllers, by name. */
function startLoops(fleet: Fleet, notifier: Notifier): ReadonlyMap<string, Loop> {
  const { runtime, store, leases, offers, health } = fleet;
  const loops = new Map<string, Loop>();
  const start = (name: string, pass: () => Promise<number | undefined>): Loop => {
    const loop = startLoop(runtime, health.watch(name, pass));
    loops.set(name, loop);
    return loop;
  };
  const judgeLeases = () => leases.judge({ isPeriodic: true });
  start("placing", offers.pass);
  for (let i = 0; i < store.writers; i += 1) {
    const decide = scheduleDecider(runtime);
    start(i === 0 ? "schedules" : `schedules-${i + 1}`, async () => {
      // First, so that the run of a dead node neither skips nor holds what is due.
      await judgeLeases();
      await notifier.noteOverdue();
      return leases.awaitsReportsUntil() ?? decide();
    });
  }
  start("leases", judgeLeases);
  start("deadlines", () => passTime(runtime));
  start("waiting", waitingTeller(fleet));
  start("retention", pruner(fleet));
  if (fleet.settings.notify?.length) start("problems", () => scanProblems(fleet, notifier));
  notifier.start(start);
  return loops;
}
