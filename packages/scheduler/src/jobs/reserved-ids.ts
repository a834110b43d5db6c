import { scheduleOfRun } from "@mesh/concurrency";
import { isLabel, parseInstant } from "@mesh/input";
import { typeError } from "../model/errors.ts";
import type { JobKey, ScheduleRecord } from "../model/records.ts";
import type { Store } from "../stores/store.ts";

// Runs and enqueued Jobs share one id space, so a Job with the id of a run would displace that run.

const ENDS_IN_UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const SECONDS = /s(0[1-9]|[1-5]\d)$/;
const STAMP = /(19[7-9]\d|2[01]\d\d)(\d\d)(\d\d)([01]\d|2[0-3])(\d\d)$/;

/** Throws for an id that a schedule could give to a run, unless it ends in a UUID or seconds. */
export function checkIdIsFree(id: string): void {
  if (possibleOwner(id) !== undefined && !ENDS_IN_UUID.test(id) && !SECONDS.test(id))
    throw reserved(id);
}

/** Throws if a schedule exists whose runs have such ids. Only intervals have ids with seconds. */
export async function checkNoOwner(
  store: Store,
  { namespace, id }: JobKey,
  transaction: unknown,
): Promise<void> {
  const name = possibleOwner(id);
  if (name === undefined) return;
  // Unlike a list, an edit can read on the caller's connection, which may be the pool's last.
  const exists = await store.editSchedule(
    { namespace, name },
    (facts) => ({ answer: facts !== undefined && (!SECONDS.test(id) || isInterval(facts.record)) }),
    transaction,
  );
  if (exists) throw reserved(id);
}

/** The label before a hyphen and a real minute of the years 1970 to 2199, with optional seconds. */
export function possibleOwner(runId: string): string | undefined {
  const id = runId.at(-3) === "s" ? runId.replace(SECONDS, "") : runId;
  if (id.at(-13) !== "-") return undefined;
  const name = scheduleOfRun(id);
  if (name === undefined || !isLabel(id) || !isLabel(name) || !STAMP.test(id)) return undefined;
  return parseInstant(id.slice(-12).replace(STAMP, "$1-$2-$3T$4:$5Z")).ok ? name : undefined;
}

const isInterval = ({ state }: ScheduleRecord): boolean =>
  JSON.parse(state).spec.everySeconds !== undefined;

function reserved(id: string): Error {
  const rule = "which is named <schedule>-<YYYYMMDDhhmm>";
  const free = id.replace(/-(?=[^-]*$)/, ":");
  return typeError(
    "invalidArgument",
    `id ${id} could belong to a schedule's run, ${rule}: use ${free}`,
  );
}
