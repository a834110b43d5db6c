import { admitSchedule, describeTiming, localTime, timetable, type ZoneSource } from "@mesh/cron";
import {
  checkInstant,
  checkList,
  checkObject,
  checkString,
  type Instant,
  type When,
} from "@mesh/input";
import type { ActiveRun, Decision, Outcome, OutcomeReason } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import { mayHaveSeconds, type ScheduleSpec } from "../model/spec.ts";
import type { ScheduleState } from "../model/state.ts";
import { MINUTE, timesOf } from "../model/window.ts";
import { checkDecision } from "../parse/arguments.ts";
import { formatDuration, formatInZone, formatUtc, LATE_MS } from "./time.ts";

const explanations: Readonly<Record<OutcomeReason | "excluded", string>> = {
  excluded: "its date is excluded",
  due: "it is due",
  activeRun: "a run of this schedule is active",
  queued: "an older occurrence runs first",
  nameTaken: "another Job has the run's name",
  afterHeld: "an older occurrence is held",
  olderStarted: "an older occurrence starts now",
  newerDue: "a newer occurrence is due",
  missed: "it was missed, and missed occurrences are not started",
  deadline: "it is older than its starting deadline",
  suspended: "it came due while the schedule was suspended",
  edited: "it came due before the schedule was edited",
  removed: "it came due while the schedule was removed",
  restored: "it came due before the schedule was restored from a backup",
};

const verbs: Readonly<Record<Outcome["outcome"], string>> = {
  create: "created",
  hold: "held, still due",
  skip: "skipped",
  supersede: "superseded",
  expire: "expired",
};

const hypotheticalVerbs: typeof verbs = {
  create: "would create",
  hold: "would be held, still due",
  skip: "would be skipped",
  supersede: "would be superseded",
  expire: "would expire",
};

/**
 * The reason of an outcome as readable text, which can follow "because". Pass the schedule's spec
 * to name the setting of `missed` that applied. A number, such as the index that `map` passes, is
 * ignored.
 */
export function explainReason(
  reason: OutcomeReason | "excluded",
  spec?: Pick<ScheduleSpec, "missed"> | number | undefined,
): string {
  checkString(reason, "reason");
  const missed = typeof spec === "number" ? undefined : spec?.missed;
  if (reason !== "missed" || missed === undefined) return explanations[reason];
  return missed === "Latest"
    ? "it was missed, and only the newest missed occurrence is started"
    : "it was missed, and missed occurrences are not started late";
}

/**
 * A decision as readable text, one fact on each line: the facts it was made from, each outcome with
 * its reason, and when to decide again. Instants are in UTC and, if the schedule has another zone,
 * also in local time with its offset. `zones` is used for these local times only; the data of the
 * JavaScript engine if absent. Set `isHypothetical` for a decision that is not carried out: its
 * outcomes then read "would create" instead of "created".
 */
export function explainDecision(
  decision: Decision,
  options: {
    zones?: ZoneSource | null | undefined;
    isHypothetical?: boolean | null | undefined;
  } = {},
): string {
  checkDecision(decision, "decision");
  const { evidence, outcomes, stopRunIds, wake } = decision;
  const { schedule, now, baseAt, active, due, truncated } = evidence;
  const { name, timezone = "UTC", suspended } = schedule.spec;
  const when = (at: Instant): string => formatInZone(at, timezone, options.zones ?? undefined);
  const words = options.isHypothetical ? hypotheticalVerbs : verbs;
  const checkpoint = schedule.lastScheduleAt;
  const lines = [
    `schedule ${name} (${schedule.uid}), generation ${schedule.generation}`,
    `expression: ${describeTiming(schedule.spec, { keepExpression: true })}`,
    `zone: ${timezone} (zone data ${evidence.zoneData})`,
    `policy: ${explainPolicy(decision)}, missed runs: ${schedule.spec.missed ?? "All"}`,
    `now: ${when(now)}`,
    `base: ${when(baseAt)}`,
    `last checkpoint: ${checkpoint === undefined ? "none yet" : when(checkpoint)}`,
    `active runs: ${active.map(({ id, status }) => `${id} (${status})`).join(", ") || "none"}`,
    `due: ${due.map(when).join(", ") || "nothing"}${truncated ? " (cut off by the limit)" : ""}`,
    ...outcomes.map((outcome) => explainOutcome(outcome, decision, when, words)),
  ];
  for (const interval of decision.excluded ?? []) {
    const skipped = `${countOf(interval)} ${words.skip}`;
    lines.push(`${when(interval.firstAt)}: ${skipped}, because ${explanations.excluded}`);
  }
  if (evidence.offsetMs)
    lines.push(`spread: each run is delayed by ${formatDuration(evidence.offsetMs)}`);
  if (decision.clockBehind) lines.push("the clock is behind the checkpoint: nothing is decided");
  if (suspended) lines.push("the schedule is suspended: nothing is due");
  const asked = options.isHypothetical ? "would ask" : "asked";
  if (stopRunIds.length > 0) lines.push(`${asked} to stop: ${stopRunIds.join(", ")}`);
  lines.push(`next decision: ${explainWake(wake, now, when)}`);
  return lines.join("\n");
}

/** The schedule's own policy, and the one of `policyNow` if that was applied. */
function explainPolicy({ schedule, evidence }: Decision): string {
  const { concurrencyPolicy: own = "Allow" } = schedule.spec;
  const { concurrencyPolicy: applied = "Allow" } = evidence.schedule.spec;
  return own === applied ? own : `${own} (as ${applied} because of a backfill, rerun or retry)`;
}

/**
 * What happened to the occurrence at `at`, and why, in one sentence. `decisions` are decisions
 * about its schedule, in any order. The sentence also says if the schedule has no occurrence in
 * that minute, or if it is not due yet. `undefined` if none of the decisions is about it.
 *
 * @example
 * explainOccurrence(decisions, Date.parse("2026-10-13T09:00Z"));
 */
export function explainOccurrence(
  decisions: readonly Decision[],
  at: When,
  options: { zones?: ZoneSource | null | undefined } = {},
): string | undefined {
  for (const [i, decision] of checkList(decisions, "decisions").entries()) {
    checkDecision(decision, `decisions[${i}]`);
  }
  const askedAt = checkInstant(at, "at");
  const zones = options.zones ?? undefined;
  const newest = decisions.reduce<Decision | undefined>(
    (last, next) => (last !== undefined && last.evidence.now > next.evidence.now ? last : next),
    undefined,
  );
  if (newest === undefined) return undefined;
  // The spec may have been edited since: the first decision after `at` has the one that applied.
  const { evidence: then } = decisions.reduce(
    (best, next) =>
      next.evidence.now >= askedAt && next.evidence.now < best.evidence.now ? next : best,
    newest,
  );
  const minute = resolveOccurrence(specAt(then.schedule, askedAt), askedAt, { zones });
  const found = decisions
    // The range of an outcome can span a suspension, whose occurrences are not part of it.
    .filter(
      ({ evidence }) => timesOf(evidence.schedule, zones).first(minute - 1, minute) !== undefined,
    )
    .flatMap((decision) => {
      const outcome = decision.outcomes.find((one) => isAbout(one, minute));
      return outcome === undefined ? [] : [{ decision, outcome }];
    })
    .sort((a, b) => a.decision.evidence.now - b.decision.evidence.now);
  const last = found.find(({ outcome }) => outcome.outcome !== "hold") ?? found.at(-1);
  if (last === undefined) {
    const excluding = decisions.find(({ excluded }) =>
      excluded?.some(({ firstAt, lastAt }) => firstAt <= minute && minute <= lastAt),
    );
    return explainAbsence(excluding ?? newest, minute, zones);
  }
  const { decision, outcome } = last;
  const { active, schedule } = decision.evidence;
  const when = (instant: Instant) => formatInZone(instant, schedule.spec.timezone, zones);
  const single =
    outcome.outcome === "create"
      ? outcome
      : { ...outcome, firstAt: minute, lastAt: minute, count: 1, countIsExact: true };
  const isBehindRun = outcome.reason === "activeRun" || outcome.reason === "queued";
  return `${explainOutcome(single, decision, when, verbs)}${isBehindRun ? listRuns(active) : ""}`;
}

const listRuns = (active: readonly ActiveRun[]): string =>
  active.length === 0 ? "" : ` (${active.map(({ id }) => id).join(", ")})`;

/**
 * The instant that a question about `at` refers to: the start of its minute, or with `everySeconds`
 * or a dialect the latest occurrence of that minute up to `at`, else the first one.
 */
export function resolveOccurrence(
  spec: ScheduleSpec,
  at: Instant,
  options: { zones?: ZoneSource | undefined } = {},
): Instant {
  checkObject(spec, "spec");
  const minute = Math.floor(checkInstant(at, "at") / MINUTE) * MINUTE;
  if (!mayHaveSeconds(spec)) return minute;
  const times = timetable({ ...spec, excludedDates: undefined, endAt: undefined }, options);
  return times.last(minute - 1, at) ?? times.first(at, minute + MINUTE - 1) ?? minute;
}

function explainOutcome(
  outcome: Outcome,
  { evidence }: Decision,
  when: (at: Instant) => string,
  words: typeof verbs,
): string {
  if (outcome.outcome === "create") {
    const { at, runName, standsFor } = outcome;
    const { now, offsetMs = 0 } = evidence;
    const age = explainAge(now - offsetMs - at);
    const text = `${when(at)}: ${words.create} ${runName}, ${age}${explainSpread(offsetMs)}`;
    if (standsFor === undefined) return text;
    const since = when(standsFor.firstAt);
    return `${text}; it replaces the missed occurrences since ${since} (${countOf(standsFor)})`;
  }
  const { firstAt, lastAt, count, countIsExact, reason } = outcome;
  const isOne = count === 1 && countIsExact;
  const span = isOne ? when(firstAt) : `${when(firstAt)} to ${when(lastAt)}`;
  const many = isOne ? "" : `${countOf(outcome)} `;
  const why = explainReason(reason, evidence.schedule.spec);
  return `${span}: ${many}${words[outcome.outcome]}, because ${why}`;
}

function explainSpread(offsetMs: number): string {
  return offsetMs === 0 ? "" : ` (spreadSeconds delays it by ${formatDuration(offsetMs)})`;
}

function countOf({ count, countIsExact }: Interval): string {
  return countIsExact ? `${count}` : `more than ${count}`;
}

function isAbout(outcome: Outcome, minute: Instant): boolean {
  if (outcome.outcome === "create") return outcome.at === minute;
  return outcome.firstAt <= minute && minute <= outcome.lastAt;
}

/** The spec that applies at an instant: an earlier one, if the backlog has that instant. */
const specAt = ({ backlog, spec }: ScheduleState, at: Instant): ScheduleSpec =>
  backlog?.find(({ after, through }) => after < at && at <= through)?.spec ?? spec;

function isOccurrence(spec: ScheduleSpec, at: Instant, zones: ZoneSource | undefined): boolean {
  return timetable(spec, { zones }).first(at - 1, at) !== undefined;
}

/** Which field of the spec keeps an instant from being an occurrence. */
function explainMismatch(spec: ScheduleSpec, at: Instant, zones: ZoneSource | undefined): string {
  const { startAt, endAt, everySeconds, everyWeeks, everyDays, monthlyPosition } = spec;
  const occursWith = (fields: Partial<ScheduleSpec>) =>
    isOccurrence({ ...spec, ...fields }, at, zones);
  if (startAt && at < Date.parse(startAt))
    return `the schedule starts at ${formatUtc(Date.parse(startAt))}`;
  if (endAt && at > Date.parse(endAt))
    return `the schedule ends at ${formatUtc(Date.parse(endAt))}`;
  const admitted = spec.dialect && admitSchedule(spec.schedule, { dialect: spec.dialect });
  const lastYear = admitted?.ok ? admitted.value.years?.at(-1) : undefined;
  const { local } = localTime(at, { timeZone: spec.timezone ?? "UTC", zones });
  if (lastYear !== undefined && Number.parseInt(local, 10) > lastYear)
    return `the schedule ends with the year ${lastYear}`;
  if (timetable(spec, { zones }).excluded(at - 1, at).length > 0) return explanations.excluded;
  if (occursWith({ dst: "Literal" })) return "dst Once starts a local time only once";
  const anyDay = { monthlyPosition: undefined, excludedDates: undefined };
  if (occursWith(anyDay)) {
    return `monthlyPosition ${monthlyPosition} does not select this day`;
  }
  if (occursWith({ ...anyDay, everyWeeks: undefined, everyDays: undefined })) {
    return everyWeeks === undefined
      ? `everyDays ${everyDays} does not select this day`
      : `everyWeeks ${everyWeeks} does not select this week`;
  }
  return `${spec.schedule || describeTiming({ everySeconds })} does not match this minute`;
}

/** Why there is no decision about a minute, as far as the newest decision shows it. */
function explainAbsence(
  { evidence }: Decision,
  minute: Instant,
  zones: ZoneSource | undefined,
): string | undefined {
  const { createdAt, effectiveFrom, suspendedAt } = evidence.schedule;
  const spec = {
    ...specAt(evidence.schedule, minute),
    suspended: evidence.schedule.spec.suspended,
  };
  const when = (instant: Instant) => formatInZone(instant, spec.timezone, zones);
  const begin = `${when(minute)}: `;
  if (!isOccurrence(spec, minute, zones)) {
    return `${begin}nothing, because ${explainMismatch(spec, minute, zones)}`;
  }
  const { now, baseAt, offsetMs = 0 } = evidence;
  if (minute > now || (minute > baseAt && minute + offsetMs > now)) {
    const suspended = "nothing, because the schedule is suspended";
    return `${begin}${spec.suspended ? suspended : `not due yet${explainSpread(offsetMs)}`}`;
  }
  if (minute <= createdAt) {
    return `${begin}nothing, because the schedule was created at ${when(createdAt)}`;
  }
  const isInBacklog = specAt(evidence.schedule, minute) !== evidence.schedule.spec;
  if (effectiveFrom !== undefined && minute <= effectiveFrom && !isInBacklog) {
    return `${begin}nothing, because its times apply since an edit at ${when(effectiveFrom)}`;
  }
  const { active, due, truncated } = evidence;
  if (spec.suspended) {
    const wasDue = minute > baseAt && minute + offsetMs <= (suspendedAt ?? -Infinity);
    const cause = "because the schedule is suspended";
    if (!wasDue) return `${begin}nothing yet, ${cause}`;
    const runs = active.length === 0 ? "" : `, and ${explanations.activeRun}${listRuns(active)}`;
    return `${begin}${verbs.hold}, ${cause}${runs}`;
  }
  // `missedScheduleLimit` has left it for a later decision.
  if (!truncated || minute <= (due.at(-1) ?? Infinity)) return undefined;
  return `${begin}${verbs.hold}, because ${explanations.queued}${listRuns(active)}`;
}

function explainAge(ageMs: number): string {
  if (ageMs < LATE_MS) return "on time";
  const backlog = ageMs < MINUTE ? "" : ": a backlog, not a new occurrence";
  return `late by ${formatDuration(ageMs)}${backlog}`;
}

function explainWake(wake: Decision["wake"], now: Instant, when: (at: Instant) => string): string {
  if (wake.kind === "runEnd") return "when a run ends";
  if (wake.kind === "edit") return "only after an edit";
  return wake.at <= now ? "at once" : `at ${when(wake.at)}`;
}
