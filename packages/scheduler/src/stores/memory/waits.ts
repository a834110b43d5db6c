import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { sumOf } from "../../model/collections.ts";
import { parentOf } from "../../model/job-state.ts";
import { byKeyText, type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import { type ChildSummary, summarizeChild } from "../child-summaries.ts";
import type { Edge, JobDataEntry } from "../job-data.ts";
import {
  DELETED_CHILD,
  deletedChildrenOf,
  parentMayRun,
  rowOfDeleted,
} from "../needed-outcomes.ts";
import type { InternalStore } from "../store.ts";
import {
  awaitedNamesOf,
  byCall,
  type CallProgress,
  callsOf,
  deadlineNameOf,
  entryNameOf,
  type JournalRow,
  MAX_UNREAD,
  type Mailbox,
  messagesByName,
  type OldestMessage,
  type ParentCall,
  unreadMessageOf,
  type WaitStore,
} from "../waits.ts";
import type { Notice } from "../wakes.ts";
import { edgeKey, writeEntry } from "./job-data.ts";
import type { Tables } from "./tables.ts";

const hasEnded = (job: JobRecord | undefined): boolean =>
  job === undefined || isTerminalJob(job.status as JobStatus);

/** The entries of a Job's unread messages, oldest first. */
export const unreadEntries = ({ data }: Tables, job: JobKey): readonly JobDataEntry[] =>
  [...(data.get(keyText(job))?.values() ?? [])].filter(
    ({ kind, value }) => kind === "message" && value !== "",
  );

/** Children and messages in memory. */
export function memoryWaits(
  tables: Tables,
  { now, loadJobs }: Pick<InternalStore, "now" | "loadJobs">,
  notify: () => void,
  standsStill: boolean,
): Pick<InternalStore, "waits" | "mailbox"> {
  const { jobs, data, watched, notices } = tables;
  const entryOf = (job: JobKey, kind: string, name: string): JobDataEntry | undefined =>
    data.get(keyText(job))?.get(`${kind} ${name}`);
  const unreadOf = (job: JobKey): readonly JobDataEntry[] => unreadEntries(tables, job);
  const childrenOf = (parent: JobKey, has: (call: string) => boolean): JobRecord[] =>
    jobs.childrenOf(parent).filter((job) => has(parentOf(job)?.call ?? ""));
  const deletedOf = (parent: JobKey, prefix: string): readonly JobDataEntry[] =>
    [...(data.get(keyText(parent))?.values() ?? [])].filter(
      ({ kind, name }) => kind === "outcome" && name.startsWith(prefix),
    );
  /** Adds a fraction of a millisecond to each end, so that a parent sees which came first. */
  const inEndOrder = (parent: JobKey, rows: readonly ChildSummary[]): readonly ChildSummary[] => {
    const all = jobs.childrenByWrite(parent);
    const fractions = new Map(all.map(({ id }, i) => [id, i / all.length / 2]));
    return rows.map((row) => ({
      ...row,
      endedAt: row.endedAt === undefined ? undefined : row.endedAt + (fractions.get(row.id) ?? 0),
    }));
  };
  const oldestOf = (job: JobKey, names: readonly string[]): readonly OldestMessage[] => {
    const left = new Set(names);
    return [...(data.get(keyText(job))?.values() ?? [])]
      .filter(({ kind }) => kind === "message")
      .map((entry, rank) => ({ ...unreadMessageOf(entry), rank, value: entry.value }))
      .filter(({ name, value }) => value !== "" && left.delete(name));
  };
  const progressOf = (calls: readonly ParentCall[]): readonly CallProgress[] =>
    calls.map((one) => ({ ...one, ...jobs.progressOf(one, one.call) }));
  const writeAll = (job: JobRecord, entries: readonly JobDataEntry[]): boolean =>
    entries.every((entry) => writeEntry(tables, job, entry));
  const mailbox: Mailbox = {
    async send(key, message) {
      const [job, name] = [jobs.get(keyText(key)), entryNameOf(message)];
      if (job === undefined) return { status: "unknown" };
      const deadline = entryOf(job, "outcome", deadlineNameOf(message.name))?.at ?? Infinity;
      const earlier = entryOf(job, "message", name);
      if (earlier) {
        return { status: "repeated", isLate: earlier.value !== "" && deadline <= earlier.at };
      }
      if (hasEnded(job)) return { status: "finished" };
      if (unreadOf(job).length >= MAX_UNREAD) return { status: "full" };
      const at = now();
      writeEntry(tables, job, { kind: "message", name, value: message.value, at });
      addNotice(tables, job, "changed");
      notify();
      return { status: "sent", isLate: deadline <= at };
    },
    unread: async (job) => unreadOf(job).map(unreadMessageOf),
    loadJobs: async (keys) =>
      (await loadJobs(keys)).map((record) => ({
        record,
        mayHaveUnread: unreadOf(record).length > 0,
        isWatched: watched.has(keyText(record)),
      })),
    noticed: async (limit) =>
      [...byKeyText([...notices]).values()]
        .slice(0, limit)
        .map((job) => ({ ...job, unread: unreadOf(job).map(unreadMessageOf) })),
    async watchEnds(given) {
      const unfinished = given.filter((job) => !hasEnded(jobs.get(keyText(job))));
      for (const job of unfinished) watched.add(keyText(job));
      return unfinished;
    },
    addMark: async (job, name) =>
      entryOf(job, "outcome", name) === undefined &&
      writeEntry(tables, job, { kind: "outcome", name, value: "{}", at: now() }),
  };
  const waits: WaitStore = {
    held: async (keys) => keys.filter((key) => isHeld(tables, key)),
    async resume(job, awaited) {
      const journal = [...(data.get(keyText(job))?.values() ?? [])].filter(
        ({ kind }) => kind === "step" || kind === "outcome",
      ) as JournalRow[];
      const names = awaitedNamesOf(awaited);
      const calls = awaited.flatMap((wait) => (wait.kind === "children" ? wait.call : []));
      const messages = messagesByName(names, oldestOf(job, names));
      const progress = byCall(progressOf(callsOf(job, calls)));
      return { journal, awaited: { messages, progress, children: new Map() } };
    },
    async watch(job, entries) {
      if (!writeAll(job, entries)) return false;
      watched.add(keyText(job));
      return true;
    },
    async addChildren(parent, step, children) {
      if (entryOf(parent, step.kind, step.name)?.value === step.value) return true;
      const taken = firstTaken(jobs, children);
      if (taken !== undefined) return taken;
      if (!writeEntry(tables, parent, step)) return false;
      watched.add(keyText(parent));
      for (const child of children) jobs.set(keyText(child), child);
      notify();
      return true;
    },
    progress: async (calls) => progressOf(calls),
    async children(parent, call, maxBytes) {
      const deleted = deletedOf(parent, deletedChildrenOf(call)).map(rowOfDeleted);
      const all = [...childrenOf(parent, (own) => own === call), ...deleted];
      const bytes = sumOf(all, ({ result }) => result?.length ?? 0);
      const rows = bytes <= maxBytes ? all : all.map((child) => ({ ...child, result: undefined }));
      const summaries = rows.map(summarizeChild);
      return { rows: standsStill ? inEndOrder(parent, summaries) : summaries, bytes };
    },
    withChildren: async (keys) =>
      keys.filter((key) => jobs.childrenOf(key).length + deletedOf(key, DELETED_CHILD).length > 0),
    unfinished: async (parent, exceptPrefix, limit) =>
      childrenOf(parent, (call) => !call.startsWith(exceptPrefix))
        .filter((child) => !hasEnded(child))
        .slice(0, limit),
    outcome: async (parent, call) => entryOf(parent, "outcome", call)?.value,
    oldestMessages: async (job, names) => oldestOf(job, names),
    markRead: async (job, entries, message) =>
      writeAll(job, [
        ...entries,
        { kind: "message", name: entryNameOf(message), value: "", at: now() },
      ]),
  };
  return { waits, mailbox };
}

function firstTaken(jobs: Tables["jobs"], added: readonly JobRecord[]): JobRecord | undefined {
  const namesOf = (job: JobRecord): readonly string[] =>
    job.flow?.uniqueKey && !hasEnded(job)
      ? [keyText(job), `${job.work}\n${job.flow.uniqueKey}`]
      : [keyText(job)];
  const used = new Set([...jobs.unfinished()].flatMap(namesOf));
  for (const key of added.map(keyText)) if (jobs.has(key)) used.add(key);
  return added.find((job) => namesOf(job).some((name) => used.size === used.add(name).size));
}

/** Whether retention must keep the Job, because its parent or a dependent may still run. */
export function isHeld({ jobs, data }: Tables, key: JobKey): boolean {
  const holder = (id: string): JobRecord | undefined => {
    const found = jobs.get(keyText({ namespace: key.namespace, id }));
    return !hasEnded(found) || found?.status === "failed" ? found : undefined;
  };
  const job = jobs.get(keyText(key));
  if (job && parentMayRun(job, (parent) => jobs.get(keyText(parent)))) return true;
  return [...(data.get(keyText(key))?.values() ?? [])].some(
    ({ kind, name, at }) => kind === "dependent" && holder(name)?.createdAt === at,
  );
}

/**
 * Stores a dependency edge. Like the SQL stores' triggers, it also records the dependent on the Job
 * that it waits for, and adds a `Notice` if that Job has already failed.
 */
export function addEdge(tables: Tables, edge: Edge): void {
  tables.edges.set(edgeKey(edge), edge);
  const at = tables.jobs.get(keyText(edge))?.createdAt;
  const dependency = tables.jobs.get(keyText({ ...edge, id: edge.afterId }));
  if (dependency === undefined || at === undefined) return;
  writeEntry(tables, dependency, { kind: "dependent", name: edge.id, value: "", at });
  if (dependency.status === "failed") addNotice(tables, edge, "dependency");
}

/**
 * Adds a `Notice` (a request to check a Job) for each Job that a write affects: the parent, the Job
 * itself if it is watched, and its dependents. The SQL stores do this in triggers.
 */
export function noticeWrite(tables: Tables, before: JobRecord, next: JobRecord | undefined): void {
  const { namespace, id } = before;
  const ends = !hasEnded(before) && hasEnded(next);
  const parent = parentOf(before);
  if (ends && parent) addNotice(tables, { namespace, id: parent.id }, "changed");
  if (tables.watched.has(keyText(before))) {
    if (ends) addNotice(tables, before, "ended");
    if (next === undefined) tables.watched.delete(keyText(before));
    else if ((next.dueAt ?? -Infinity) > next.createdAt) addNotice(tables, before, "changed");
  }
  if (!ends || next?.status !== "failed") return;
  for (const edge of tables.edges.values()) {
    if (edge.namespace === namespace && edge.afterId === id && !edge.finalStatus)
      addNotice(tables, edge, "dependency");
  }
}

/**
 * Adds a request to check a Job. Its token is empty, because `commit` compares object identity.
 */
function addNotice(
  { notices }: Tables,
  { namespace, id, afterId }: JobKey & Partial<Edge>,
  cause: Notice["cause"],
): void {
  notices.add({ namespace, id, cause, afterId, token: "" });
}
