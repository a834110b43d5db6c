import type { Instant } from "@mesh/input";
import { earliest } from "../../model/collections.ts";
import { storedState } from "../../model/job-state.ts";
import { isActive, isBlocked, isLeased, isRequestedRun, leasedUntil } from "../../model/phase.ts";
import type {
  JobRecord,
  JobWrite,
  Pause,
  ScheduleChange,
  ScheduleFacts,
  ScheduleRecord,
} from "../../model/records.ts";
import { BLOCKED_RUNS, KEPT_RUNS, keyText } from "../../model/records.ts";
import { runKeysOf, withNames } from "../../model/schedule.ts";
import { rewoundDelay, scheduleWokenBy } from "../../model/writes.ts";
import { jobEnds, NO_REMOTE_ENDS } from "../ends.ts";
import { type Exchange, storedFlags } from "../exchange.ts";
import { emitter, type NewsListener, notificationsOf, type Topic } from "../notifications.ts";
import type { SettingStore, SharedSetting } from "../settings.ts";
import { type InternalStore, LOCAL_CLOCK } from "../store.ts";
import { isKeyTaken, memoryFlow } from "./flow.ts";
import { memoryJobData, removeJobData } from "./job-data.ts";
import { jobTable } from "./job-table.ts";
import { ledgerTable } from "./ledger-table.ts";
import { listMethods, memoryManage } from "./lists.ts";
import { memoryMonitor } from "./monitor.ts";
import { forget, retentionMethods } from "./retention.ts";
import { countLeading } from "./sorted.ts";
import { dueBy, type Tables } from "./tables.ts";
import { memoryWaits, noticeWrite } from "./waits.ts";
import { memoryWakes } from "./wakes.ts";

/**
 * Builds a store in memory. It ignores a caller's transaction. A clock that `standsStill` while
 * handlers run cannot show that a retry became due after the other Jobs, or which child ended
 * first, so the store then keeps those orders itself.
 */
export function createMemoryStore(now: () => Instant, { standsStill = false } = {}): InternalStore {
  const tables: Tables = {
    jobs: jobTable(),
    goesLast: ({ before, next, keepsPlace }) =>
      standsStill && !keepsPlace && isLeased(before) && next?.dueAt === now(),
    data: new Map(),
    edges: new Map(),
    watched: new Set(),
    notices: new Set(),
    schedules: new Map(),
    ledger: ledgerTable(),
    evidence: new Map(),
  };
  const { emit: notify, listen } = emitter<Parameters<NewsListener>>();
  const ofJobs = jobMethods(tables, now, notify);
  return {
    "~isStore": true,
    open: async () => {},
    openWithin: async () => {},
    close: async () => {},
    now,
    clock: LOCAL_CLOCK,
    writers: 1,
    transactions: {
      mode: "ignored",
      bind: (transaction, call) => call(transaction),
      track: () => undefined,
      statuses: async (handles) => handles.map(() => "committed"),
    },
    onNews: listen,
    onWarning: () => () => {},
    peers: undefined,
    ...ofJobs,
    jobData: memoryJobData(tables, ofJobs.saveJobs),
    ...memoryWaits(tables, { now, loadJobs: ofJobs.loadJobs }, () => notify("jobs"), standsStill),
    wakes: memoryWakes(tables, { now, saveJobs: ofJobs.saveJobs, onNews: listen }),
    ...scheduleMethods(tables, now, notify),
    manage: memoryManage(tables),
    ...listMethods(tables),
    ...retentionMethods(tables, now),
    settings: memorySettings(now),
  };
}

function memorySettings(now: () => Instant): SettingStore {
  const stored = new Map<string, SharedSetting>();
  return {
    list: async () => [...stored.values()].filter(({ expiresAt }) => expiresAt > now()),
    async save(settings) {
      for (const one of settings) stored.set(`${one.name} ${one.value}`, one);
    },
  };
}

function jobMethods({ jobs, ...tables }: Tables, now: () => Instant, notify: NewsListener) {
  const keyOf = ({ namespace, id }: JobRecord) => ({ namespace, id });
  const { ends, announceEnds } = jobEnds(NO_REMOTE_ENDS);
  const saveJobs: InternalStore["saveJobs"] = async (writes) => {
    const written = writes.filter((write) => writeJob({ jobs, ...tables }, write));
    const ended = new Set(written.flatMap((write) => scheduleWokenBy(write) ?? []));
    for (const record of tables.schedules.values()) {
      if (!ended.has(record.uid) || !record.waitsForRun) continue;
      tables.schedules.set(record.uid, { ...record, wakeAt: now(), waitsForRun: false });
      notify("schedules");
    }
    // The end of an attempt can free a Job that waits for a limit.
    if (written.some(({ endsRun }) => endsRun)) notify("jobs");
    for (const topic of notificationsOf(written)) notify(topic);
    announceEnds(written);
    return written.map(({ before }) => keyOf(before));
  };
  const { flow, insertJobs, claim } = memoryFlow({ jobs, ...tables }, now, notify, saveJobs);
  const queuedWorks: InternalStore["queuedWorks"] = async () =>
    [...jobs.indexes].flatMap(([work, { byDueAt }]) =>
      byDueAt[0] === undefined ? [] : [{ work, since: byDueAt[0].dueAt }],
    );
  const exchange: Exchange = async (request) => {
    const stored = storedFlags(request.writes, await saveJobs(request.writes));
    const claimed = await claim(request);
    if (claimed.queues.some(({ wakes = [] }) => wakes.length > 0)) notify("jobs");
    return { stored, ...claimed };
  };
  return {
    flow,
    monitor: memoryMonitor({ jobs, ...tables }, flow, now),
    insertJobs,
    saveJobs,
    queuedWorks,
    exchange,
    ends,
    canReserve: false,
    // Each exchange tries every group, so none can drop out of the round-robin.
    wakeGroups: async () => [],
    lockedJobs: async () => [],
    largeSizes: async () => [],
    loadJobs: async (keys) => keys.flatMap((key) => jobs.get(keyText(key)) ?? []),
    async lapsedJobs(works, limit, options) {
      const own = [...jobs.unfinished()].filter(
        ({ work }) => options?.ofAllHandlers || works.includes(work),
      );
      return dueBy(own, now(), limit, (job) => job.leaseExpiresAt);
    },
    async nextLeaseEnd(works) {
      const own = [...jobs.unfinished()].filter(({ work }) => works.includes(work));
      return earliest(own.map((job) => job.leaseExpiresAt));
    },
    async keepJobs(records, leaseMs) {
      const kept = records.filter((job) => {
        const now = jobs.get(keyText(job));
        return isUnchanged(job, now) && now !== undefined && isActive(now);
      });
      for (const job of kept) jobs.set(keyText(job), { ...job, ...leasedUntil(now() + leaseMs) });
      return kept.map(keyOf);
    },
  } satisfies Partial<InternalStore>;
}

const isUnchanged = (read: JobRecord, stored: JobRecord | undefined): boolean =>
  stored?.version === read.version &&
  stored.createdAt === read.createdAt &&
  (stored.worker === read.worker || !stored.worker || !read.worker);

function writeJob(tables: Tables, write: JobWrite): boolean {
  const { before, next, final, followUp } = write;
  const { jobs, ledger } = tables;
  const key = keyText(before);
  if (!isUnchanged(before, jobs.get(key))) return false;
  if (before.status === "failed" && next?.status === "pending" && isKeyTaken(jobs, next))
    return false;
  noticeWrite(tables, before, next);
  if (followUp !== undefined) jobs.set(keyText(followUp), followUp);
  if (next !== undefined) jobs.set(key, next, tables.goesLast(write));
  else {
    jobs.delete(key);
    removeJobData(tables, before);
  }
  const row = final && ledger.get(final);
  if (row !== undefined) ledger.set(final?.replacement ?? { ...row, ...final });
  return true;
}

function scheduleMethods(tables: Tables, now: () => Instant, notify: (topic: Topic) => void) {
  const { schedules, jobs, ledger } = tables;
  const blockedRuns = ({ uid, blockedBy }: ScheduleRecord, limit: number): readonly JobRecord[] =>
    [...(blockedBy === undefined ? [] : jobs.unfinished())]
      .filter((job) => job.scheduleUid === uid && isBlocked(job))
      .sort((a, b) => +isRequestedRun(a) - +isRequestedRun(b) || a.createdAt - b.createdAt)
      .slice(0, limit);
  const factsOf = (record: ScheduleRecord): ScheduleFacts => ({
    record,
    runs: [
      ...runKeysOf(record).flatMap((key) => jobs.get(keyText(key)) ?? []),
      ...blockedRuns(record, BLOCKED_RUNS),
    ],
    withChildren: runKeysOf(record).flatMap((key) =>
      jobs.hasUnfinishedChildren(key) ? key.id : [],
    ),
    ahead: ledger
      .rowsOf(record.uid, Math.min(record.baseAt, now()))
      .filter(({ origin }) => origin === "schedule"),
  });
  const withAllRuns = (record: ScheduleRecord): ScheduleRecord => {
    if ((JSON.parse(record.runs) as unknown[]).length < KEPT_RUNS) return record;
    const unfinished = [...jobs.unfinished()].filter(
      (job) => job.scheduleUid === record.uid && isActive(job),
    );
    const ids = new Set([...unfinished, ...runKeysOf(record)].map(({ id }) => id));
    return { ...record, runs: JSON.stringify([...ids]) };
  };
  let pause: Pause | undefined;
  const activePause = () => (pause !== undefined && pause.until > now() ? pause : undefined);
  const commit = (change: ScheduleChange): void => {
    applyChange(tables, change);
    if (change.jobs?.length || notificationsOf(change.writes ?? []).includes("jobs"))
      notify("jobs");
    if (change.writes?.length) notify("changes");
  };
  return {
    async decideSchedules({ limit, keep }, decide) {
      const active = activePause();
      if (active !== undefined) return { count: 0, nextAt: active.until };
      const due = dueBy(schedules.values(), now(), limit, ({ wakeAt }) => wakeAt);
      const facts = due.map(factsOf);
      const first = decide(facts);
      const made = first.flatMap((change) => change.jobs ?? []);
      const anew = withNames(
        facts,
        made.filter((job) => jobs.has(keyText(job))),
      );
      for (const change of anew === undefined ? first : decide(anew)) {
        commit(change);
        forget(tables, change.record, now(), keep);
      }
      return { count: due.length, nextAt: earliest([...schedules.values()].map((s) => s.wakeAt)) };
    },
    blockedRuns: async (given, limit) => given.flatMap((one) => blockedRuns(one, limit)),
    async setPause(next) {
      const active = activePause();
      if (next !== undefined) pause = { ...next, since: active?.since ?? next.since };
      else if (active !== undefined) pause = { ...active, until: now() };
      notify("schedules");
    },
    pause: async () => activePause(),
    lastPause: async () => pause,
    wakeAhead: async () => wakeAhead(tables, now(), notify),
    async editSchedules({ namespace, owner, names }, edit) {
      const named = new Set(names);
      const found = [...schedules.values()]
        .filter((one) => one.namespace === namespace)
        .filter(
          (one) => named.has(one.name) || (one.owner === owner && one.deletedAt === undefined),
        );
      const { answer: result, changes } = edit(found.map(withAllRuns).map(factsOf));
      changes.forEach(commit);
      if (changes.length > 0) notify("schedules");
      return result;
    },
    async editSchedule({ namespace, name, runsIn }, edit) {
      const found = [...schedules.values()].find(
        (one) => one.namespace === namespace && one.name === name && one.deletedAt === undefined,
      );
      const runTimes = (found && runsIn ? ledger.rowsOf(found.uid) : [])
        .filter(({ outcome }) => outcome === "create")
        .map(({ lastAt }) => lastAt);
      const facts = found && { ...factsOf(withAllRuns(found)), runTimes };
      const { answer: result, change } = edit(facts);
      if (change !== undefined) commit(change);
      if (change?.record.wakeAt !== undefined) notify("schedules");
      return result;
    },
  } satisfies Partial<InternalStore>;
}

function applyChange(tables: Tables, { record, ...change }: ScheduleChange): void {
  const { jobs, schedules, ledger, evidence } = tables;
  for (const job of change.jobs ?? []) if (!jobs.has(keyText(job))) jobs.set(keyText(job), job);
  for (const write of change.writes ?? []) writeJob(tables, write);
  for (const row of change.ledger ?? []) ledger.set(row);
  if (change.evidence !== undefined) {
    const { at } = change.evidence;
    const entries = evidence.get(record.uid) ?? [];
    entries.splice(
      countLeading(entries, (entry) => entry.at <= at),
      0,
      change.evidence,
    );
    evidence.set(record.uid, entries);
  }
  schedules.set(record.uid, record);
  if (!change.isRemoved) return;
  schedules.delete(record.uid);
  evidence.delete(record.uid);
  ledger.deleteAll(record.uid);
}

function wakeAhead({ schedules, jobs }: Tables, at: Instant, notify: (topic: Topic) => void): void {
  for (const [uid, one] of schedules) {
    const isAhead = (one.wakeAt ?? at) > at && one.baseAt > at;
    if (isAhead) schedules.set(uid, { ...one, wakeAt: at });
  }
  for (const job of jobs.unfinished()) {
    if ((job.dueAt ?? at) <= at) continue;
    // Only a Job whose last write is in the future shows that the clock was set back.
    const isAhead = (storedState(job).job?.updatedAt ?? job.createdAt) > at;
    const next = isAhead && rewoundDelay(job, at, 0)?.next;
    if (!next) continue;
    jobs.set(keyText(job), next);
    notify("jobs");
  }
}
