import type { Scheduler } from "../src/index.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { makeCall } from "./calls.ts";
import { type Database, type OpenDatabase, sqlite, type Transaction } from "./databases.ts";
import { type Host, serviceOf } from "./handlers.ts";
import { type Call, type Fault, type Journal, newJournal } from "./journal.ts";
import { type Conditions, connect, type Link } from "./link.ts";
import { type Channel, newChannel } from "./notifications.ts";
import { type Process, type Program, startProcess } from "./process.ts";
import { type Action, type Release, type Scenario, START, type Step } from "./scenario.ts";
import { newTimeline, type Timeline } from "./timeline.ts";

// Runs a scenario: real schedulers on virtual time, each with its own link to one database.

/** Longer than a lease and a poll. */
const REST_MS = 45_000;
/** No generated instant is later. */
const LAST_INSTANT_MS = 120_000;
/** No generated delay is longer, except those that outlast the scenario. */
const LONGEST_DELAY_MS = 20_000;
/** Longer than the time between two heartbeats or repairs. */
const IDLE_MS = 15_000;
const MAX_RESTS = 30;
const RESTART_MS = 1_000;
/** By then, a handler that its scheduler has abandoned has ended too. */
const CLEAN_UP_MS = 31_000;

interface World {
  readonly program: Program;
  readonly timeline: Timeline;
  readonly journal: Journal;
  readonly database: Database;
  readonly channel: Channel | undefined;
  /** The wall clock. */
  readonly now: () => number;
  readonly clock: { stepMs: number };
  /** The checks of stopped processes. */
  readonly checks: Promise<void>[];
}

/** It runs one process after another. */
interface Machine {
  readonly server: InternalStore;
  readonly conditions: Conditions;
  release: Release;
  /** The delay of its link. */
  delay?: Fault | undefined;
  service?: Service | undefined;
  /** The end of the last crash or deploy, before which the next does not begin. */
  restarted: Promise<void>;
}

interface Service {
  readonly host: Host;
  readonly process: Process;
  readonly link: Link;
  readonly scheduler: Scheduler;
  /** Adds the handlers of a release that registers them, once. */
  readonly register: () => void;
  readonly transactions: Transaction[];
}

/** On SQLite, the same scenario always gives the same journal. One can run at a time. */
export async function simulate(
  program: Program,
  scenario: Scenario,
  open: OpenDatabase = sqlite,
): Promise<Journal> {
  const timeline = newTimeline(scenario.seed);
  const journal = newJournal(scenario.hasRotation);
  const clock = { stepMs: 0 };
  const now = (): number => START + clock.stepMs + Math.floor(timeline.now());
  const database = open(program, timeline, now);
  const channel = scenario.hasRotation ? newChannel(timeline) : undefined;
  const world: World = { program, timeline, journal, database, channel, now, clock, checks: [] };
  const onError = (error: unknown): void => void journal.problems.push(String(error));
  process.on("unhandledRejection", onError);
  await timeline.complete(play(world, scenario)).catch(onError);
  await timeline.complete(database.track(database.close())).catch(onError);
  process.off("unhandledRejection", onError);
  return journal;
}

async function play(world: World, scenario: Scenario): Promise<void> {
  const { timeline, database, journal } = world;
  const machines: Machine[] = [];
  while (machines.length < scenario.machines) {
    machines.push(newMachine(releaseOf(scenario, machines.length), await database.connect()));
  }
  await Promise.all(machines.map((machine) => boot(world, machine)));
  for (const { afterMs, machine, action } of scenario.steps) {
    await timeline.sleep(afterMs);
    act(world, machines[machine % machines.length] as Machine, action);
  }
  await Promise.all(machines.map(({ restarted }) => restarted));
  await timeline.sleep(Math.max(0, lastEffectAt(scenario, timeline.now()) - timeline.now()));
  for (const machine of machines) {
    endDelay(world, machine);
    Object.assign(machine.conditions, NO_FAULTS);
  }
  await awaitCalls(timeline, journal.calls);
  journal.scriptsUntil = timeline.now();
  for (const { service, release } of machines) {
    if (release.isScript) await start(service as Service, release);
  }
  await observeEnd(world, machines);
  await Promise.all(machines.map((machine) => stop(world, machine, 0)));
  await Promise.all(world.checks);
}

/** Schedules and faults get all the time there is. A Job needs it only until it is due. */
function lastEffectAt({ steps }: Scenario, lastStepAt: number): number {
  const isLasting = ({ action }: Step): boolean =>
    action.kind !== "call" || action.method === "apply" || action.method === "sync";
  if (steps.some(isLasting)) return LAST_INSTANT_MS;
  const instants = Array.from(
    JSON.stringify(steps).matchAll(/\d{13}/g),
    (at) => Number(at) - START,
  );
  return Math.min(LAST_INSTANT_MS, Math.max(lastStepAt + LONGEST_DELAY_MS, ...instants));
}

function releaseOf({ release, handlers }: Scenario, machine: number): Release {
  const own = Object.entries(release.work).filter(
    ([name]) => handlers?.[machine]?.includes(name) ?? true,
  );
  return { ...release, work: Object.fromEntries(own) };
}

const NO_FAULTS: Conditions = { delayMs: 0, offlineUntil: 0, lostReplies: 0 };

const newMachine = (release: Release, server: InternalStore): Machine => ({
  server,
  conditions: { ...NO_FAULTS },
  release,
  restarted: Promise.resolve(),
});

function act(world: World, machine: Machine, action: Action): void {
  const { timeline } = world;
  const { conditions, service } = machine;
  const restart = (end: () => Promise<unknown>): void => {
    machine.restarted = machine.restarted.then(end).then(() => boot(world, machine));
  };
  switch (action.kind) {
    case "call":
      if (service !== undefined) void makeCall(service.scheduler, action, service.host);
      break;
    case "deploy":
      restart(async () => {
        const fault = record(world, "deploy");
        await stop(world, machine, action.drainSeconds ?? 0);
        fault.to = timeline.now();
        machine.release = action.release ?? machine.release;
      });
      break;
    case "crash":
      restart(() => {
        crash(world, machine);
        return timeline.sleep(action.ms);
      });
      break;
    case "outage":
      conditions.offlineUntil = timeline.now() + action.ms;
      record(world, "outage").to = conditions.offlineUntil;
      timeline.add(action.ms, () => machine.service?.link.reconnect());
      break;
    case "delay":
      endDelay(world, machine);
      conditions.delayMs = action.ms;
      machine.delay = Object.assign(record(world, "delay"), { ms: action.ms });
      break;
    case "loseReplies":
      conditions.lostReplies = action.count;
      break;
    case "stepClock":
      world.clock.stepMs += action.ms;
      Object.assign(record(world, "stepClock"), { stepMs: action.ms });
  }
}

function endDelay({ timeline }: World, machine: Machine): void {
  if (machine.delay?.ms) machine.delay.to = timeline.now();
  machine.delay = undefined;
}

function record({ journal, timeline }: World, kind: Fault["kind"]): Fault {
  const fault = { kind, from: timeline.now(), to: timeline.now() };
  journal.faults.push(fault);
  return fault;
}

function newService(world: World, { server, release, conditions }: Machine): Service {
  const { program, timeline, journal, database, channel } = world;
  const process = startProcess(program, timeline, world.now);
  const link = connect(server, process, {
    timeline,
    conditions,
    track: database.track,
    channel,
    onRequest: (name) => void journal.storeCalls.push({ at: timeline.now(), name }),
    onFailure: () => void record(world, "loseReplies"),
    onExchange(ms) {
      if (database.begin !== undefined) journal.claimMs = Math.max(journal.claimMs, ms);
    },
  });
  const transactions: Transaction[] = [];
  const begin = async (): Promise<Transaction> => {
    const transaction = await (database.begin as () => Promise<Transaction>)();
    transactions.push(transaction);
    if (!process.isAlive()) transaction.rollBack();
    return process.isAlive() ? transaction : new Promise(() => undefined);
  };
  const id = journal.releases.push(release) - 1;
  const host = { process, id, journal, now: timeline.now, begin: database.begin && begin };
  const { leaseSeconds, graceSeconds, title, redact } = release;
  const { work, queues, ...service } = serviceOf(release, host);
  let isRegistered = !release.registers || release.isScript;
  const register = (): void => {
    if (!isRegistered) scheduler.register(work, { queues });
    isRegistered = true;
  };
  const scheduler: Scheduler = process.library.createScheduler({
    ...service,
    ...(isRegistered && { work, queues }),
    store: link.store,
    leaseSeconds,
    graceSeconds,
    title,
    redact,
    authorize: () => true,
  });
  return { host, process, link, scheduler, register, transactions };
}

async function start({ scheduler, register, host }: Service, release: Release): Promise<void> {
  await scheduler.start({ concurrency: release.concurrency, prefetch: release.prefetch });
  register();
  host.journal.workers.set(host.id, { from: host.now(), to: Infinity });
}

function noteWorkerEnd({ journal, id, now }: Host): void {
  const worker = journal.workers.get(id);
  if (worker !== undefined) worker.to = now();
}

const callsOf = ({ host }: Service): readonly Call[] =>
  host.journal.calls.filter(({ process }) => process === host.id);

/** Starts a process, and tries again while its database is unreachable. */
async function boot(world: World, machine: Machine): Promise<void> {
  const service = newService(world, machine);
  for (;;) {
    try {
      if (!machine.release.isScript) await start(service, machine.release);
      machine.service = service;
      return;
    } catch (error) {
      if (!service.process.library.isStoreError(error)) throw error;
      await world.timeline.sleep(RESTART_MS);
    }
  }
}

function crash(world: World, machine: Machine): void {
  const { host, process, link, transactions } = machine.service as Service;
  const calls = callsOf(machine.service as Service);
  machine.service = undefined;
  noteWorkerEnd(host);
  process.kill();
  link.disconnect();
  for (const { rollBack } of transactions) rollBack();
  const { from: now } = record(world, "crash");
  for (const call of calls) if (call.to > now) Object.assign(call, { to: now, hasCrashed: true });
  for (const attempt of world.journal.attempts) {
    if (attempt.process === host.id && attempt.to > now) {
      Object.assign(attempt, { to: now, outcome: "crashed" });
    }
  }
}

/** Gives up on a call that never ends, which breaks a law. */
async function awaitCalls(timeline: Timeline, calls: readonly Call[]): Promise<void> {
  const giveUpAt = timeline.now() + LAST_INSTANT_MS;
  while (calls.some(({ to }) => to === Infinity) && timeline.now() < giveUpAt) {
    await timeline.sleep(100);
  }
}

/** Stops a process once its calls have ended, as a server stops after its requests. */
async function stop(world: World, machine: Machine, drainSeconds: number): Promise<void> {
  const { timeline, journal, checks } = world;
  const { host, process, link, scheduler } = machine.service as Service;
  const calls = callsOf(machine.service as Service);
  machine.service = undefined;
  await awaitCalls(timeline, calls);
  noteWorkerEnd(host);
  await scheduler.stop({ drainSeconds });
  const check = (): void => {
    const left = { timers: process.countTimers(), connections: link.countConnections() };
    if (left.timers === 0 && left.connections === 0) return;
    journal.problems.push(`a stopped scheduler has left ${JSON.stringify(left)}`);
    process.kill();
    link.disconnect();
  };
  checks.push(timeline.sleep(CLEAN_UP_MS).then(check));
}

/** Removes the schedules, waits until no handler runs any more, and records what is left. */
async function observeEnd(world: World, machines: readonly Machine[]): Promise<void> {
  const { timeline, journal } = world;
  const { scheduler } = (machines[0] as Machine).service as Service;
  const at = timeline.now();
  for (const view of await scheduler.schedules()) {
    const { name, namespace, key } = view;
    const runs = await scheduler.runs({ schedule: name, namespace, key, limit: 1_000 });
    journal.schedules.push({ view, runs, at });
    await scheduler.remove(name, { namespace, key });
  }
  for (let rests = 0; ; rests += 1) {
    if (rests === MAX_RESTS) throw new Error("handlers keep running after the last step");
    // A Job can fail at its deadline without an attempt, and that is counted a little later.
    const failures = journal.events.filter(({ type }) => type === "job.failed");
    const ends = [...journal.attempts.map(({ to }) => to), ...failures.map(({ at }) => at - START)];
    const lastEnd = Math.min(Math.max(0, ...ends), timeline.now());
    const restMs = REST_MS + Math.abs(world.clock.stepMs);
    if (rests > 0 && timeline.now() - lastEnd >= restMs) break;
    await timeline.sleep(rests === 0 ? restMs : lastEnd + restMs - timeline.now() + 1);
  }
  const idleWrites = await world.database.countWrites(IDLE_MS);
  const idle = { from: timeline.now() - IDLE_MS, to: timeline.now() };
  const { items } = await scheduler.jobs({ limit: 1_000 });
  const jobs = await Promise.all(
    items.map(async (job) => ({ ...job, wait: await scheduler.whyJob(job.id, job) })),
  );
  const handlers = machines.flatMap(({ release }) => Object.keys(release.work));
  journal.end = { jobs, counts: await scheduler.counts(), handlers, idle, idleWrites };
}
