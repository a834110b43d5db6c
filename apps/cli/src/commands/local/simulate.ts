import type { ScheduleSpec, ScheduleState, SimulatedStep } from "@mesh/concurrency";
import { createSchedule, explainReason, isScheduleSpecError, simulate } from "@mesh/concurrency";
import { describeTiming, timetable, type ZoneSource } from "@mesh/cron";
import { type Manifest, scheduleFromContainer, scheduleFromManifest } from "@mesh/declaration";
import { parseInstant as parseBound } from "@mesh/input";
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import { parseCount, parseInstant, parseSeconds } from "../../input/instants.ts";
import {
  fileOption,
  filesOrArguments,
  type GivenFiles,
  readGoodManifests,
  recursiveOption,
} from "../../input/manifest-files.ts";
import { statusColour } from "../../output/columns.ts";
import { examples } from "../../output/help.ts";
import type { Column } from "../../output/table.ts";
import { tableLines } from "../../output/table.ts";
import { localText, utcText } from "../../output/times.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface SimulateOptions extends GivenFiles {
  readonly from: string;
  readonly through: string;
  readonly runTime: string;
  readonly limit: string;
}

/** A step of the simulation, or the occurrences from `at` to `lastAt` on one excluded date. */
type Step =
  SimulatedStep | { readonly at: number; readonly step: "excluded"; readonly lastAt: number };

/** `mesh simulate FILE`: what a schedule would do, decision by decision, without running it. */
export function addSimulateCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("simulate")
    .description("Simulate schedules with a given run duration (offline)")
    .argument("[file...]", "files or folders with CronJobs or modules; - reads standard input")
    .option(...fileOption)
    .addOption(recursiveOption())
    .option("--from <instant>", "start of the simulation: now, a date or a time", "now")
    .option("--through <length>", "period to simulate: 90s, 5m, 12h, 30d", "1h")
    .option("--run-time <length>", "how long each run takes: 90s, 5m, 12h, 30d", "60s")
    .option("--limit <n>", "at most this many steps of each schedule, 1 to 1000", "50")
    .addHelpText("after", examples("mesh simulate nightly.yaml --through 7d --run-time 20m"))
    .action(async (more: string[], options: SimulateOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOrArguments("simulate", options, more);
      const from = parseInstant(options.from, {
        option: "--from",
        now: surroundings.now(),
        reader: context.reader,
      });
      const through = from + parseSeconds(options.through, { option: "--through" }) * 1000;
      const runSeconds = parseSeconds(options.runTime, { option: "--run-time" });
      const limit = parseCount(options.limit, { option: "--limit", least: 1, most: 1000 });
      const given = await readGoodManifests(files, surroundings);
      const specs = given.flatMap(({ manifest }) => schedulesOf(manifest));
      if (specs.length === 0) {
        throw badInput(
          "usage.simulate",
          `${files.join(", ")} contains no schedule`,
          "name a file with a CronJob",
        );
      }
      const simulated = specs.map((spec) => {
        const schedule = scheduleFrom(spec, from, surroundings.zones);
        const hasEnded =
          timetable(schedule.spec, { zones: surroundings.zones }).first(from) === undefined;
        if (hasEnded) return { spec, steps: [], hasEnded };
        const steps = [
          ...simulate(schedule, { through, runSeconds, limit, zones: surroundings.zones }),
          ...excludedSteps(schedule.spec, { from, through }, surroundings.zones),
        ];
        return { spec, steps: steps.sort((a, b) => a.at - b.at).slice(0, limit) };
      });
      show(
        context,
        simulated.map(({ spec, steps }) => ({ spec, steps })),
        () =>
          simulated.flatMap(({ spec, steps, hasEnded = false }, at) => [
            ...(at === 0 ? [] : [""]),
            context.paint(titleOf(spec), "bold"),
            ...(steps.length === 0
              ? [nothingDue(spec, through, hasEnded)]
              : tableLines(steps, columnsFor(spec, steps, surroundings), context.paint).map(
                  (line) => `  ${line}`,
                )),
          ]),
      );
    });
}

/** A valid manifest can still have a timing that only an existing schedule may keep. */
function scheduleFrom(spec: ScheduleSpec, now: number, zones: ZoneSource): ScheduleState {
  try {
    return createSchedule(spec, { uid: "simulated", now, zones, allowEnded: true });
  } catch (error) {
    const [problem] = isScheduleSpecError(error) ? error.diagnostics : [];
    if (problem === undefined) throw error;
    throw badInput(problem.code, `${spec.name}: ${problem.message}`, problem.help);
  }
}

function excludedSteps(
  spec: ScheduleSpec,
  { from, through }: { readonly from: number; readonly through: number },
  zones: ZoneSource,
): readonly Step[] {
  if (spec.suspended) return [];
  return timetable(spec, { zones })
    .excluded(from, through)
    .map((date) => ({
      at: date.first(from) as number,
      step: "excluded",
      lastAt: date.last(from, through) as number,
    }));
}

/** Why the table is empty: no occurrence is left, or the next is beyond the simulated span. */
function nothingDue(
  { suspended, endAt }: ScheduleSpec,
  through: number,
  hasEnded: boolean,
): string {
  if (suspended === true) return "  no occurrences: the schedule is suspended";
  const end = parseBound(endAt ?? "");
  if (end.ok && end.value <= through) return `  no occurrences: the schedule ends at ${endAt}`;
  if (hasEnded) return "  no occurrences: the schedule has ended";
  return `  no occurrences through ${utcText(through)}; extend --through, up to 366d`;
}

/** The schedules of a manifest: a CronJob's own, or a module's scheduled containers' (A4). */
function schedulesOf(manifest: Manifest): readonly ScheduleSpec[] {
  if (manifest.kind === "CronJob") return [scheduleFromManifest(manifest).schedule];
  if (manifest.kind === "Job") return [];
  return manifest.resources.flatMap((resource) =>
    resource.type === "container" ? (scheduleFromContainer(resource) ?? []) : [],
  );
}

function titleOf(spec: ScheduleSpec): string {
  const { name, timezone, concurrencyPolicy } = spec;
  const schedule = describeTiming(spec, { keepExpression: true });
  return `${name}  ${schedule}  ${timezone ?? "UTC"}  ${concurrencyPolicy ?? "Allow"}`;
}

function columnsFor(
  spec: ScheduleSpec,
  steps: readonly Step[],
  surroundings: Surroundings,
): readonly Column<Step>[] {
  const waiting = new Set(steps.flatMap((step) => (step.step === "waits" ? step.runName : [])));
  const timeZone = spec.timezone ?? "UTC";
  const local: Column<Step> = {
    title: timeZone,
    text: ({ at }) => localText(at, { timeZone, zones: surroundings.zones }),
  };
  return [
    { title: "UTC", text: ({ at }) => utcText(at) },
    ...(timeZone === "UTC" ? [] : [local]),
    {
      title: "EVENT",
      text: (step) => whatText(step, waiting),
      colour: (step) => (step.step === "decided" ? statusColour(step.outcome.outcome) : undefined),
    },
    { title: "REASON", text: reasonText },
  ];
}

function reasonText(step: Step): string | undefined {
  if (step.step === "excluded") return explainReason("excluded");
  return step.step === "decided" ? explainReason(step.outcome.reason) : undefined;
}

const VERBS = { started: "starts", stopRequested: "is asked to stop", ended: "ends" } as const;

/** `waiting` has the runs that do not start when they are created. */
function whatText(step: Step, waiting: ReadonlySet<string>): string {
  if (step.step === "excluded") {
    return `skip ${step.lastAt === step.at ? "" : "through "}${utcText(step.lastAt)}`;
  }
  if (step.step === "waits") return `${step.runName} waits for ${step.waitsFor}`;
  if (step.step !== "decided") return `${step.runName} ${VERBS[step.step]}`;
  const { outcome } = step;
  if (outcome.outcome === "create") {
    return `${outcome.runName} ${waiting.has(outcome.runName) ? "is created" : "starts"}`;
  }
  const many = outcome.count === 1 ? "" : ` and ${outcome.count - 1} more`;
  return `${outcome.outcome} ${utcText(outcome.firstAt)}${many}`;
}
