import { describe, expect, it } from "vitest";
import {
  admitCron,
  admitSchedule,
  CRON_DIALECTS,
  type CronDialect,
  type Diagnostic,
  parseSchedule,
  safeParseCron,
} from "../src/index.ts";

const errorOf = (text: string, dialect?: CronDialect): Diagnostic | undefined => {
  const result = admitSchedule(text, { dialect });
  return result.ok ? undefined : result.diagnostics[0];
};

describe("the help is for the person who typed the expression", () => {
  it.each([
    ["0 3 * * 7", "write 0"],
    ["0 3 * * 5-7", "write 5-6,0"],
    ["0 3 * * MON", "write 0 3 * * 1"],
    ["0 3 13 * FRI", "write 5 if a day must match both day fields; otherwise use two schedules"],
    ["0 3 13 * 1,", "write a value on each side of the comma, without a space"],
    ["0 3 L * *", "use values from 1 to 31"],
    ["H 3 * * *", "choose a number"],
  ])("%s: %s", (text, help) => {
    expect(errorOf(text)?.help).toBe(help);
  });

  it("a thrown error shows the help, then the advice", () => {
    expect(() => parseSchedule("0 3 * * 7")).toThrow(/\nhelp: write 0\nadvice: set the dialect/);
  });
});

const VALUES = "* ? 0 1 5 7 8 13 24 32 60 MON sun Monday JAN December L H".split(" ");
const ITEMS = [
  ...VALUES.flatMap((value) => [value, `1,${value}`, `${value}/2`, `${value}/0`, `${value}/90`]),
  ...VALUES.flatMap((from) => VALUES.map((to) => `${from}-${to}`)),
  ..."5-1/2 1-7/2 MON-FRI/2 FRI-MON/2 5L FRIL 2#1 MON#2 15W LW L-3 1~5 1, 00001".split(" "),
];
const WHOLE = [
  ..."@daily @WEEKLY @reboot @never rate(5) at(2027) cron(5)".split(" "),
  ...["5m", "7m", "90m", "2h", "24h"].map((time) => `@every ${time}`),
  "0 0 9 ? * 2",
  "30 0 9 * * *",
  "0 9 * * * 2026",
  "TZ=UTC 0 9 * * *",
  "0 9 31 * *",
  "0 9 1 * 1",
  "0 9, 17 * * *",
  "0 9 * * * /bin/report",
  "0 9 * *",
];

/** Valid texts of a dialect, in each of which one field is replaced by one of the items. */
function textsOf(dialect: CronDialect | undefined): readonly string[] {
  const hasMark = dialect === "quartz" || dialect === "eventbridge";
  const before = dialect === "quartz" || dialect === "spring" ? "0 " : "";
  const after = dialect === "eventbridge" ? " *" : "";
  return [0, 1, 2, 3, 4].flatMap((index) => {
    const valid = ["5", "9", "*", "*", "*"].with(index === 4 ? 2 : 4, hasMark ? "?" : "*");
    return ITEMS.map((item) => before + valid.with(index, item).join(" ") + after);
  });
}

const WORD = String.raw`(?:[\d*?]|[A-Z]{3})[^\s;]*(?<!,)`;
const REPLACEMENT = new RegExp(
  `(?:^write (?:two schedules, )?|, or |such as |[*?] and )(${WORD}(?: ${WORD})*)`,
  "g",
);

/** The text after each replacement that the help names: of all fields, or of the marked one. */
function followed(text: string, { help = "", range }: Diagnostic): readonly string[] {
  if (!help.startsWith("write") || /^write [*?] in /.test(help)) return [];
  const index = text.slice(0, range?.start.offset).split(" ").length - 1;
  const named = help.replace(/(?<=[*?]) and /, ", or ").matchAll(REPLACEMENT);
  return [...named].map(([, written = ""]) =>
    written.includes(" ") ? written : text.split(" ").with(index, written).join(" "),
  );
}

describe.each([
  ["safeParseCron", undefined, (text: string) => safeParseCron(text)],
  ["admitCron", undefined, (text: string) => admitCron(text)],
  ...CRON_DIALECTS.map(
    (dialect) => [dialect, dialect, (text: string) => admitSchedule(text, { dialect })] as const,
  ),
] as const)("%s", (_, dialect, parse) => {
  const found = [...textsOf(dialect), ...WHOLE].flatMap((text) => {
    const result = parse(text);
    return (result.ok ? result.warnings : result.diagnostics).map((one) => ({ text, one }));
  });

  it("a help that names a replacement gives a valid expression", () => {
    const tried = found.flatMap(({ text, one }) =>
      followed(text, one).map((next) => ({ text, help: one.help, next })),
    );
    expect(tried.length).toBeGreaterThan(30);
    const refused = tried.filter(({ next }) => !parse(next).ok);
    expect(refused.map(({ text, help }) => `${text}: ${help}`)).toEqual([]);
  });

  it("every diagnostic has a help, which names no setting or function", () => {
    const settings = /dialect|parseSchedule|seed|time[zZ]one|everySeconds|monthlyPosition/;
    expect(found.filter(({ one }) => settings.test(one.help ?? "dialect"))).toEqual([]);
  });
});
