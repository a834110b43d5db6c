import type { Scheduler } from "../../src/index.ts";

/** A call that takes a transaction. Each run has a new `id`. */
export interface TransactionCall {
  prepare?(scheduler: Scheduler, id: string): Promise<unknown>;
  run(scheduler: Scheduler, id: string, options: { transaction: unknown }): Promise<unknown>;
  /** The tables that it changes, sorted. */
  readonly tables: readonly string[];
}

const work = "mail";
const yearly = (name: string, hour = 2) => ({
  name,
  schedule: `0 ${hour} 1 1 *`,
  jobTemplate: { work },
});
const debounced = (key: string) => ({ work, debounce: { key, seconds: 3_600 } });
const prepare = (scheduler: Scheduler, id: string) => scheduler.enqueue({ work, id });

export const TRANSACTION_CALLS: Readonly<Record<string, TransactionCall>> = {
  enqueue: { run: (s, _, options) => s.enqueue({ work }, options), tables: ["jobs"] },
  "enqueue for another process": {
    run: (s, id, options) => s.enqueue({ work: id, id }, options),
    tables: ["jobs"],
  },
  "enqueue with a unique key": {
    run: (s, unique, options) => s.enqueue({ work, unique }, options),
    tables: ["jobs"],
  },
  "enqueue that replaces a debounced Job": {
    prepare: (s, id) => s.enqueue(debounced(id)),
    run: (s, id, options) => s.enqueue(debounced(id), options),
    tables: ["jobs"],
  },
  "enqueue with a dependency": {
    prepare,
    run: (s, id, options) => s.enqueue({ work, after: [id] }, options),
    tables: ["dependencies", "job_data", "jobs"],
  },
  enqueueMany: {
    run: (s, id, options) =>
      s.enqueueMany(
        [
          { work, id, unique: id },
          { work, unique: `${id}+`, after: [id] },
        ],
        options,
      ),
    tables: ["dependencies", "job_data", "jobs"],
  },
  "enqueueMany that depends on a request whose key is taken": {
    prepare: (s, unique) => s.enqueue({ work, unique }),
    run: (s, id, options) =>
      s.enqueueMany(
        [
          { work, id, unique: id },
          { work, after: [id] },
        ],
        options,
      ),
    tables: ["dependencies", "job_data", "jobs"],
  },
  cancel: { prepare, run: (s, id, options) => s.cancel(id, options), tables: ["jobs"] },
  "delete of a Job that another waits for": {
    async prepare(s, id) {
      await s.enqueueMany([
        { work, id },
        { work, after: [id] },
      ]);
      await s.cancel(id);
    },
    run: (s, id, options) => s.delete(id, options),
    tables: ["dependencies", "job_data", "jobs"],
  },
  send: {
    prepare,
    run: (s, id, options) => s.send(id, "approval", true, options),
    tables: ["job_data", "notices"],
  },
  "apply that creates": {
    run: (s, id, options) => s.apply(yearly(id), options),
    tables: ["schedules"],
  },
  "apply that updates": {
    prepare: (s, id) => s.apply(yearly(id)),
    run: (s, id, options) => s.apply(yearly(id, 3), options),
    tables: ["schedules"],
  },
  remove: {
    prepare: (s, id) => s.apply(yearly(id)),
    run: (s, id, options) => s.remove(id, options),
    tables: ["schedules"],
  },
};

export const WRITTEN_TABLES = ["dependencies", "job_data", "jobs", "notices", "schedules"];

/** Handlers whose input schema is asynchronous whenever `pause` returns a promise. */
export function workWithSchema(pause: () => Promise<unknown> | undefined) {
  const validate = (value: unknown) => pause()?.then(() => ({ value })) ?? { value };
  const input = { "~standard": { version: 1, vendor: "test", validate } } as const;
  return { [work]: { input, handler() {} } };
}
