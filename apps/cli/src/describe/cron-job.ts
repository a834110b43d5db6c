import { explainDecision } from "@mesh/concurrency";
import { explainHeld } from "@mesh/concurrency/internal";
import { admitSchedule, describeTiming, timetable } from "@mesh/cron";
import type { AboutView, CronJobView, DecisionView, RunView } from "@mesh/protocol";
import { runColumns } from "../output/columns.ts";
import { printable } from "../output/paint.ts";
import { fieldLines, tableLines } from "../output/table.ts";
import { bothTexts, localText, utcText, withLocalBounds } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { containerFields } from "./container.ts";
import { NAMED_RUNS } from "./effects.ts";
import { pauseText } from "./pause.ts";
import { section } from "./section.ts";

/** A CronJob in full: when it fires next, what it last decided and why, what became of its runs. */
export function cronJobLines(
  context: Context,
  view: CronJobView,
  {
    decisions,
    runs,
    pause,
  }: {
    decisions: readonly DecisionView[];
    runs: readonly RunView[];
    pause: AboutView["pause"];
  },
): readonly string[] {
  const { paint, reader } = context;
  const spec = withLocalBounds(view.schedule.spec);
  const cron = admitSchedule(spec.schedule, { dialect: spec.dialect });
  const both = (at: number | undefined) => (at === undefined ? undefined : bothTexts(at, reader));
  return [
    ...fieldLines(
      [
        ["name", spec.name],
        ["namespace", view.namespace],
        ["owner", view.owner],
        ["schedule", spec.schedule || describeTiming(spec, { keepExpression: true })],
        ["dialect", spec.dialect],
        ["meaning", cron.ok ? `${describeTiming(spec)}.` : undefined],
        ["excluded dates", spec.excludedDates?.join(", ")],
        ["zone", spec.timezone ?? "UTC"],
        ["daylight saving", spec.dst],
        ["policy", spec.concurrencyPolicy ?? "Allow"],
        ["missed runs", spec.missed],
        ["missed limit", spec.missedScheduleLimit],
        ["start deadline", spec.startingDeadlineSeconds?.toString().concat(" s")],
        ["suspended", spec.suspended === true ? "yes" : "no"],
        ["all schedules", pause && `paused ${pauseText(context, pause)}`],
        ["problem", view.problem],
        ...containerFields(view.jobTemplate, view.namespace),
        ["created", both(view.schedule.createdAt)],
        ["checkpoint", both(view.schedule.lastScheduleAt)],
        ["active", activeText(view)],
        ["held", heldLines(view)[0]],
      ],
      paint,
    ),
    ...section("Next occurrences", nextLines(context, view), paint),
    ...section("Last decision", decisionLines(context, decisions), paint),
    ...section("Last runs", runs.length === 0 ? [] : tableLines(runs, runColumns, paint), paint),
  ];
}

/** The line about the occurrences that are held now, if there are any. */
export const heldLines = ({ held, schedule }: CronJobView): readonly string[] =>
  held === undefined ? [] : [printable(explainHeld(held, schedule.spec))];

/** The next three occurrences: UTC, the schedule's own zone, the reader's. */
function nextLines(context: Context, view: CronJobView): readonly string[] {
  const { spec } = view.schedule;
  if (view.nextAt === undefined || spec.suspended === true) return [];
  const timeZone = spec.timezone ?? "UTC";
  const { zones } = context.surroundings;
  const next = timetable(spec, { zones }).between(view.nextAt - 1, Date.UTC(2500, 0), 3);
  const faces = [...new Set([timeZone, context.reader.timeZone])].filter((zone) => zone !== "UTC");
  const columns = [
    { title: "UTC", text: (at: number) => utcText(at) },
    ...faces.map((zone) => ({
      title: zone,
      text: (at: number) => localText(at, { timeZone: zone, zones }),
    })),
  ];
  return tableLines(next, columns, context.paint);
}

/**
 * Each decision with its instant, as `explainDecision` words it (D9a). A line of `details` replaces
 * the line that it starts with.
 */
export function decisionLines(
  context: Context,
  decisions: readonly DecisionView[],
  details: readonly string[] = [],
): readonly string[] {
  return decisions.flatMap(({ at, decision }) => [
    `${context.paint(utcText(at), "dim")} (${localText(at, context.reader)})`,
    ...printable(explainDecision(decision, { zones: context.surroundings.zones }))
      .split("\n")
      .map((line) => `  ${details.find((more) => more.startsWith(line)) ?? line}`),
  ]);
}

function activeText({ active }: CronJobView): string {
  const named = active.slice(0, NAMED_RUNS).map(({ id, status }) => `${id} (${status})`);
  return [...named, ...(active.length > NAMED_RUNS ? ["and more"] : [])].join(", ") || "none";
}
