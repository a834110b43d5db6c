import type { Instant } from "@mesh/input";
import type { JobEvent } from "@mesh/jobs";
import { jobEvents, withError } from "../events.ts";
import type { Runtime } from "../runtime/context.ts";
import { releaseDuringPause } from "../schedules/held-runs.ts";
import type { JobRecord, JobWrite } from "../stores/records.ts";
import { keyText } from "../stores/records.ts";
import type { Store } from "../stores/store.ts";
import { factsOf, historyOf, readJob, type WorkState } from "./record.ts";
import { type Advance, advanceByAll, type Retention, removal } from "./writes.ts";

/** A Job with the event that is to be sent to it. */
export interface Sending {
  readonly record: JobRecord;
  readonly state: WorkState;
  readonly event: JobEvent;
  /** What the handler threw; passed on to `onEvent`, not stored. */
  readonly error?: unknown;
}

/** What a Job became; `record` is gone where nothing of it is kept. */
export interface Sent {
  readonly record: JobRecord | undefined;
  readonly state: WorkState;
  readonly wasIgnored: boolean;
}

/**
 * Sends an event to each Job and stores what follows, all with one statement. A Job that somebody
 * else changed since it was read is read again, and the event sent to what it is now.
 */
export async function sendEvents(
  runtime: Runtime,
  sendings: readonly Sending[],
): Promise<readonly (Sent | undefined)[]> {
  const { store, retention, emit } = runtime;
  const answers = new Map<Sending, Sent>();
  let open: readonly Unsent[] = sendings.map((sending) => ({ sending, now: sending }));
  while (open.length > 0) {
    const jobs = byJob(open).map((ones) => advanceAll(ones, retention));
    const writes = jobs.flatMap(({ write }) => write ?? []);
    const written = new Set(writes.length === 0 ? [] : (await store.saveJobs(writes)).map(keyText));
    const lost: Unsent[] = [];
    for (const { write, steps } of jobs) {
      if (write !== undefined && !written.has(keyText(write.before))) {
        lost.push(...steps.map(({ one }) => one));
        continue;
      }
      for (const { one, sent, events } of steps) {
        answers.set(one.sending, sent);
        for (const event of events(store.now())) emit(event);
      }
    }
    await keepHistories(runtime, writes);
    await releaseDuringPause(store, writes);
    open = await readAgain(store, lost);
  }
  return sendings.map((sending) => answers.get(sending));
}

/** What was to be sent, and the same to what the Job is now. */
interface Unsent {
  readonly sending: Sending;
  readonly now: Sending;
}

function byJob(open: readonly Unsent[]): readonly (readonly Unsent[])[] {
  const jobs = new Map<string, Unsent[]>();
  for (const one of open) {
    const key = keyText(one.now.record);
    const known = jobs.get(key);
    if (known === undefined) jobs.set(key, [one]);
    else known.push(one);
  }
  return [...jobs.values()];
}

/** Events of one Job, each sent to what the one before has made of it, with one write for all. */
function advanceAll(ones: readonly Unsent[], retention: Retention) {
  const { record: before, state: first } = (ones[0] as Unsent).now;
  const sendings = ones.map(({ now }) => now.event);
  const { steps: made, write } = advanceByAll(before, first, sendings, retention);
  const record = write === undefined ? before : write.next;
  let state = first;
  const steps = ones.map((one, i) => {
    const was = state;
    const step = made[i] as Advance["step"];
    state = step.state ?? state;
    const sent: Sent = { record, state, wasIgnored: step.outcome === "ignored" };
    const { uid } = before.run?.includes('"uid"') ? factsOf(before) : {};
    const events = (at: Instant) => {
      const said = jobEvents(was, step, at);
      const named = uid === undefined ? said : said.map((event) => ({ ...event, uid }));
      return named.map((event) => withError(event, one.sending.error));
    };
    return { one, sent, events };
  });
  return { write, steps };
}

/** How many runs more than are kept one look finds. */
const MORE = 200;

/** Removes the oldest ended runs of schedules that limit how many are kept. */
async function keepHistories({ store }: Runtime, writes: readonly JobWrite[]): Promise<void> {
  for (const { endsRun, before } of writes) {
    if (!endsRun || !before.run?.includes('"history"')) continue;
    // The limits may have been edited since this run was created.
    const [schedule] = await store.listSchedules({ uid: before.scheduleUid, limit: 1 });
    const history = schedule ? historyOf(JSON.parse(schedule.state)) : factsOf(before).history;
    if (history === undefined) continue;
    const { succeeded = Infinity, failed = Infinity } = history;
    const kept = [succeeded, failed].filter(Number.isFinite).reduce((a, b) => a + b, 0);
    const runs = await store.listRuns({
      scheduleUid: before.scheduleUid,
      outcome: "create",
      limit: kept + MORE,
    });
    const ended = runs.flatMap(({ job }) => (job !== undefined && !job.dueAt ? [job] : []));
    const isGood = ({ status }: JobRecord): boolean => status === "succeeded";
    const good = ended.filter(isGood);
    const bad = ended.filter((job) => !isGood(job) && /^(failed|cancelled)$/.test(job.status));
    const removed = [...good.slice(succeeded), ...bad.slice(failed)];
    if (removed.length > 0) await store.saveJobs(removed.map(removal));
  }
}

/** Whether a record is that of the same Job, and not of a later one that has its id. */
export const isSameJob = (a: JobRecord, b: JobRecord): boolean =>
  a.createdAt === b.createdAt && a.run === b.run;

/** Jobs whose record is gone are left out: nothing can be said of them any more. */
async function readAgain(store: Store, lost: readonly Unsent[]): Promise<readonly Unsent[]> {
  if (lost.length === 0) return [];
  const records = await store.loadJobs(lost.map(({ now }) => now.record));
  const byKey = new Map(records.map((record) => [keyText(record), record]));
  return lost.flatMap(({ sending, now }) => {
    const record = byKey.get(keyText(now.record));
    if (record === undefined || !isSameJob(record, now.record)) return [];
    return [{ sending, now: { record, state: readJob(record), event: now.event } }];
  });
}
