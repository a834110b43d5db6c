import { describe, expect, it } from "vitest";
import type { CrontabLine } from "../src/crontab.ts";
import { type CrontabOptions, convertCrontab } from "../src/crontab.ts";
import { nextOccurrence } from "../src/index.ts";
import { readRows } from "./support/case-rows.ts";

type Dialect = CrontabOptions["dialect"];

/** A crontab whose last result begins with this note. */
interface NoteRow {
  readonly dialect: Dialect;
  readonly text: string;
  readonly code: string;
  readonly severity: "error" | "warning";
  readonly found: string;
  readonly message: string;
  readonly help: string;
}

const sources = (line: CrontabLine | undefined) => line?.expressions.map(({ source }) => source);
const codes = (line: CrontabLine | undefined) => line?.notes.map(({ code }) => code);

describe("lines that people bring (C14)", () => {
  it.each([
    ["vixie", "*/5 * * * * check-mail", ["*/5 * * * *"], 0],
    ["vixie", "0 9 * * MON-FRI report", ["0 9 * * 1-5"], 1],
    ["vixie", "0 9 * * mon,wed,fri report", ["0 9 * * 1,3,5"], 1],
    ["vixie", "@daily clean", ["0 0 * * *"], 1],
    ["vixie", "30 4 * * 7 backup", ["30 4 * * 0"], 1],
    ["vixie", "0 0 1 * 1 pay", ["0 0 1 * *", "0 0 2-31 * 1"], 1],
    ["vixie", "0 0 */2 * 1 pay", ["0 0 */2 * 1"], 0],
    ["vixie", "0 0 1-31 * 1 pay", ["0 0 * * *"], 1],
    ["vixie", "0 0 31 2 1 pay", ["0 0 1-30 2 1"], 1],
    ["vixie", "15,45 8-18/2 1 jan,jul * count", ["15,45 8-18/2 1 1,7 *"], 1],
    ["kubernetes", "0 */6 * * *", ["0 */6 * * *"], 0],
    ["kubernetes", "5/15 * * * *", ["5-59/15 * * * *"], 1],
    ["kubernetes", "0 0 */2 * 1", ["0 0 */2 * *", "0 0 2-31/2 * 1"], 1],
    ["kubernetes", "0 0 1,* * 1", ["0 0 1,* * 1"], 0],
    ["quartz", "0 0 12 * * ?", ["0 12 * * *"], 1],
    ["quartz", "0 0/5 14,18 * * ? *", ["0-59/5 14,18 * * *"], 2],
    ["quartz", "0 15 10 ? * 2-6", ["15 10 * * 1-5"], 2],
    ["quartz", "0 15 10 ? * FRI#3", ["15 10 15-21 * 5"], 2],
    ["quartz", "0 0 22-4 ? * FRI-MON", ["0 0-4,22,23 * * 0,1,5,6"], 3],
  ] as const)("%s: %s", (dialect, text, expected, notes) => {
    const [line, ...others] = convertCrontab(text, { dialect });
    expect(others).toEqual([]);
    expect(sources(line)).toEqual(expected);
    expect(line?.notes).toHaveLength(notes);
    expect(line?.notes.filter(({ severity }) => severity === "error")).toEqual([]);
  });

  it.each(readRows<NoteRow>("crontab-notes.jsonl"))(
    "$dialect: $text draws $code",
    ({ dialect, text, ...note }) => {
      const line = convertCrontab(text, { dialect }).at(-1);
      expect(line?.notes[0]).toMatchObject(note);
      if (note.severity === "error") expect(line?.expressions).toEqual([]);
    },
  );
});

const TABLE = `# Work of the machine; the editor leaves this line alone.
SHELL=/bin/sh
MAILTO=""
PATH = /usr/sbin:/usr/bin

17 *\t* * *\troot    cd / && run-all /etc/hourly
25 6 * * sun  root    test -x /usr/sbin/rotate || rotate --all
-*/10 * * * * www     php /srv/shop/queue.php > /dev/null 2>&1
@reboot       root    mount-all
0 3 1 * *     backup  tar -cf /backup/$(date +\\%F).tar /home
TZ=Asia/Tokyo
CRON_TZ="America/New_York"
30 9 * * 1-5  market  open-the-bell
CRON_TZ=
0 0 * * *     root    the-last-line`;

describe("a whole table (C14)", () => {
  const lines = convertCrontab(TABLE, { dialect: "vixie", userColumn: true });

  it("has a result for each entry, and for each setting that needs a note", () => {
    expect(lines.map(({ line }) => line)).toEqual([6, 7, 8, 9, 10, 11, 12, 13, 15]);
    expect(lines.map(sources)).toEqual([
      ["17 * * * *"],
      ["25 6 * * 0"],
      ["*/10 * * * *"],
      [],
      ["0 3 1 * *"],
      [],
      [],
      ["30 9 * * 1-5"],
      ["0 0 * * *"],
    ]);
    expect(lines.map(codes)).toEqual([
      [],
      ["crontab.rewritten"],
      [],
      ["crontab.no-equal"],
      ["crontab.rewritten"],
      ["crontab.timezone-of-commands"],
      ["crontab.timezone"],
      [],
      [],
    ]);
  });

  it("has users, commands as the shell gets them, and the zone of CRON_TZ while it holds", () => {
    const { notes, expressions, ...third } = lines[4] as CrontabLine;
    expect(third).toEqual({
      line: 10,
      schedule: "0 3 1 * *",
      dst: "Once",
      user: "backup",
      command: "tar -cf /backup/$(date +%F).tar /home",
      environment: { SHELL: "/bin/sh", MAILTO: "", PATH: "/usr/sbin:/usr/bin" },
    });
    expect(lines[8]?.environment).toMatchObject({ TZ: "Asia/Tokyo", PATH: "/usr/sbin:/usr/bin" });
    expect(lines[8]?.environment).not.toHaveProperty("CRON_TZ");
    expect(lines[7]).toMatchObject({
      user: "market",
      timeZone: "America/New_York",
      dst: "Literal",
    });
    expect(lines[8]).toMatchObject({ dst: "Once", command: "the-last-line" });
    expect(lines[8]).not.toHaveProperty("timeZone");
  });

  it("gives results that serve as options, and that JSON keeps", () => {
    const [opening] = lines[7]?.expressions ?? [];
    const after = new Date("2026-10-13T00:00Z");
    const options = { timeZone: "Europe/Belgrade", ...lines[7] };
    expect(opening && nextOccurrence(opening, after, options)).toEqual(
      new Date("2026-10-13T13:30Z"),
    );
    expect(JSON.parse(JSON.stringify(lines))).toEqual(lines);
  });

  it("has the standard input that a % begins, as cron writes it", () => {
    const inputs = ["mail joe%Joe,%100\\% done", "cat%", "cat%a%", "date +\\%F"].map(
      (command) => convertCrontab(`0 9 * * * ${command}`, { dialect: "vixie" })[0],
    );
    expect(inputs.map((line) => [line?.command, line?.input])).toEqual([
      ["mail joe", "Joe,\n100% done\n"],
      ["cat", ""],
      ["cat", "a\n"],
      ["date +%F", undefined],
    ]);
  });

  it("reads line ends of Windows, and a last line without an end", () => {
    const windows = convertCrontab("0 9 * * 1 a\r\n\r\n0 9 * * 8 b\r\n0 9 * * 2 c", {
      dialect: "vixie",
    });
    expect(windows.map(({ line, command }) => [line, command])).toEqual([
      [1, "a"],
      [3, "b"],
      [4, "c"],
    ]);
    expect(windows[1]?.notes[0]?.range).toEqual({
      start: { offset: 23, line: 3, column: 9 },
      end: { offset: 24, line: 3, column: 10 },
    });
  });
});

describe("limits and mistakes (C14)", () => {
  it("a schedule has at most 256 characters, as it came and as it is written", () => {
    const hours = (count: number) => `0 ${"1,".repeat(count)}1 * * * x`;
    expect(codes(convertCrontab(hours(123), { dialect: "vixie" })[0])).toEqual([]);
    expect(codes(convertCrontab(hours(124), { dialect: "vixie" })[0])).toEqual([
      "crontab.too-long",
    ]);
    const dates = convertCrontab(`0 ${"1,".repeat(118)}1 1-31/3 * 1 x`, { dialect: "vixie" });
    expect(codes(dates[0])).toEqual(["crontab.too-long"]);
  });

  it("a mistake in the program is an error that names the argument", () => {
    const convert = convertCrontab as (text: unknown, options?: unknown) => unknown;
    const dialects = "dialect must be vixie, kubernetes or quartz, not ";
    expect(() => convert(undefined, { dialect: "vixie" })).toThrow(
      new TypeError("text must be a string: the crontab itself"),
    );
    expect(() => convert("")).toThrow(new RangeError(`${dialects}undefined`));
    expect(() => convert("", { dialect: "Vixie" })).toThrow(new RangeError(`${dialects}Vixie`));
    expect(() => convert("", { dialect: "quartz", userColumn: true })).toThrow(
      new RangeError("userColumn is for vixie: quartz has no users"),
    );
  });
});
