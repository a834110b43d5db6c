import type { CronDialect, CronField, CronSchedule, DayRule } from "@mesh/cron";
import { admitSchedule, CRON_DIALECTS, describeCron, localTime, occurrences } from "@mesh/cron";
import { formatDiagnostic } from "@mesh/input";
import type { Command } from "commander";
import { Option } from "commander";
import { badText } from "../../errors/command-error.ts";
import { parseCount, parseInstant, parseZone } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import type { Column } from "../../output/table.ts";
import { fieldLines, tableLines } from "../../output/table.ts";
import type { Clockface } from "../../output/times.ts";
import { occurrenceText, utcText } from "../../output/times.ts";
import { outputOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface ExpressionOptions {
  readonly dialect?: CronDialect;
  readonly seed?: string;
}

interface NextOptions extends ExpressionOptions {
  readonly tz: string;
  readonly count: string;
  readonly after: string;
  readonly dst?: "Literal" | "Once";
}

/** `mesh cron …`: inspects an expression, without a server. */
export function addCronCommand(program: Command, surroundings: Surroundings): void {
  const cron = program.command("cron").description("Inspect a cron expression (offline)");
  withExpression(cron.command("next"))
    .description("Print the next occurrences in UTC and local time")
    .option("--tz <zone>", "IANA time zone of the expression", "UTC")
    .option("--count <n>", "how many occurrences, 1 to 1000", "5")
    .option(
      "--after <instant>",
      "where to start: now, a date or a time (in --tz if given, else local)",
      "now",
    )
    .addOption(
      new Option(
        "--dst <rule>",
        "policy for times that daylight saving skips or repeats; by default Once",
      ).choices(["Literal", "Once"]),
    )
    .addHelpText("after", nextExamples)
    .action((words: string[], options: NextOptions, command: Command) => {
      cronNext(words, options, { command, surroundings });
    });
  withExpression(cron.command("describe"))
    .description("Describe an expression in English")
    .addHelpText("after", examples('mesh cron describe "0 9 * * 1-5"'))
    .action((words: string[], options: ExpressionOptions, command: Command) => {
      cronDescribe(words, options, { command, surroundings });
    });
}

function withExpression(command: Command): Command {
  const dialect = new Option("--dialect <name>", "read the expression as this program does");
  return command
    .argument("<expression...>", `five fields or the dialect's syntax, in quotes: "0 9 * * 1-5"`)
    .addOption(dialect.choices(CRON_DIALECTS))
    .option("--seed <text>", "determines the values of H in the cron-parser dialect");
}

const nextExamples = examples(
  'mesh cron next "0 9 * * 1-5" --tz Europe/Belgrade',
  'mesh cron next "30 2 * * *" --tz Europe/Belgrade --after 2026-10-24T12:00:00Z --count 3',
  'mesh cron next "0 0 9 ? * 2" --dialect quartz',
);

function cronNext(
  words: readonly string[],
  options: NextOptions,
  { command, surroundings }: { command: Command; surroundings: Surroundings },
): void {
  const context = outputOf(command, surroundings);
  const { cron, warnings } = readExpression(words, options);
  const timeZone = parseZone(options.tz, surroundings);
  const count = parseCount(options.count, { option: "--count", least: 1, most: 1000 });
  const isZoneGiven = command.getOptionValueSource("tz") === "cli";
  const reader = isZoneGiven ? { timeZone, zones: surroundings.zones } : context.reader;
  const after = parseInstant(options.after, { option: "--after", now: surroundings.now(), reader });
  const zoned = { timeZone, dst: options.dst, zones: surroundings.zones };
  const found = take(occurrences(cron, { after }, zoned), count);
  const faces = [...new Set([timeZone, surroundings.localZone])]
    .filter((zone) => zone !== "UTC")
    .map((zone) => ({ timeZone: zone, zones: surroundings.zones }));
  const rows = found.map((at) => {
    const [utc, time] = [utcText(at), localTime(at, zoned)];
    const seconds = cron.hasSeconds ? utc.slice(-4, -1) : "";
    return { utc, timeZone, ...time, local: time.local + seconds };
  });
  show(context, rows, () =>
    found.length === 0
      ? [`no occurrence after ${utcText(after)}`]
      : tableLines(found, nextColumns(faces), context.paint),
  );
  for (const warning of warnings) surroundings.terminal.err(warning);
}

function cronDescribe(
  words: readonly string[],
  options: ExpressionOptions,
  { command, surroundings }: { command: Command; surroundings: Surroundings },
): void {
  const context = outputOf(command, surroundings);
  const { cron, warnings } = readExpression(words, options);
  const { source: expression, dialect } = cron;
  const description = describeCron(cron);
  const canonical = dialect && cron.canonical;
  const fields = fieldsOf(cron);
  const weekdays = setText(fields.dayOfWeek, 7);
  show(context, { expression, dialect, canonical, description, fields, warnings }, () => [
    description,
    ...fieldLines(
      [
        ["canonical", canonical],
        ["second", setText(fields.second, 60)],
        ["minute", setText(fields.minute, 60)],
        ["hour", setText(fields.hour, 24)],
        ["day of month", setText(fields.dayOfMonth, 31)],
        ["month", setText(fields.month, 12)],
        // Dialects disagree about the numbers of weekdays.
        ["day of week", dialect ? weekdays?.replace(/\d/g, weekdayName) : weekdays],
        ["year", setText(fields.year)],
      ],
      context.paint,
    ).map((line) => `  ${line}`),
  ]);
  for (const warning of warnings) surroundings.terminal.err(warning);
}

const WEEKDAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const weekdayName = (digit: string): string => WEEKDAYS[Number(digit)] as string;

type Fields = { readonly source: string } & {
  readonly [Field in CronField | "second" | "year"]?: readonly number[];
};

/** The values of each field. The day fields are absent if two lists cannot express the days. */
function fieldsOf({ source, expressions, hasSeconds, seconds, years }: CronSchedule): Fields {
  const { cron, monthlyPosition, monthDay } = expressions[0] as DayRule;
  const { minute, hour, month } = cron;
  const hasPlainDays = expressions.length === 1 && !monthlyPosition && !monthDay;
  return {
    ...(hasPlainDays ? cron : { minute, hour, month }),
    source,
    ...(hasSeconds && { second: seconds }),
    ...(years && { year: years }),
  };
}

function nextColumns(faces: readonly Clockface[]): readonly Column<number>[] {
  return [
    { title: "UTC", text: (at) => utcText(at) },
    ...faces.map((face) => ({
      title: face.timeZone,
      text: (at: number) => occurrenceText(at, face),
    })),
  ];
}

/** The expression of all words together; more words than fields mean the shell expanded a `*`. */
function readExpression(
  words: readonly string[],
  { dialect, seed }: ExpressionOptions,
): {
  readonly cron: CronSchedule;
  readonly warnings: readonly string[];
} {
  const text = words.join(" ");
  const read = admitSchedule(text, { dialect, seed: seed || undefined });
  if (read.ok) {
    return { cron: read.value, warnings: read.warnings.map((d) => formatDiagnostic(d, text)) };
  }
  throw badText(
    read.diagnostics,
    read.diagnostics.map((d) => formatDiagnostic(d, text)),
    {
      help:
        words.length > (dialect === undefined ? 5 : 7)
          ? "quote the expression, or the shell expands each * to file names"
          : undefined,
    },
  );
}

function take(from: Iterable<number>, count: number): readonly number[] {
  const found: number[] = [];
  for (const at of from) {
    found.push(at);
    if (found.length >= count) break;
  }
  return found;
}

/** `0, 15, 30-45`, or `every` for a set that holds its whole range. */
function setText(values: readonly number[] | undefined, size?: number): string | undefined {
  if (values === undefined) return undefined;
  if (values.length === size) return "every";
  const ranges: { from: number; to: number }[] = [];
  for (const value of values) {
    const last = ranges.at(-1);
    if (last !== undefined && value === last.to + 1) last.to = value;
    else ranges.push({ from: value, to: value });
  }
  return ranges.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`)).join(", ");
}
