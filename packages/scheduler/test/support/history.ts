// Writes hours of history into a SQLite file, for the lab's tests of the dashboard.

import { passTime } from "../../src/jobs/maintenance.ts";
import { type PendingEvent, sendEvents } from "../../src/jobs/transitions.ts";
import { readJob } from "../../src/model/job-state.ts";
import type { Runtime } from "../../src/runtime/context.ts";
import { applySchedule, type CronJob } from "../../src/schedules/edit.ts";
import { scheduleDecider } from "../../src/schedules/tick.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { claimJobs } from "./claims.ts";
import { sqliteStore } from "./internal-stores.ts";

/** How an attempt ends, and after how long. */
export interface Ending {
  readonly ms: number;
  /** Its error message. */
  readonly fault?: string | undefined;
}

/** What the attempt that begins at an instant comes to; `attempt` counts from 1. */
export type Work = (at: number, attempt: number) => Ending;

/** Schedules that live through hours within a second, as they would have on a real clock. */
export interface Past {
  readonly apply: (cronJob: CronJob) => Promise<unknown>;
  /** Everything that is due up to then happens, each at its time. */
  readonly live: (until: number) => Promise<void>;
  /** Nothing happens until then: no process runs. */
  readonly sleep: (until: number) => void;
  /** Ends it; what still runs has lost its process. */
  readonly end: () => Promise<void>;
}

const DAY = 86_400_000;

export async function openPast(
  file: string,
  start: number,
  works: Readonly<Record<string, Work>>,
): Promise<Past> {
  let now = start;
  const store = sqliteStore(file, { now: () => now });
  await store.open();
  const runtime = runtimeOf({ store, onEvent: () => undefined });
  const decide = scheduleDecider(runtime);
  let running: readonly PendingEvent[] = [];
  return {
    apply: (cronJob) => applySchedule(runtime, cronJob, "default"),
    async live(until) {
      for (;;) {
        const ended = running.filter(({ event }) => event.at <= now);
        running = running.filter(({ event }) => event.at > now);
        await sendEvents(runtime, ended);
        const times = [await decide(), await passTime(runtime)];
        const begun = await begin(runtime, works);
        running = [...running, ...begun];
        if (ended.length + begun.length > 0) continue;
        for (const { work, since } of await store.queuedWorks())
          if (work in works) times.push(since);
        const next = [...times, ...running.map(({ event }) => event.at)].filter(
          (at) => at !== undefined,
        );
        const soonest = Math.max(now, Math.min(...next));
        if (soonest > until) break;
        now = soonest;
      }
      now = until;
    },
    sleep: (until) => {
      now = until;
    },
    end: store.close,
  };
}

/** Starts what is due, and returns how each of them will end. */
async function begin(
  { store }: Runtime,
  works: Readonly<Record<string, Work>>,
): Promise<readonly PendingEvent[]> {
  const claim = { works: Object.keys(works), worker: "past", limit: 100, leaseMs: DAY };
  const claimed = await claimJobs(store, claim);
  return claimed.map((record) => {
    const state = readJob(record);
    const task = state.tasks.at(-1);
    const at = store.now();
    const { ms, fault } = works[record.work]?.(at, (task?.restartCount ?? 0) + 1) ?? { ms: 0 };
    const ending =
      fault === undefined
        ? ({ status: "stopped", exitCode: 0 } as const)
        : ({ status: "failed", exitCode: 1, message: fault } as const);
    const event = { type: "taskReported", taskId: task?.id ?? "", at: at + ms, ...ending } as const;
    return { record, state, event };
  });
}
