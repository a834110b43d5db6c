import type { CronExpression } from "@mesh/cron";
import { admitCron, describeCron, localTime, occurrences } from "@mesh/cron";
import { formatDiagnostic } from "@mesh/input";
import type { Command } from "commander";
import { Option } from "commander";
import { badText } from "../errors/command-error.ts";
import { parseCount, parseInstant, parseZone } from "../input/instants.ts";
import { examples } from "../output/help.ts";
import type { Column } from "../output/table.ts";
import { fieldLines, tableLines } from "../output/table.ts";
import type { Clockface } from "../output/times.ts";
import { occurrenceText, utcText } from "../output/times.ts";
import { outputOf, show } from "../runtime/command-context.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

interface NextOptions {
  readonly tz: string;
  readonly count: string;
  readonly after: string;
  readonly dst: "Literal" | "Once";
}

/** `mesh cron …`: inspects an expression, without a server. */
export function addCronCommand(program: Command, s: Surroundings): void {
  const cron = program.command("cron").description("Inspect a cron expression (offline)");
  cron
    .command("next")
    .description("Print the next occurrences in UTC and local time")
    .argument("<expression...>", 'five fields, in quotes: "0 9 * * 1-5"')
    .option("--tz <zone>", "IANA time zone of the expression", "UTC")
    .option("--count <n>", "how many occurrences, 1 to 1000", "5")
    .option(
      "--after <instant>",
      "where to start: now, a date or a time (in --tz if given, else local)",
      "now",
    )
    .addOption(
      new Option("--dst <rule>", "policy for times that daylight saving skips or repeats")
        .choices(["Literal", "Once"])
        .default("Literal"),
    )
    .addHelpText("after", nextExamples)
    .action((words: string[], options: NextOptions, command: Command) => {
      cronNext(words, options, { command, s });
    });
  cron
    .command("describe")
    .description("Describe an expression in English")
    .argument("<expression...>", 'five fields, in quotes: "0 9 * * 1-5"')
    .addHelpText("after", examples('mesh cron describe "0 9 * * 1-5"'))
    .action((words: string[], _: unknown, command: Command) => {
      const context = outputOf(command, s);
      const { cron: expression, warnings } = readExpression(words);
      const fields = { ...expression };
      show(
        context,
        { expression: expression.source, description: describeCron(expression), fields, warnings },
        () => [
          describeCron(expression),
          ...fieldLines(
            [
              ["minute", setText(expression.minute, 60)],
              ["hour", setText(expression.hour, 24)],
              ["day of month", setText(expression.dayOfMonth, 31)],
              ["month", setText(expression.month, 12)],
              ["day of week", setText(expression.dayOfWeek, 7)],
            ],
            context.paint,
          ).map((line) => `  ${line}`),
        ],
      );
      for (const warning of warnings) s.terminal.err(warning);
    });
}

const nextExamples = examples(
  'mesh cron next "0 9 * * 1-5" --tz Europe/Belgrade',
  'mesh cron next "30 2 * * *" --tz Europe/Belgrade --after 2026-10-24T12:00:00Z --count 3',
);

function cronNext(
  words: readonly string[],
  options: NextOptions,
  { command, s }: { command: Command; s: Surroundings },
): void {
  const context = outputOf(command, s);
  const { cron, warnings } = readExpression(words);
  const timeZone = parseZone(options.tz, s);
  const count = parseCount(options.count, { option: "--count", least: 1, most: 1000 });
  const isZoneGiven = command.getOptionValueSource("tz") === "cli";
  const reader = isZoneGiven ? { timeZone, zones: s.zones } : context.reader;
  const after = parseInstant(options.after, { option: "--after", now: s.now(), reader });
  const zoned = { timeZone, dst: options.dst, zones: s.zones };
  const found = take(occurrences(cron, { after }, zoned), count);
  const faces = [...new Set([timeZone, s.localZone])]
    .filter((zone) => zone !== "UTC")
    .map((zone) => ({ timeZone: zone, zones: s.zones }));
  show(
    context,
    found.map((at) => ({ utc: utcText(at), timeZone, ...localTime(at, zoned) })),
    () => tableLines(found, nextColumns(faces), context.paint),
  );
  for (const warning of warnings) s.terminal.err(warning);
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
function readExpression(words: readonly string[]): {
  readonly cron: CronExpression;
  readonly warnings: readonly string[];
} {
  const text = words.join(" ");
  const read = admitCron(text);
  if (read.ok) {
    return { cron: read.value, warnings: read.warnings.map((d) => formatDiagnostic(d, text)) };
  }
  throw badText(
    read.diagnostics,
    read.diagnostics.map((d) => formatDiagnostic(d, text)),
    {
      help:
        words.length > 5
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
function setText(values: readonly number[], size: number): string {
  if (values.length === size) return "every";
  const ranges: { from: number; to: number }[] = [];
  for (const value of values) {
    const last = ranges.at(-1);
    if (last !== undefined && value === last.to + 1) last.to = value;
    else ranges.push({ from: value, to: value });
  }
  return ranges.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`)).join(", ");
}
