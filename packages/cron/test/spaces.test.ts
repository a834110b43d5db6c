import { describe, expect, it } from "vitest";
import { convertCrontab, convertTimings } from "../src/crontab.ts";
import {
  admitCron,
  admitSchedule,
  CRON_DIALECTS,
  type CronDialect,
  parseCron,
  parseSchedule,
  safeParseCron,
  safeParseSchedule,
  timetable,
} from "../src/index.ts";

const helpFor = (field: string) => `a space separates fields: write ${field} without a space`;

function errorOf(text: string, dialect?: CronDialect) {
  const result = safeParseSchedule(text, { dialect });
  return result.ok ? undefined : result.diagnostics[0];
}

/** A daily schedule in the dialect, with this hour field. */
function withHour(hour: string, dialect: CronDialect): string {
  if (dialect === "eventbridge") return `cron(0 ${hour} * * ? *)`;
  return dialect === "quartz" || dialect === "spring" ? `0 0 ${hour} * * ?` : `0 ${hour} * * *`;
}

describe.each([
  ["9, 17", "9,17"],
  ["9 ,17", "9,17"],
  ["9 ,\t17", "9,17"],
  ["9, 12, 17", "9,12,17"],
  ["9, */2", "9,*/2"],
  ["9 - 17", "9-17"],
  ["9- 17", "9-17"],
  ["9 -17", "9-17"],
  ["* / 2", "*/2"],
  ["*/ 2", "*/2"],
  ["* /2", "*/2"],
  ["1, 9 -17 /2", "1,9-17/2"],
])("the space in the hour %j is explained", (hour, joined) => {
  const help = helpFor(joined);

  it("by every strict parser, as an error in the number of fields", () => {
    const text = `0 ${hour} * * *`;
    for (const parse of [safeParseCron, admitCron, safeParseSchedule, admitSchedule]) {
      expect(parse(text)).toMatchObject({ diagnostics: [{ code: "cron.fields", help }] });
    }
    expect(() => parseCron(text)).toThrow(help);
    expect(() => parseSchedule(text)).toThrow(help);
    expect(() => timetable({ schedule: text })).toThrow(help);
  });

  it.each(CRON_DIALECTS)("in the dialect %s", (dialect) => {
    expect(errorOf(withHour(hour, dialect), dialect)?.help).toContain(help);
    expect(errorOf(withHour(joined, dialect), dialect)).toBeUndefined();
  });

  it.each([
    ["vixie", `0 ${hour} * * * /bin/echo a, b`],
    ["kubernetes", `TZ=UTC 0 ${hour} * * *`],
    ["quartz", `0 0 ${hour} * * ?`],
  ] as const)("in a crontab of %s", (dialect, line) => {
    const lines = [
      ...convertCrontab(line, { dialect }),
      ...(dialect === "quartz" ? [] : convertTimings(line, { dialect })),
    ];
    for (const { notes } of lines) {
      expect(notes.find(({ severity }) => severity === "error")?.help).toBe(help);
    }
  });
});

it.each([
  ["0 9 * * MON, WED", undefined, "cron.fields", "MON,WED"],
  ["0 9 * * MON -FRI", undefined, "cron.fields", "MON-FRI"],
  ["0 9, 17 * * MON-FRI", undefined, "cron.fields", "9,17"],
  ["0 0 9, 17 * * *", undefined, "cron.fields", "9,17"],
  ["0 9 * * MON, WED", "cron-parser", "crontab.range", "MON,WED"],
  ["0 9 * * MON - FRI", "vixie", "crontab.fields", "MON-FRI"],
  ["0 /5 9, 17 * * ?", "quartz", "crontab.syntax", "9,17"],
  ["0 0 9 * * ? 2030, 2031", "quartz", "crontab.fields", "2030,2031"],
  ["cron(0, 30 9 * * ? *)", "eventbridge", "crontab.fields", "0,30"],
] as const)("%s in the dialect %s has the code %s and is told to write %s", (...row) => {
  const [text, dialect, code, field] = row;
  expect(errorOf(text, dialect)).toMatchObject({ code, help: helpFor(field) });
});

it.each([
  ["0 9 * * * /usr/bin/backup", undefined, "remove what follows the five fields"],
  ["0 9 * * * echo a, b", undefined, "remove what follows the five fields"],
  ["0 9 * * * echo a, b", "vixie", "remove what follows the five fields"],
  ["0 -5 * * *", undefined, "without a sign"],
  ["0 0 9 -1 * *", "cron-parser", "without a sign"],
  ["0 9, 1 * *", undefined, "a value on each side of the comma"],
  ["0 0 9, * * *", "cron-parser", "a value on each side of the comma"],
  ["0 /5 * * * ?", undefined, "if the first field is seconds"],
  ["0 /5 25 * * ? 2030", "quartz", "from 0 to 23"],
  ["TZ=UTC 0 9, 17 * * *", "cron-parser", "a time zone is not part"],
  ["0 9, 17 * * 1–5", "vixie", "plain hyphen"],
] as const)("%s in the dialect %s is not blamed on a space", (text, dialect, help) => {
  expect(errorOf(text, dialect)?.help).toContain(help);
});

it.each([
  ["vixie", "0 25 * * * echo a, b", "from 0 to 23"],
  ["vixie", "0 9, 1 * * echo a", "a value on each side of the comma"],
  ["kubernetes", "TZ=Nowhere 0 9, 17 * * *", "IANA"],
] as const)("the %s line %s is not blamed on a space", (dialect, line, help) => {
  expect(convertCrontab(line, { dialect })[0]?.notes[0]?.help).toContain(help);
});
