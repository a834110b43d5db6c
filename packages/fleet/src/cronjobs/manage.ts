import {
  type ActiveRun,
  nextOccurrenceOf,
  parseEvidence,
  parseScheduleState,
  replayDecision,
} from "@mesh/concurrency";
import { triggerName } from "@mesh/concurrency/internal";
import { activeRun } from "@mesh/jobs";
import type {
  ActiveRunsView,
  CronJobView,
  DecisionView,
  Deletion,
  ResumeAnswer,
} from "@mesh/protocol";
import type { JobTemplate } from "@mesh/scheduler";
import {
  factsOf,
  randomId,
  readJob,
  type ScheduleRecord,
  type StoredJob,
} from "@mesh/scheduler/control-plane";
import * as v from "valibot";
import { notFound } from "../admission/not-found.ts";
import { readStored } from "../db/json.ts";
import { keyNumber, keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf } from "../model/job-ids.ts";
import { specOf } from "../model/job-spec.ts";
import { requireNamespace } from "../resources/namespaces.ts";

const CRONJOBS = pager("CronJobs", keyString);
const DECISIONS = pager("decisions", v.object({ at: keyNumber, line: keyNumber }));

export async function requireSchedule(
  fleet: Fleet,
  namespace: string,
  name: string,
): Promise<ScheduleRecord> {
  await requireNamespace(fleet, namespace);
  const [found] = await fleet.scheduler.schedules.list({ namespace, name, limit: 1 });
  if (found === undefined) throw await notFound(fleet, "CronJob", name, { namespace });
  return found;
}

export async function suspendCronJob(fleet: Fleet, namespace: string, name: string) {
  const record = await requireSchedule(fleet, namespace, name);
  await fleet.scheduler.schedules.suspend(record);
  const text = "is suspended";
  fleet.feed.emit(cronJobEvent(record, "cronjob.suspended", text));
  return readCronJob(fleet, namespace, name);
}

/** What came due during the suspension is passed over, unless `catchUp` keeps it due. */
export async function resumeCronJob(
  fleet: Fleet,
  namespace: string,
  name: string,
  { catchUp = false }: { readonly catchUp?: boolean | undefined },
): Promise<ResumeAnswer> {
  const record = await requireSchedule(fleet, namespace, name);
  const passedOver = await fleet.scheduler.schedules.resume(record, catchUp);
  const text = catchUp ? "is resumed with catch-up" : "is resumed";
  fleet.feed.emit(cronJobEvent(record, "cronjob.resumed", text));
  const view = await readCronJob(fleet, namespace, name);
  return passedOver === undefined ? view : { ...view, passedOver };
}

/** Creates a run now, which starts in its turn. Repeating an id creates no second run. */
export async function triggerCronJob(
  fleet: Fleet,
  namespace: string,
  name: string,
  { id = randomId(8) }: { readonly id?: string | undefined },
) {
  const record = await requireSchedule(fleet, namespace, name);
  const runName = triggered(name, id);
  const { uid: scheduleUid } = record;
  const origin = `trigger:${id}`;
  const [before] = await fleet.scheduler.schedules.runs({ scheduleUid, origin, limit: 1 });
  const [known] = await fleet.scheduler.jobs.load([{ namespace, id: runName }]);
  if (known !== undefined && known.scheduleUid !== scheduleUid) {
    throw refusal(409, "job.name-in-use", `a Job has the name ${runName}`, "use another id");
  }
  if (before === undefined) {
    await fleet.scheduler.schedules.trigger(record, id);
    const text = `is triggered: it creates ${runName}`;
    fleet.feed.emit(cronJobEvent(record, "cronjob.triggered", text, { runName }));
  }
  return readCronJob(fleet, namespace, name);
}

function triggered(name: string, id: string): string {
  try {
    return triggerName(name, id);
  } catch (error) {
    throw refusal(400, "trigger.id", (error as Error).message);
  }
}

/** Deletes a CronJob. Its ledger stays readable until retention ends. */
export async function deleteCronJob(
  fleet: Fleet,
  namespace: string,
  name: string,
): Promise<Deletion> {
  const record = await requireSchedule(fleet, namespace, name);
  const deletion = await deletionOf(fleet, record);
  await fleet.scheduler.schedules.remove(record);
  fleet.feed.emit(cronJobEvent(record, "cronjob.deleted", "is deleted"));
  return deletion;
}

/** What deleting a CronJob now does to its runs. */
export async function deletionOf(
  { scheduler }: Fleet,
  { namespace, name }: Pick<ScheduleRecord, "namespace" | "name">,
): Promise<Deletion> {
  const { cancelledCount, continuing } = await scheduler.schedules.previewRemoval({
    namespace,
    name,
  });
  const activeRuns = continuing.flatMap(activeOf);
  return {
    kind: "CronJob",
    name,
    ...(cancelledCount > 0 && { cancelledRuns: cancelledCount }),
    ...(activeRuns.length > 0 && { activeRuns }),
  };
}

export async function readCronJob(
  fleet: Fleet,
  namespace: string,
  name: string,
): Promise<CronJobView> {
  const record = await requireSchedule(fleet, namespace, name);
  const [view] = await viewsOf(fleet, [record]);
  const held = await fleet.scheduler.schedules.held(record);
  return { ...(view as CronJobView), ...(held && { held }) };
}

export async function readCronJobs(
  fleet: Fleet,
  namespace: string,
  query: PageQuery,
): Promise<Page<CronJobView>> {
  await requireNamespace(fleet, namespace);
  const after = { namespace, name: CRONJOBS.after(query) ?? "" };
  const records = await fleet.scheduler.schedules.list({
    namespace,
    after,
    limit: query.limit + 1,
  });
  const page = CRONJOBS.page(records, query, ({ name }) => name);
  return { ...page, items: await viewsOf(fleet, page.items) };
}

/** How many of the runs that wait for their turn a CronJob's view has, and its list of runs. */
const SHOWN_WAITING = 20;
const LISTED_WAITING = 10_000;

async function viewsOf(
  fleet: Fleet,
  records: readonly ScheduleRecord[],
): Promise<readonly CronJobView[]> {
  const jobs = await fleet.scheduler.schedules.unfinishedRuns(records, SHOWN_WAITING);
  const outcomes = await fleet.scheduler.schedules.lastOutcomes(records.map(({ uid }) => uid));
  const times = await fleet.scheduler.schedules.nextRunTimes(records);
  return records.map((record, i) => {
    const { namespace, name, template, owner } = record;
    const jobTemplate = templateOf(name, readStored<JobTemplate>(template, { work: "" }));
    const active = jobs.filter(({ scheduleUid }) => scheduleUid === record.uid).flatMap(activeOf);
    const lastOutcome = outcomes.get(record.uid);
    const last = lastOutcome && { lastOutcome };
    const owned = owner === undefined ? {} : { owner };
    return {
      namespace,
      jobTemplate,
      active,
      ...owned,
      ...last,
      ...scheduleOf(fleet, record, times[i]),
    };
  });
}

/** The stored template in its manifest form. */
export function templateOf(name: string, template: JobTemplate): CronJobView["jobTemplate"] {
  const { image, name: _, ...rest } = specOf(name, template);
  return { image, ...rest };
}

/** The runs of a schedule that have not ended. Those that wait for their turn come last. */
export async function activeRunsOf(
  { scheduler }: Fleet,
  record: ScheduleRecord,
  limit: number = SHOWN_WAITING,
): Promise<readonly ActiveRun[]> {
  const jobs = await scheduler.schedules.unfinishedRuns([record], limit);
  return jobs.flatMap(activeOf);
}

function activeOf(job: StoredJob): readonly ActiveRun[] {
  const { scheduledAt: occurrenceAt } = factsOf(job);
  try {
    const run = activeRun(readJob(job), { occurrenceAt });
    return run === undefined ? [] : [{ ...run, id: jobIdOf(job) }];
  } catch {
    return [];
  }
}

/** The state and the next occurrence, or a `problem` if the state is unreadable. */
function scheduleOf(
  { scheduler }: Fleet,
  { state, uid, name, problem: known }: ScheduleRecord,
  nextAt: number | undefined,
): Pick<CronJobView, "schedule" | "nextAt" | "problem"> {
  const nothing = { v: 1, uid, spec: { name, schedule: "" }, generation: 0, createdAt: 0 } as const;
  const stored = readStored<CronJobView["schedule"]>(state, nothing);
  try {
    const schedule = parseScheduleState(stored);
    // This throws for an expression or a zone that this server cannot read.
    if (nextAt === undefined)
      nextOccurrenceOf(schedule, { now: scheduler.now(), zones: scheduler.zones });
    const problem = known === undefined ? {} : { problem: known };
    return { schedule, ...(nextAt === undefined ? {} : { nextAt }), ...problem };
  } catch (error) {
    return { schedule: stored, problem: (error as Error).message };
  }
}

/** The most deleted CronJobs of one name that are read. */
const MAX_DELETED = 1_000;

/** The CronJob with this name, if any, and then the deleted ones that had it, latest first. */
async function holdersOf(
  fleet: Fleet,
  namespace: string,
  name: string,
): Promise<readonly [ScheduleRecord, ...ScheduleRecord[]]> {
  await requireNamespace(fleet, namespace);
  const { schedules } = fleet.scheduler;
  const current = await schedules.list({ namespace, name, limit: 1 });
  const deleted = await schedules.list({ namespace, name, isRemoved: true, limit: MAX_DELETED });
  const latestFirst = deleted.toSorted(({ deletedAt: a = 0 }, { deletedAt: b = 0 }) => b - a);
  const [latest, ...earlier] = [...current, ...latestFirst];
  if (latest === undefined) throw await notFound(fleet, "CronJob", name, { namespace });
  return [latest, ...earlier];
}

/** The runs that have not ended. They outlast a deletion, also if the name is used again. */
export async function readActiveRuns(
  fleet: Fleet,
  namespace: string,
  name: string,
): Promise<ActiveRunsView> {
  const holders = await holdersOf(fleet, namespace, name);
  // A later holder of the name can have reused the id of a run that was removed.
  const active = new Map<string, ActiveRun>();
  for (const record of holders) {
    for (const run of await activeRunsOf(fleet, record, LISTED_WAITING)) active.set(run.id, run);
  }
  return { active: [...active.values()], isDeleted: holders[0].deletedAt !== undefined };
}

/** The newest decisions, with their evidence. They stay readable after a deletion. */
export async function readDecisions(
  fleet: Fleet,
  namespace: string,
  name: string,
  query: PageQuery,
): Promise<Page<DecisionView>> {
  const [{ uid }] = await holdersOf(fleet, namespace, name);
  const page = await readEvidence(fleet, uid, query);
  const items = page.items.flatMap(({ text }) => {
    try {
      const decision = replayDecision(parseEvidence(JSON.parse(text)));
      const { now: at } = decision.evidence;
      return { id: at, namespace, scheduleUid: uid, scheduleName: name, at, decision };
    } catch {
      return [];
    }
  });
  return { ...page, items };
}

/** Decisions of the same millisecond share a row, one line each. */
async function readEvidence(
  { scheduler }: Fleet,
  scheduleUid: string,
  query: PageQuery,
): Promise<Page<{ readonly text: string }>> {
  const after = DECISIONS.after(query) ?? { at: Number.MAX_SAFE_INTEGER, line: 0 };
  // The cursor's own row is read again, and may have no lines left.
  const rows = await scheduler.schedules.evidence(scheduleUid, {
    through: after.at,
    limit: query.limit + 2,
  });
  const lines = rows.flatMap(({ at, entries }) =>
    entries.map((text, line) => ({ at, line, text })).reverse(),
  );
  const rest = lines.filter(({ at, line }) => at < after.at || line < after.line);
  return DECISIONS.page(rest, query, ({ at, line }) => ({ at, line }));
}

export function cronJobEvent(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  type: string,
  predicate: string,
  data?: Readonly<Record<string, unknown>>,
) {
  return {
    type,
    subject: { kind: "cronjob", namespace, name },
    message: `CronJob ${namespace}/${name} ${predicate}`,
    ...(data === undefined ? {} : { data }),
  } as const;
}
