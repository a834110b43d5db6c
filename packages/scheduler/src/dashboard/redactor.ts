// A secret that is hidden in one place of a Job can recur in its errors, logs and result. So can
// those of the Jobs whose errors it has seen: its children, or the Job whose `onFailed` it is.

import { type Mask, maskFactory, secretFinder } from "../inspect/mask.ts";
import { asField } from "../inspect/step-entries.ts";
import { storedFacts, storedState, type WorkState } from "../model/job-state.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../model/records.ts";
import type { Scrub } from "../model/values.ts";
import type { Redactor } from "../runtime/context.ts";
import { loadableBatches } from "../stores/batches.ts";
import { isLargeEntry } from "../stores/job-data.ts";
import type { InternalStore } from "../stores/store.ts";
import { beginningOf, largeStepReader } from "./large-steps.ts";

type JsonColumns = Pick<JobRecord, "spec" | "result" | "history">;

/** The hidden values outside a Job's own row. */
interface Prepared {
  readonly secrets: readonly string[];
  /** False if the Job was prepared only for its errors. */
  readonly isWhole: boolean;
}

export function createRedactor(fields: readonly string[], store: InternalStore): Redactor {
  const maskFor = maskFactory(fields);
  const secretsIn = secretFinder(fields);
  const largeSecretsOf = largeStepReader(store, secretsIn);
  const prepared = new WeakMap<JobRecord, Prepared>();
  const maskOf = (record: JobRecord): Mask =>
    maskFor(dataOf(record), prepared.get(record)?.secrets);
  const prepare = async (records: readonly JobRecord[], isWhole: boolean): Promise<void> => {
    const secretsOf = await readSecrets(store, { secretsIn, largeSecretsOf }, { records, isWhole });
    for (const record of records) prepared.set(record, { secrets: secretsOf(record), isWhole });
  };
  return {
    prepare: (records, shown) =>
      prepare(
        records.filter((job) => hasText(job) || (shown === "results" && job.result !== undefined)),
        shown === "results",
      ),
    job(record) {
      const { isWhole = false } = prepared.get(record) ?? {};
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
          return isWhole ? read().result : undefined;
        },
        get history() {
          return read().history;
        },
      };
    },
    textOf: (record) => maskOf(record) as Scrub,
    async entries(record, entries) {
      if (entries.length > 0) await prepare([record], true);
      const mask = maskOf(record);
      const maskNamed = (name: string, value: unknown): unknown =>
        Object.values(mask(asField(name, value)) as object)[0];
      return entries.map((entry) => {
        const stored = JSON.parse(entry.value);
        if (entry.kind === "step" && isLargeEntry(entry)) {
          const value = JSON.stringify({ value: maskNamed(entry.name, beginningOf(stored.value)) });
          return { ...entry, name: mask(entry.name) as string, value };
        }
        for (const line of stored.lines ?? []) line.text = mask(line.text);
        const tasks = maskTasks(stored.tasks, mask);
        const value = JSON.stringify({
          ...stored,
          tasks,
          value: maskNamed(entry.name, stored.value),
        });
        return { ...entry, name: mask(entry.name) as string, value };
      });
    },
    template(json) {
      const { input, ...template } = JSON.parse(json);
      return JSON.stringify({ ...template, input: maskFor([input])(input) });
    },
  };
}

/** Whether an attempt has left an error or the reason for a snooze. */
const hasText = ({ history = "" }: JobRecord): boolean => /"(message|reason)":/.test(history);

const dataOf = ({ spec, result = "{}" }: JobRecord): readonly unknown[] => [
  JSON.parse(spec).input,
  JSON.parse(result).value,
];

function maskColumns(record: JobRecord, mask: Mask): JsonColumns {
  const spec = JSON.parse(record.spec);
  const outcome = JSON.parse(record.result ?? "{}");
  const result = { ...outcome, value: mask(outcome.value), error: mask(outcome.error) };
  return {
    spec: JSON.stringify({ ...spec, input: mask(spec.input) }),
    result: record.result && JSON.stringify(result),
    history: hasText(record) ? maskHistory(record, mask) : record.history,
  };
}

function maskHistory(record: JobRecord, mask: Mask): string {
  const { notes, ...state } = storedState(record);
  const snooze = state.job?.snooze;
  const job = snooze
    ? { ...state.job, snooze: { ...snooze, reason: mask(snooze.reason) } }
    : state.job;
  const doubt =
    notes?.doubt?.kind === "stepAfterFailure"
      ? { ...notes.doubt, failed: mask(notes.doubt.failed), later: mask(notes.doubt.later) }
      : notes?.doubt;
  return JSON.stringify({ ...notes, doubt, job, tasks: maskTasks(state.tasks, mask) });
}

const maskTasks = (tasks: WorkState["tasks"] | undefined, mask: Mask): unknown =>
  tasks?.map((task) => ({ ...task, message: mask(task.message) }));

/** The hidden values of one Job, and the Jobs whose errors it may quote. */
interface Holder {
  readonly secrets: readonly string[];
  readonly quoted: readonly JobKey[];
}

interface Finders {
  readonly secretsIn: ReturnType<typeof secretFinder>;
  readonly largeSecretsOf: ReturnType<typeof largeStepReader>;
}

/** How many Jobs are in memory at a time. */
const BATCH = 500;

/** Reads the Jobs one generation at a time, so that the statements do not grow with a list. */
async function readSecrets(
  store: InternalStore,
  { secretsIn, largeSecretsOf }: Finders,
  { records, isWhole }: { readonly records: readonly JobRecord[]; readonly isWhole: boolean },
): Promise<(job: JobKey) => readonly string[]> {
  const holders = new Map<string, Holder>();
  const read = async (jobs: readonly JobRecord[], isShown: boolean): Promise<JobKey[]> => {
    if (jobs.length === 0) return [];
    const values = Map.groupBy(await store.jobData.values(jobs), keyText);
    const valuesOf = (job: JobKey) => values.get(keyText(job)) ?? [];
    const inLargeSteps = new Map<JobRecord, readonly string[]>();
    for (const job of jobs) inLargeSteps.set(job, await largeSecretsOf(job, valuesOf(job)));
    const parents = jobs.filter(
      (job) =>
        valuesOf(job).some(({ value }) => value?.startsWith('{"value":{"call":')) &&
        ((isShown && isWhole) || !namesEachChild(job)),
    );
    const failed = parents.length === 0 ? [] : await store.jobData.failedChildren(parents);
    const children = Map.groupBy(failed, ({ namespace, parentId: id }) =>
      keyText({ namespace, id }),
    );
    return jobs.flatMap((job) => {
      const own = valuesOf(job).map(({ name, value }) =>
        asField(name, JSON.parse(value ?? "{}").value),
      );
      const secrets = secretsIn([...dataOf(job), ...own]).concat(inLargeSteps.get(job) ?? []);
      const quoted = [...namedJobs(job), ...(children.get(keyText(job)) ?? [])];
      holders.set(keyText(job), { secrets, quoted });
      return quoted;
    });
  };
  for (let keys = await read(records, true); keys.length > 0;) {
    const unread = [...byKeyText(keys).values()].filter((key) => !holders.has(keyText(key)));
    keys = [];
    for (const batch of await loadableBatches(store, unread, BATCH))
      keys = keys.concat(await read(await store.loadJobs(batch), false));
  }
  return (job) => {
    const reached = new Set([holders.get(keyText(job))]);
    for (const holder of reached)
      for (const key of holder?.quoted ?? []) reached.add(holders.get(keyText(key)));
    return [...reached].flatMap((holder) => holder?.secrets ?? []);
  };
}

const messagesOf = (job: JobRecord): readonly string[] =>
  storedState(job).tasks?.flatMap(({ message }) => message ?? []) ?? [];

/** A handler that catches the errors of its children can quote any of them without its id. */
const namesEachChild = (job: JobRecord): boolean =>
  storedState(job).job?.snooze?.reason === undefined &&
  messagesOf(job).every((message) => message.startsWith("ChildFailedError: "));

/** A child that an error names may have been retried, so that it is no longer among the failed. */
function namedJobs(job: JobRecord): readonly JobKey[] {
  const children = messagesOf(job).flatMap((message) =>
    Array.from(message.matchAll(/: the child (.+?) \(jobs\[/g), ([, id = ""]) => id),
  );
  const reported = storedFacts(job).failure?.id;
  return children.concat(reported ?? []).map((id) => ({ namespace: job.namespace, id }));
}
