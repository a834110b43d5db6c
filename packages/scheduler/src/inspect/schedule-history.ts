import {
  type ActiveRun,
  type Decision,
  parseEvidence,
  replayDecision,
  type ScheduleState,
} from "@mesh/concurrency";
import { planBackfill } from "@mesh/concurrency/internal";
import { timetable } from "@mesh/cron";
import { type Instant, quote } from "@mesh/input";
import { FOREVER, type HistoryRow, type RunCause } from "@mesh/views";
import { typeError } from "../errors/errors.ts";
import { isBlocked } from "../model/phase.ts";
import type { LedgerRecord, Pause, ScheduleKey, ScheduleRecord } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import { MAX_RUNS } from "../schedules/manual-runs.ts";
import type { ListedRun } from "../stores/listing.ts";
import type { InternalStore } from "../stores/store.ts";
import { cached } from "./cache.ts";
import { isoText, linksTo } from "./job-page.ts";
import { findSchedule, occurrencesOf, unlessInvalid } from "./schedule-page.ts";
import {
  ownExitCode,
  type RunView,
  readableState,
  reasonText,
  runView,
  summaryOf,
  whyNotRun,
} from "./views.ts";

// A page of a schedule's ledger. A row without a run is a gap: it gets the runs that caused it,
// and says how much of it has been backfilled, and how much can be.

export interface HistoryQuery {
  /** The page begins with the last row up to this instant. */
  readonly until?: Instant | undefined;
  readonly cursor?: string | undefined;
  readonly limit: number;
}

type Row = RunView &
  Pick<HistoryRow, "why" | "restartedAt" | "isDeleted" | "causes" | "filled" | "fillable">;
type Cause = Omit<RunCause, "namespace">;

/** The most occurrences of one gap, and the most runs within a page's gaps, that are examined. */
const MAX_EXAMINED = 10 * MAX_RUNS;

export async function readHistory(
  runtime: Runtime,
  key: ScheduleKey,
  query: HistoryQuery,
): Promise<{ readonly items: readonly Row[]; readonly cursor?: string | undefined }> {
  const { store } = runtime;
  const schedule = await findSchedule(store, key);
  const { uid: scheduleUid, namespace } = schedule;
  const { limit } = query;
  const after = { ...positionOf(query), scheduleUid };
  const read = await store.listRuns({ scheduleUid, after, limit: limit + 1 });
  const page = read.slice(0, limit);
  const last = read.length > limit ? page.at(-1)?.row : undefined;
  const gaps = page.map(({ row }) => row).filter(isGap);
  const state = readableState(schedule.state);
  const decisions = await readDecisions(store, gaps);
  const rows = [...page.map(({ row }) => row), ...(await readFillsAfter(runtime, gaps, last))];
  const pause = gaps.some(isMissed) ? await store.lastPause() : undefined;
  const causes = page.map((run) => causesOf(run, schedule, decisions, read));
  const ids = [...new Set(causes.flat().map(({ id }) => id))];
  const links = new Map((await linksTo(store, namespace, ids)).map((link) => [link.id, link]));
  const canBackfill = state !== undefined && schedule.deletedAt === undefined;
  const items = page.map((run, i): Row => {
    const { row, job } = run;
    const why = isGap(row) ? whyNotRun(run, state?.spec) : reasonText(row.reason, undefined);
    const linked = causes[i]?.map((cause) => ({ namespace, ...cause, ...links.get(cause.id) }));
    const summary = job && summaryOf(job);
    const restartedAt = summary?.restartedAt;
    return {
      ...runView(run),
      restartedAt: restartedAt === undefined ? undefined : isoText(restartedAt),
      ...(summary && { exitCode: ownExitCode(summary) }),
      why: why + duringPause(row, pause),
      isDeleted: (row.jobId !== undefined && job === undefined) || undefined,
      causes: linked?.length ? linked : undefined,
      filled: isGap(row) ? countFilled(row, rows) : undefined,
      fillable:
        isGap(row) && canBackfill
          ? unlessInvalid(() => fillableOf(runtime, state, row, rows))
          : undefined,
    };
  });
  return { items, cursor: last && `${last.lastAt}/${last.origin}` };
}

const isGap = ({ outcome }: LedgerRecord): boolean => outcome !== "create";
const isMissed = ({ reason }: LedgerRecord): boolean =>
  reason === "missed" || reason === "deadline";

function positionOf({
  cursor,
  until = FOREVER,
}: HistoryQuery): Pick<LedgerRecord, "lastAt" | "origin"> {
  if (cursor === undefined) return { lastAt: until + 1, origin: "" };
  const [, lastAt, origin] = /^(\d{1,16})\/(.+)$/.exec(cursor) ?? [];
  if (origin !== undefined) return { lastAt: Number(lastAt), origin };
  throw typeError("invalidArgument", `${quote(cursor)} is not a cursor of this list: leave it out`);
}

/** Only the latest pause of all schedules is stored. */
function duringPause(row: LedgerRecord, pause: Pause | undefined): string {
  const { since = Infinity, until = -Infinity } = pause ?? {};
  const isDuring = isMissed(row) && since <= row.firstAt && row.lastAt <= until;
  return isDuring ? "; all schedules were paused" : "";
}

/** The decisions that made these gaps, by their time, while their evidence is kept. */
async function readDecisions(
  store: InternalStore,
  gaps: readonly LedgerRecord[],
): Promise<ReadonlyMap<string, readonly Decision[]>> {
  const [gap] = gaps;
  if (gap === undefined) return new Map();
  const times = gaps.map(({ decidedAt }) => decidedAt);
  const span = { from: Math.min(...times), through: Math.max(...times) };
  const decisions = (await store.listEvidence(gap.scheduleUid, span)).flatMap(
    (text) => unlessInvalid(() => replayDecision(parseEvidence(JSON.parse(text)))) ?? [],
  );
  return Map.groupBy(decisions, ({ evidence }) => `${evidence.now}`);
}

/** The reasons of the gaps that an active run can cause. */
const BEHIND_A_RUN: readonly string[] = ["activeRun", "deadline", "missed"];

function causesOf(
  { row, job }: ListedRun,
  { blockedBy }: ScheduleRecord,
  decisions: ReadonlyMap<string, readonly Decision[]>,
  runs: readonly ListedRun[],
): readonly Cause[] {
  if (!isGap(row)) {
    return job && isBlocked(job) && blockedBy ? [{ relation: "turn", id: blockedBy }] : [];
  }
  const decision = decisions
    .get(`${row.decidedAt}`)
    ?.find(({ outcomes }) => outcomes.some((one) => "lastAt" in one && one.lastAt === row.lastAt));
  const { concurrencyPolicy = "Allow", missed } = decision?.evidence.schedule.spec ?? {};
  const mayBlock = decision
    ? BEHIND_A_RUN.includes(row.reason) && !["Allow", "Replace"].includes(concurrencyPolicy)
    : row.reason === "activeRun";
  const { active: beside = [] } = decision?.evidence ?? {};
  const active = !mayBlock ? [] : beside.length > 0 ? beside : activeAt(row.lastAt, runs);
  const isReplaced =
    ["olderStarted", "newerDue"].includes(row.reason) ||
    (row.reason === "missed" && missed === "Latest");
  const created = decision?.outcomes.filter((one) => one.outcome === "create") ?? [];
  return [
    ...active.map(
      ({ id, occurrenceAt }): Cause => ({
        relation: "active",
        id,
        at: occurrenceAt === undefined ? undefined : isoText(occurrenceAt),
      }),
    ),
    ...(isReplaced ? created : []).map(
      ({ runName, at }): Cause => ({ relation: "instead", id: runName, at: isoText(at) }),
    ),
  ];
}

/** The runs whose Jobs show that they were active. A decision after their end does not list them. */
const activeAt = (at: Instant, runs: readonly ListedRun[]): readonly ActiveRun[] =>
  runs.flatMap(({ row, job }) => {
    const { firstStartedAt = Infinity, endedAt = Infinity } = job ? summaryOf(job) : {};
    return job && firstStartedAt <= at && at < endedAt
      ? { id: job.id, status: "running", occurrenceAt: row.lastAt }
      : [];
  });

/** The runs within these gaps that come after the page's `last` row. */
async function readFillsAfter(
  runtime: Runtime,
  gaps: readonly LedgerRecord[],
  last: LedgerRecord | undefined,
): Promise<readonly LedgerRecord[]> {
  const since = Math.min(...gaps.map(({ firstAt }) => firstAt));
  if (last === undefined || last.lastAt < since) return [];
  const { scheduleUid, lastAt, origin } = last;
  const after = { scheduleUid, lastAt, origin };
  const filter = { scheduleUid, outcome: "create", since, after, limit: MAX_EXAMINED } as const;
  return cached(runtime, JSON.stringify(filter), async () =>
    (await runtime.store.listRuns(filter)).map(({ row }) => row),
  );
}

function countFilled({ firstAt, lastAt }: LedgerRecord, rows: readonly LedgerRecord[]): number {
  const repairs = rows.filter(({ origin }) => /^(backfill|rerun):/.test(origin));
  const times = repairs.map((row) => row.lastAt).filter((at) => firstAt <= at && at <= lastAt);
  return new Set(times).size;
}

/** What `backfill` would run of a gap, in a range that it accepts. */
function fillableOf(
  { store, zones, keep }: Runtime,
  state: ScheduleState,
  gap: LedgerRecord,
  rows: readonly LedgerRecord[],
): HistoryRow["fillable"] {
  const all = timetable(state.spec, { zones }).between(gap.firstAt - 1, gap.lastAt, MAX_EXAMINED);
  const { occurrences } = planBackfill(state, {
    occurrences: all,
    rows: [gap, ...rows.filter((row) => !isGap(row))],
    keptSince: store.now() - keep.ledgerMs,
    hasUnlistedRuns: true,
    zones,
  });
  const [firstAt] = occurrences;
  if (firstAt === undefined) return undefined;
  const through = all[all.indexOf(firstAt) + MAX_RUNS - 1] ?? Infinity;
  const batch = occurrences.filter((at) => at <= through);
  const lastAt = batch.at(-1) ?? firstAt;
  return occurrencesOf({ firstAt, lastAt, count: batch.length, countIsExact: true });
}
