import { isScheduleSpecError, isScheduleStateError, type ScheduleSpec } from "@mesh/concurrency";
import { isCronSyntaxError, isTimeZoneError, timetable, type ZoneSource } from "@mesh/cron";
import { type CronJobManifest, compareManifests, scheduleFromManifest } from "@mesh/declaration";
import { quote } from "@mesh/input";
import type { ApplyAnswer, CronJobView } from "@mesh/protocol";
import type { CronJob, JobTemplate } from "@mesh/scheduler";
import type { Edited } from "@mesh/scheduler/control-plane";
import { staleZonesWarning } from "@mesh/zones";
import type { Admitted } from "../admission/manifests.ts";
import { readStored } from "../db/json.ts";
import { invalid, refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { workOf } from "../model/job-spec.ts";
import { requireNamespace } from "../resources/namespaces.ts";
import { missingSecrets } from "../resources/secrets.ts";
import { effectsOf } from "./effects.ts";
import { cronJobEvent, readCronJob, templateOf } from "./manage.ts";

const EDIT_WARNING = /^(timing\.(run-|start-kept|never)|schedule\.(dialect-)?clock-change)/;

/** Creates a CronJob, and throws if the name is in use. */
export async function createCronJob(
  fleet: Fleet,
  namespace: string,
  { manifest }: Admitted<"CronJob">,
): Promise<CronJobView> {
  await requireNamespace(fleet, namespace);
  const options = { mustBeNew: true, dryRun: false };
  const edited = await apply(fleet, namespace, manifest, options);
  if (edited === undefined) {
    const text = `CronJob ${namespace}/${manifest.name} already exists`;
    throw refusal(409, "cronjob.name-in-use", text, "apply it to change it, or use another name");
  }
  emit(fleet, namespace, manifest.name, "created");
  return readCronJob(fleet, namespace, manifest.name);
}

/**
 * Creates or updates a CronJob. A change of its timing is not retroactive.
 * Without `owner`, the CronJob keeps the owner that it has.
 */
export async function applyCronJob(
  fleet: Fleet,
  namespace: string,
  { manifest, warnings: found }: Admitted<"CronJob">,
  { dryRun, owner }: { readonly dryRun: boolean; readonly owner?: string | undefined },
): Promise<ApplyAnswer> {
  await requireNamespace(fleet, namespace);
  const { name } = manifest;
  const isAdopted = owner !== undefined && (await checkOwner(fleet, { namespace, name, owner }));
  const options = { mustBeNew: false, dryRun, owner };
  const edited = (await apply(fleet, namespace, manifest, options)) as Edited;
  const { before: known, after, passedOver } = edited;
  const before = known && manifestOf(known);
  // A `startAt` that moves with the clock is not applied, and a person's suspension stays.
  const { startAt, suspended } = after;
  const applied = { ...manifest, ...(startAt && { startAt }), ...(suspended && { suspended }) };
  const changes = before && compareManifests(before, applied).changes;
  // Another spelling is stored as well, but it changes nothing.
  const outcome = changes === undefined ? "created" : changes.length > 0 ? "updated" : "unchanged";
  if (!dryRun && outcome !== "unchanged") emit(fleet, namespace, name, outcome);
  const { secrets } = manifest.jobTemplate;
  const missing = await missingSecrets(fleet, namespace, secrets, "/jobTemplate");
  // The manifest's own warnings are in `found`; these need the stored schedule or the date.
  const ofEdit = edited.warnings.filter(({ code }) => EDIT_WARNING.test(code));
  const warnings = [...found, ...ofEdit, ...missing, ...zoneWarnings(fleet, after)];
  const newOwner = isAdopted ? owner : undefined;
  const effects = await effectsOf(fleet, { manifest, edited, changes, newOwner });
  const common = { warnings, ...(passedOver && { passedOver }), ...(effects && { effects }) };
  if (outcome === "unchanged") return { outcome, ...common };
  const now = fleet.scheduler.now();
  const { zones } = fleet.scheduler;
  const next = { after: nextOf(after, now, zones) };
  if (known === undefined || before === undefined) return { outcome, ...common, next };
  const wasNext = nextOf(known.spec, now, zones);
  const isSame = wasNext.join() === next.after.join();
  return { outcome, ...common, before, ...(isSame ? {} : { next: { before: wasNext, ...next } }) };
}

function zoneWarnings(
  { scheduler }: Fleet,
  { timezone = "UTC" }: ScheduleSpec,
): ApplyAnswer["warnings"] {
  const stale = scheduler.zones && staleZonesWarning(scheduler.zones, scheduler.now());
  if (stale === undefined || timezone === "UTC") return [];
  return [{ code: "timezone.stale-data", severity: "warning", pointer: "/timezone", ...stale }];
}

function manifestOf({ spec, template }: NonNullable<Edited["before"]>): CronJobManifest {
  const jobTemplate = templateOf(spec.name, readStored<JobTemplate>(template, { work: "" }));
  return { kind: "CronJob", ...spec, jobTemplate };
}

const SHOWN = 3;
/** Later than any year that an expression can name. */
const FAR = Date.UTC(2500, 0);

/** The next occurrences; none while nothing comes due. */
function nextOf(spec: ScheduleSpec, now: number, zones: ZoneSource | undefined): readonly number[] {
  return spec.suspended ? [] : timetable(spec, { zones }).between(now, FAR, SHOWN);
}

async function apply(
  { scheduler }: Fleet,
  namespace: string,
  manifest: CronJobManifest,
  {
    owner,
    ...options
  }: { readonly mustBeNew: boolean; readonly dryRun: boolean; readonly owner?: string | undefined },
): Promise<Edited | undefined> {
  const { schedule, jobTemplate } = scheduleFromManifest(manifest);
  try {
    const cronJob: CronJob = { ...schedule, jobTemplate: workOf(namespace, jobTemplate) };
    return await (owner === undefined
      ? scheduler.schedules.apply(cronJob, namespace, options)
      : scheduler.schedules.applyOwned(cronJob, namespace, { owner, dryRun: options.dryRun }));
  } catch (error) {
    throw refusedBy(error);
  }
}

function emit({ feed }: Fleet, namespace: string, name: string, outcome: string): void {
  feed.emit(cronJobEvent({ namespace, name }, `cronjob.${outcome}`, `is ${outcome}`));
}

/** Maps a validation error to an API error. The cause is the request, or a newer release's row. */
function refusedBy(error: unknown): unknown {
  if (isScheduleSpecError(error)) return invalid(error.diagnostics);
  const isOfRow = isScheduleStateError(error) || error instanceof SyntaxError;
  if (isOfRow || isCronSyntaxError(error) || isTimeZoneError(error)) {
    const help = "delete it and create it again";
    return refusal(409, "cronjob.unreadable", (error as Error).message, help);
  }
  if (error instanceof TypeError || error instanceof RangeError) {
    return refusal(400, "cronjob.invalid", error.message);
  }
  return error;
}

/** Throws if the CronJob has another owner. Returns whether this one takes it over. */
async function checkOwner(
  { scheduler }: Fleet,
  { namespace, name, owner }: Record<"namespace" | "name" | "owner", string>,
): Promise<boolean> {
  const [known] = await scheduler.schedules.list({ namespace, name, limit: 1 });
  if (known === undefined || known.owner === owner) return false;
  if (known.owner === undefined) return true;
  const text = `CronJob ${name} belongs to the owner ${quote(known.owner)}`;
  const help = "rename it, or first remove it from that owner's files and apply them with --prune";
  throw refusal(409, "cronjob.other-owner", text, help);
}
