import { groupBy } from "../model/collections.ts";
import { storedState } from "../model/job-state.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import { decodeOutcome, type Scrub } from "../model/values.ts";
import type { Redactor } from "../runtime/context.ts";
import type { JobDataEntry } from "../stores/job-data.ts";
import type { InternalStore } from "../stores/store.ts";
import { type Mask, maskFactory } from "./mask.ts";

type JsonColumns = Pick<JobRecord, "spec" | "result" | "history">;

export function createRedactor(fields: readonly string[], store: InternalStore): Redactor {
  const maskFor = maskFactory(fields);
  const reports = new WeakMap<JobRecord, readonly Pick<JobDataEntry, "value">[]>();
  const maskOf = (record: JobRecord, entries = reports.get(record) ?? []): Mask => {
    const outcomes = [record.result, ...entries.map(({ value }) => value)];
    return maskFor([
      JSON.parse(record.spec).input,
      ...outcomes.map((json) => decodeOutcome(json).value),
    ]);
  };
  return {
    async prepare(records) {
      const ended = records.filter(({ history, result }) => history ?? result);
      if (ended.length === 0) return;
      const byJob = groupBy(await store.jobData.values(ended), keyText);
      for (const record of ended) reports.set(record, byJob.get(keyText(record)) ?? []);
    },
    job(record) {
      let columns: JsonColumns | undefined;
      const read = (): JsonColumns => {
        columns ??= maskColumns(record, maskOf(record));
        return columns;
      };
      return {
        ...record,
        get spec() {
          return read().spec;
        },
        get result() {
          return read().result;
        },
        get history() {
          return read().history;
        },
      };
    },
    textOf: (record) => maskOf(record) as Scrub,
    entries(record, entries) {
      const mask = maskOf(record, entries);
      return entries.map((entry) => {
        const stored = JSON.parse(entry.value);
        for (const line of stored.lines ?? []) line.text = mask(line.text);
        const value = JSON.stringify({ ...stored, value: mask(stored.value) });
        return { ...entry, name: mask(entry.name) as string, value };
      });
    },
    template(json) {
      const { input, ...template } = JSON.parse(json);
      return JSON.stringify({ ...template, input: maskFor([input])(input) });
    },
  };
}

function maskColumns(record: JobRecord, mask: Mask): JsonColumns {
  const spec = JSON.parse(record.spec);
  const { value, error } = decodeOutcome(record.result);
  const state = storedState(record);
  const tasks = state.tasks?.map((task) => ({ ...task, message: mask(task.message) }));
  const snooze = state.job?.snooze;
  const job = snooze
    ? { ...state.job, snooze: { ...snooze, reason: mask(snooze.reason) } }
    : state.job;
  return {
    spec: JSON.stringify({ ...spec, input: mask(spec.input) }),
    result: record.result && JSON.stringify({ value: mask(value), error: mask(error) }),
    history: record.history && JSON.stringify({ ...state, job, tasks }),
  };
}
