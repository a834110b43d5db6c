// Selects the part of a journal that a Job's page shows.

import { STEPS_PER_PAGE, type StepPaging } from "@mesh/views";
import { sumOf } from "../model/collections.ts";
import { parseName } from "../model/journal-entries.ts";
import type { JobRecord } from "../model/records.ts";
import type { Scrub } from "../model/values.ts";
import type { JournalPage, JournalQuery } from "../runtime/context.ts";
import type { JobDataStore } from "../stores/job-data.ts";
import type { JournalSummary } from "./journal-summary.ts";

/** Parallel calls can begin any number of waits between two steps. The newest are shown. */
const MAX_WAITS = 200;

/** The entries are not masked yet. `scrub` masks the texts of the failed steps. */
export async function readJournalPage(
  store: JobDataStore,
  job: JobRecord,
  summary: JournalSummary,
  query: JournalQuery,
  scrub: Scrub,
): Promise<Omit<JournalPage, "stream">> {
  const calls = summary.flatMap((part) => part.calls);
  const waits = summary.flatMap((part) => part.waits);
  const { first, total, items } = sliceOf(calls, query.step);
  // A wait is stored before the call that ends it, and the newest ones have no such call yet.
  const after = calls[first - 2] ?? 0;
  const before = items.at(-1) === calls.at(-1) ? Infinity : (items.at(-1) as number);
  const shownWaits = waits.filter((seq) => after < seq && seq < before).slice(-MAX_WAITS);
  const seqs = items.concat(shownWaits);
  const beginnings = new Map(summary.flatMap((part) => part.beginnings));
  const found = seqs.length === 0 ? [] : await store.stepsAt(job, seqs);
  const isWhole = seqs.length === calls.length + waits.length;
  return {
    entries: found.map((row) => ({ ...row, value: row.value ?? beginnings.get(row.seq) ?? "{}" })),
    createdChildren: sumOf(summary, (part) => part.createdChildren),
    paging: isWhole
      ? undefined
      : { first, total, failed: failedOf(summary, calls, query.failed, scrub) },
  };
}

/** One row for each step that has failed, with its latest error. */
function failedOf(
  summary: JournalSummary,
  calls: readonly number[],
  from: number | undefined,
  scrub: Scrub,
): StepPaging["failed"] {
  const all = summary.flatMap((part) => part.failures);
  const latest = new Map(all.map((failure) => [failure.step, failure]));
  const { items, ...range } = sliceOf([...latest.values()], from);
  return {
    ...range,
    items: items.map(({ step, at, message, seq }) => ({
      label: scrub(parseName(step).label),
      at: new Date(at).toISOString(),
      message: scrub(message),
      stepsBefore: calls.findLastIndex((call) => call < seq) + 1,
    })),
  };
}

/** The page that begins with the item number `from`, counted from 1, or else the newest page. */
function sliceOf<T>(all: readonly T[], from: number | undefined) {
  const total = all.length;
  const first = Math.max(1, Math.min(from ?? Infinity, total - STEPS_PER_PAGE + 1));
  return { first, total, items: all.slice(first - 1, first - 1 + STEPS_PER_PAGE) };
}
