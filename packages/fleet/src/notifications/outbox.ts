import { randomUUID } from "node:crypto";
import { explainReason, type OutcomeReason, parseScheduleState } from "@mesh/concurrency";
import { explainFailure, explainJobReason, type JobState } from "@mesh/jobs";
import { type Columns, keyText } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import { fromRow, selectList } from "../db/rows.ts";
import { HAPPENING } from "../db/tables.ts";
import { errorLine, lastLines, SEARCHED_CHARACTERS } from "../jobs/error-line.ts";
import { runFailureReason } from "../jobs/failure-reasons.ts";
import { outputTails } from "../jobs/logs.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobView, originOf } from "../model/job-views.ts";
import type { Notice } from "../model/notice.ts";
import { blockedKey, NOTIFIED_SKIPS as SKIPS } from "../problems/blocked.ts";
import { jobValues, redact } from "../problems/redact.ts";
import { linkTo } from "./links.ts";

/** A row of the outbox; most are written by triggers. */
interface Happening {
  readonly id: number;
  /** What it is about: a schedule, the other Jobs of a namespace, or the key of a problem. */
  readonly scheduleUid: string;
  readonly kind: "failed" | "succeeded" | "skip" | "expire" | "overdue" | "job-failed" | "problem";
  /** The notice of a problem, as JSON. */
  readonly notice?: string | undefined;
  readonly jobId?: string | undefined;
  readonly firstAt?: number | undefined;
  readonly lastAt?: number | undefined;
  readonly count?: number | undefined;
  readonly reason?: string | undefined;
  readonly namespace: string;
  readonly schedule: string;
  readonly state: string;
}

const ID: Columns = [["id", "id", "text"]];
const COLUMNS: Columns = [
  ...HAPPENING,
  ["notice", "notice", "text"],
  ["namespace", "namespace", "text"],
];
const PAGE = 200;

/** Reads the next page of the outbox, with the ids to delete. */
export async function readHappenings(fleet: Fleet) {
  const { database, scheduler } = fleet;
  const text = `select ${selectList(COLUMNS)} from ${database.table("happenings")} h
    order by id limit ${PAGE}`;
  const rows = (await database.run(text, [])).map((row) => fromRow<Happening>(COLUMNS, row));
  const schedules = await scheduler.schedules.load(rows.map((row) => row.scheduleUid));
  const all = rows.map((row) => {
    const schedule = schedules.get(row.scheduleUid);
    if (schedule === undefined) return row;
    return {
      ...row,
      namespace: schedule.namespace,
      schedule: schedule.name,
      state: schedule.state,
    };
  });
  // A schedule that was removed altogether concerns nobody any more.
  const known = all.filter(({ namespace }) => namespace !== undefined);
  return {
    isMore: rows.length === PAGE,
    ids: { columns: ID, items: all.map(({ id }) => ({ id: String(id) })) },
    notices: [
      ...(await runNotices(fleet, known)),
      ...[...(await otherNotices(fleet, known)), ...all.flatMap(problemNotice)].map((one) => ({
        ...one,
        notice: { ...one.notice, ...linkTo(fleet.settings.publicUrl, one.notice) },
      })),
    ],
  };
}

/** A notice with the row that it was made of. */
export interface QueuedNotice {
  readonly row: string;
  readonly scheduleUid: string;
  readonly notice: Notice;
}

function problemNotice({ id, scheduleUid: key, notice }: Happening): readonly QueuedNotice[] {
  if (notice === undefined) return [];
  const stored = JSON.parse(notice) as Omit<Notice, "id">;
  return [{ row: String(id), scheduleUid: key, notice: { id: randomUUID(), ...stored } }];
}

/** Notices about finished runs. */
async function runNotices(
  fleet: Fleet,
  happenings: readonly Happening[],
): Promise<readonly QueuedNotice[]> {
  const ofRuns = happenings.filter(({ jobId }) => jobId !== undefined);
  const keys = ofRuns.map(({ namespace, jobId }) => ({ namespace, id: jobId as string }));
  const found = await fleet.scheduler.jobs.load(keys);
  const jobs = new Map(found.map((job) => [keyText(job), job]));
  const views = new Map(found.map((job) => [keyText(job), jobView(job).state]));
  const taskIds = [...views.values()].flatMap(({ tasks }) => tasks.at(-1)?.id ?? []);
  const tails = await outputTails(fleet, taskIds, SEARCHED_CHARACTERS);
  const notices: QueuedNotice[] = [];
  for (const one of ofRuns) {
    const { kind, namespace, jobId: run = "" } = one;
    const key = keyText({ namespace, id: run });
    const job = jobs.get(key);
    const state = views.get(key);
    const task = state?.tasks.at(-1);
    const output = tails.get(task?.id ?? "");
    const at = job && originOf(job)?.occurrenceAt;
    // A Job that was removed has no page.
    const link = linkTo(fleet.settings.publicUrl, { ...one, run: job?.id });
    const common = { run, ...link, ...(at ? { occurrence: new Date(at).toISOString() } : {}) };
    if (kind === "succeeded") {
      notices.push(noticeOf(one, "recovered", `has recovered: ${run} succeeded`, common));
      continue;
    }
    const failure = await (state ? failureOf(fleet, state, output) : removedFailure(fleet, one));
    const conjunction = failure.reason?.startsWith("exit code") ? "with" : "because";
    const because = failure.reason === undefined ? "" : `, ${conjunction} ${failure.reason}`;
    const fields = { ...common, ...failure };
    notices.push(
      kind === "job-failed"
        ? noticeOf(one, kind, `has failed${because}`, fields)
        : noticeOf(one, "failed", `has failed: ${run}${because}`, fields),
    );
  }
  return notices;
}

type Failure = Pick<Notice, "reason" | "output">;

async function failureOf(fleet: Fleet, state: JobState, output?: string): Promise<Failure> {
  const { job, tasks } = state;
  const { values, isComplete } = await jobValues(fleet, state);
  const { failureReason, exitCode, message = "" } = tasks.at(-1) ?? {};
  const cause = explainFailure({
    reason: failureReason,
    exitCode,
    message: redact(message, values),
  });
  const printed = output !== undefined && isComplete ? redact(output, values) : undefined;
  const hadNoRetry = job.reason === "backoffLimit" && tasks.length === 1;
  // After the Job's own deadline, the exit code only shows how the container was stopped.
  const parts = [
    job.reason && !hadNoRetry && explainJobReason(job.reason),
    job.reason !== "deadlineExceeded" && cause,
    // Where Mesh knows the reason, such as the memory limit, the output does not.
    job.reason !== "deadlineExceeded" && !failureReason && errorLine(printed ?? ""),
  ];
  return {
    reason: parts.filter(Boolean).join(": ") || undefined,
    output: printed === undefined ? undefined : lastLines(printed),
  };
}

async function removedFailure(fleet: Fleet, run: Happening): Promise<Failure> {
  const reason = await runFailureReason(fleet, run);
  return { reason: reason && explainJobReason(reason) };
}

/** Notices about occurrences that were missed or are overdue. */
async function otherNotices(
  fleet: Fleet,
  happenings: readonly Happening[],
): Promise<readonly QueuedNotice[]> {
  const notices: QueuedNotice[] = [];
  for (const one of happenings) {
    const { kind, lastAt = 0, reason, count = 1 } = one;
    const at = new Date(lastAt).toISOString();
    if (kind === "overdue") {
      const why = reason ?? "no server has evaluated it";
      const predicate = `is overdue since ${at}: ${why}`;
      notices.push(noticeOf(one, "overdue", predicate, { occurrence: at, reason: why }));
    }
    if ((kind !== "expire" && kind !== "skip") || reason === "excluded") continue;
    if (kind === "skip" && !(await isThirdSkip(fleet, one))) continue;
    if (kind === "skip" && (await wasNotifiedAsBlocked(fleet, one))) continue;
    const why =
      (await whyUnstarted(fleet, one)) ?? explainReason(reason as OutcomeReason, specOf(one));
    const what = count === 1 ? `its occurrence of ${at}` : `${count} occurrences up to ${at}`;
    const predicate =
      kind === "expire"
        ? `did not run ${what}, because ${why}`
        : `was skipped three times in a row, the last time at ${at}, because ${why}`;
    notices.push(noticeOf(one, "missed", predicate, { occurrence: at, reason: why }));
  }
  return notices;
}

/** An expired occurrence has a Job if no node started its run in time, and the Job says why. */
async function whyUnstarted(fleet: Fleet, one: Happening): Promise<string | undefined> {
  if (one.reason !== "deadline") return undefined;
  const { scheduleUid, lastAt: until } = one;
  const filter = { scheduleUid, origin: "schedule", until, limit: 1 };
  const [run] = await fleet.scheduler.schedules.runs(filter);
  return run?.job && (await failureOf(fleet, jobView(run.job).state)).reason;
}

function noticeOf(
  { id, scheduleUid, namespace, schedule = "", jobId }: Happening,
  type: Notice["type"],
  predicate: string,
  more: Partial<Notice>,
): QueuedNotice {
  const subject = schedule ? `CronJob ${namespace}/${schedule}` : `Job ${namespace}/${jobId}`;
  const message = `${subject} ${predicate}`;
  const notice = { id: randomUUID(), type, message, namespace, schedule, ...more };
  return { row: String(id), scheduleUid, notice };
}

function specOf({ state }: Happening) {
  try {
    return parseScheduleState(readStored(state, undefined)).spec;
  } catch {
    return undefined;
  }
}

async function wasNotifiedAsBlocked({ database }: Fleet, one: Happening): Promise<boolean> {
  const text = `select key from ${database.table("open_problems")} where key = $1`;
  return (await database.run(text, [blockedKey(one.scheduleUid)])).length > 0;
}

/** Whether a schedule's skipped occurrences, without a run in between, have just become three. */
async function isThirdSkip({ scheduler }: Fleet, one: Happening): Promise<boolean> {
  const { scheduleUid, lastAt: until, count = 1 } = one;
  const rows = await scheduler.schedules.runs({
    scheduleUid,
    origin: "schedule",
    until,
    limit: SKIPS + 1,
  });
  const earlier = rows.filter(({ row }) => row.lastAt < (until ?? 0));
  const end = earlier.findIndex(({ row }) => row.outcome !== "skip" || row.reason === "excluded");
  const inRow = end === -1 ? earlier : earlier.slice(0, end);
  const before = inRow.reduce((sum, { row }) => sum + row.count, 0);
  return before < SKIPS && before + count >= SKIPS;
}
