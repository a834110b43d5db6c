import { setImmediate, setTimeout } from "node:timers/promises";

/** A task takes this long, so that a loop which waits for the time to pass ends. */
const TASK_MS = 0.01;
const MAX_TASKS = 2_000_000;
/** While a real request is under way, time passes this much slower than real time. */
const SLOW_MOTION = 0.1;
/** A real request that takes longer beside an open transaction probably waits for it. */
const BLOCKED_MS = 100;

export interface Task {
  readonly at: number;
  readonly run: () => void;
}

/** Virtual time: tasks run in the order of their times, and nothing waits. */
export interface Timeline {
  /** Milliseconds since the beginning. */
  now(): number;
  /** From 0 up to 1, and the same sequence for the same seed. */
  random(): number;
  add(delayMs: number, run: () => void): Task;
  remove(task: Task): void;
  sleep(delayMs: number): Promise<void>;
  /** Keeps the time from jumping until a request to a real database has settled. */
  track<T>(request: Promise<T>): Promise<T>;
  /** The transactions that a task has yet to end. */
  readonly transactions: Set<unknown>;
  /** Runs tasks until `work` has settled, and returns its result. */
  complete<T>(work: Promise<T>): Promise<T>;
}

export function newTimeline(seed: number): Timeline {
  /** The next task is the last. */
  const tasks: Task[] = [];
  let now = 0;
  let state = seed;
  /** The real requests under way, each with its real start time, the oldest first. */
  const requests = new Set<{ readonly since: number }>();
  const transactions = new Set<unknown>();
  /** Lets time pass while requests are under way, up to the next task. */
  const followRequests = async (): Promise<void> => {
    while (requests.size > 0 && (tasks.at(-1)?.at ?? Infinity) > now) {
      const before = performance.now();
      const [{ since }] = requests as unknown as [{ since: number }];
      const speed = transactions.size > 0 && before - since > BLOCKED_MS ? 1 : SLOW_MOTION;
      await setTimeout(1);
      const next = Math.max(now, tasks.at(-1)?.at ?? Infinity);
      now = Math.min(now + (performance.now() - before) * speed, next);
    }
  };
  const add = (delayMs: number, run: () => void): Task => {
    const task = { at: now + delayMs, run };
    tasks.splice(tasks.findLastIndex(({ at }) => at > task.at) + 1, 0, task);
    return task;
  };
  return {
    now: () => now,
    random() {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return state / 2 ** 32;
    },
    add,
    remove(task) {
      const index = tasks.indexOf(task);
      if (index >= 0) tasks.splice(index, 1);
    },
    sleep: (delayMs) => new Promise((resolve) => add(delayMs, resolve)),
    track(request) {
      const entry = { since: performance.now() };
      requests.add(entry);
      return request.finally(() => requests.delete(entry));
    },
    transactions,
    async complete(work) {
      let isSettled = false;
      const settle = (): void => {
        isSettled = true;
      };
      work.then(settle, settle);
      for (let count = 0; count < MAX_TASKS; count += 1) {
        // Every promise that the last task resolved has its turn first.
        await setImmediate();
        if (requests.size > 0) await followRequests();
        if (isSettled) return work;
        const task = tasks.pop();
        if (task === undefined) throw new Error("a call waits for something that never happens");
        now = Math.max(now + TASK_MS, task.at);
        task.run();
      }
      throw new Error(`the service is still busy after ${MAX_TASKS} tasks`);
    },
  };
}
