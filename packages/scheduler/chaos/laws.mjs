// What must hold after any chaos, read from the database and from the journal of the handlers.

import { flowViolations } from "./flow-laws.ts";
import { LIMITS } from "./flow-load.ts";
import { treeViolations } from "./trees.mjs";

const MINUTE = 60_000;
const utc = (at) => new Date(at).toISOString();

/** Every broken law as a sentence. */
export async function brokenLaws({ read, table }, journal) {
  const schedules = await read(`select uid, name, state from ${table("schedules")}`);
  const ledger = await read(
    `select schedule_uid, first_at, last_at, count, count_is_exact from ${table("ledger")}
     where origin = 'schedule' order by schedule_uid, first_at`,
  );
  const rows = groupRows(ledger);
  return [
    ...schedules.flatMap((schedule) => ledgerGaps(schedule, rows.get(schedule.uid) ?? [])),
    ...(await lostRuns({ read, table })),
    ...(await tooManyAttempts({ read, table })),
    ...(await leftClaimed({ read, table })),
    ...(await treeViolations({ read, table }, journal)),
    ...journalFaults(journal),
    ...flowViolations(journal, LIMITS),
  ];
}

function groupRows(ledger) {
  const groups = new Map();
  for (const row of ledger) {
    groups.set(row.schedule_uid, [...(groups.get(row.schedule_uid) ?? []), row]);
  }
  return groups;
}

/** Each minute from the creation to the checkpoint is in exactly one row. */
function ledgerGaps({ name, state }, rows) {
  const { createdAt, lastScheduleAt = 0, effectiveFrom = 0, backlog } = JSON.parse(state);
  const minuteOf = (at) => Math.floor(at / MINUTE) * MINUTE;
  let next = minuteOf(createdAt) + MINUTE;
  for (const row of rows) {
    const [first, last] = [Number(row.first_at), Number(row.last_at)];
    if (first !== next) {
      const what = first > next ? "is in no row" : "is in two rows";
      return [`${name}: the occurrence ${utc(Math.min(first, next))} ${what} of the ledger`];
    }
    const count = (last - first) / MINUTE + 1;
    if (row.count_is_exact && row.count !== count) {
      return [`${name}: the row of ${utc(last)} counts ${row.count} occurrences, not ${count}`];
    }
    next = last + MINUTE;
  }
  // What was due before an edit stays undecided for as long as the schedule is suspended.
  const undecidedAfter = backlog?.[0]?.after ?? effectiveFrom;
  const decided = minuteOf(Math.max(lastScheduleAt, undecidedAfter, createdAt));
  return next === decided + MINUTE
    ? []
    : [`${name}: is decided up to ${utc(decided)}, its ledger ends at ${utc(next - MINUTE)}`];
}

async function lostRuns({ read, table }) {
  const lost = await read(
    `select l.job_id from ${table("ledger")} l
     join ${table("schedules")} s on s.uid = l.schedule_uid
     left join ${table("jobs")} j on j.namespace = s.namespace and j.id = l.job_id
     where l.outcome = 'create' and j.id is null and l.final_status is null`,
  );
  return lost.map(({ job_id: id }) => `${id}: has neither a Job nor a final result`);
}

/** What the death of a process ended is forgiven, and counts as no attempt. */
async function tooManyAttempts({ read, table }) {
  const jobs = await read(
    `select id, spec, history from ${table("jobs")} where history is not null`,
  );
  return jobs.flatMap(({ id, spec, history }) => {
    const { backoffLimit = 0 } = JSON.parse(spec);
    const counted = JSON.parse(history).tasks.filter(
      ({ failureReason }) => failureReason !== "nodeLost",
    );
    const isWithinLimit = counted.length <= backoffLimit + 1;
    return isWithinLimit
      ? []
      : [`${id}: ${counted.length} attempts, with backoffLimit ${backoffLimit}`];
  });
}

async function leftClaimed({ read, table }) {
  const claimed = await read(`select id, worker from ${table("jobs")}
    where worker is not null and ended_at is null`);
  return claimed.map(({ id, worker }) => `${id}: is still claimed by ${worker}`);
}

/** The journal is one file that all processes append to, so its order is what happened. */
export function journalFaults(journal) {
  const faults = [];
  const open = new Map();
  const created = new Set();
  const succeeded = new Set();
  for (const { type, run, pid, message, operation } of journal) {
    if (type === "start") {
      if (succeeded.has(run)) faults.push(`${run}: ran again after it had succeeded`);
      if (open.has(run)) faults.push(`${run}: ran twice at a time`);
      const other = [...open.keys()].find((known) => mayNotOverlap(known, run));
      if (other !== undefined) faults.push(`${run}: ran beside ${other}`);
      open.set(run, pid);
    }
    if (type === "end") open.delete(run);
    if (type === "created" && created.has(run)) faults.push(`${run}: was created twice`);
    if (type === "created") created.add(run);
    if (type === "succeeded") succeeded.add(run);
    if (type === "died") for (const [known, by] of open) if (by === pid) open.delete(known);
    if (type === "refused") faults.push(`the operation ${operation} failed: ${message}`);
    if (message !== undefined && type !== "refused") faults.push(`${type}: ${message}`);
  }
  return faults;
}

const scheduleOf = (run) => /^([a-z]+-\d+-\d+)-/.exec(run)?.[1];

/** Under every policy but Allow, the runs of a schedule take turns, also triggered ones. */
function mayNotOverlap(known, run) {
  const schedule = scheduleOf(run);
  if (schedule === undefined || known === run || scheduleOf(known) !== schedule) return false;
  return !run.startsWith("allow-");
}
