import { engineZones } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import { nextStarts } from "../src/index.ts";
import {
  fromCrontab,
  IN_IMAGE,
  manifestsOf,
  ON_HOST,
  outcomesOf,
  outputOf,
  reportOf,
  templatesOf,
} from "./sources.ts";

const under = (cron: string, text: string, more: object = {}) =>
  fromCrontab(text, { ...IN_IMAGE, cron, ...more });

describe.each(["busybox", "supercronic"])("a line of %s", (cron) => {
  it.each(["send-invoices", "flock /tmp/a sync", "prepare && flock -n /tmp/a sync"])(
    "%s is skipped while it still runs",
    (command) => {
      for (const place of [IN_IMAGE, ON_HOST]) {
        expect(manifestsOf(fromCrontab(`* * * * * ${command}`, { ...place, cron }))).toMatchObject([
          { concurrencyPolicy: "Skip", missed: "None" },
        ]);
      }
    },
  );

  it("is left out if it needs two CronJobs, which no policy keeps apart", () => {
    expect(outcomesOf(under(cron, "0 3 1 * 1 a"))).toEqual(["--accept overlap"]);
  });

  it("can have aligned fields", () => {
    expect(outcomesOf(under(cron, "0      7-19/2  *      *      *   scan   # 7 a day"))).toEqual([
      "converted",
    ]);
  });

  it("names no user", () => {
    expect(templatesOf(under(cron, "@daily postgres vacuum"))[0]?.command?.[2]).toBe(
      "postgres vacuum",
    );
  });
});

// 2027-01-01 is a Friday.
it.each([
  ["busybox", "*/2 * *", [2, 4, 6, 8]],
  ["busybox", "*/10 * *", [10, 20, 30, 10]],
  ["busybox", "*/10 * 1", [4, 10, 11, 18]],
  ["busybox", "5 * 0-6", [5, 5, 5, 5]],
  ["busybox", "*/1 * 1", [4, 11, 18, 25]],
  ["busybox", "4 * */3", [2, 3, 4, 6]],
  ["supercronic", "*/2 * *", [1, 3, 5, 7]],
  ["supercronic", "*/10 * 1", [1, 4, 11, 18]],
  ["supercronic", "4 * */3", [2, 3, 4, 6]],
  ["supercronic", "5 * 0-6", [1, 2, 3, 4]],
  ["supercronic", "* * 7", [3, 10, 17, 24]],
  ["cronie", "*/10 * 1", [11, 1, 1, 31]],
])("%s runs the days %s on %j", (cron, days, expected) => {
  const search = { after: Date.parse("2027-01-01"), limit: 4, zones: engineZones() };
  const entries = under(cron, `0 3 ${days} a`, { accept: ["overlap"] });
  const starts = entries.flatMap((entry) => nextStarts(entry, search));
  expect(starts.map(({ here = "" }) => new Date(here).getUTCDate())).toEqual(expected);
  expect(starts.map(({ there }) => there)).toEqual(starts.map(({ here }) => here));
});

describe("the settings of a crontab", () => {
  const text = 'A=1\n0 4 * * * echo "$A $B $CRON_TZ $0"\nCRON_TZ=Asia/Tokyo\nA=2\nB=3\n0 9 * * * b';

  it.each([
    ["supercronic", "2 3 Asia/Tokyo /bin/sh\n", ["Asia/Tokyo", "Asia/Tokyo"]],
    ["busybox", "   /bin/sh\n", ["UTC", "UTC"]],
    ["cronie", "1   /bin/sh\n", ["UTC", "Asia/Tokyo"]],
  ])("reach its first line under %s as %j, with the zones %j", (cron, output, zones) => {
    expect(outputOf(under(cron, text))).toBe(output);
    expect(manifestsOf(under(cron, text)).map((one) => Object(one).timezone)).toEqual(zones);
  });

  it("are named if BusyBox ignored them", () => {
    expect(reportOf(under("busybox", text))).toContain("BusyBox ignored A, B; --env");
  });

  it("leave every line of supercronic out if the zone is not known", () => {
    expect(manifestsOf(under("supercronic", "@daily a\nCRON_TZ=Asia/Nowhere"))).toEqual([]);
  });

  it("do not move supercronic into HOME", () => {
    expect(outputOf(under("supercronic", "HOME=/usr\n@daily pwd"))).toBe(`${process.cwd()}\n`);
  });
});

it("BusyBox follows the clock when it changes", () => {
  const entries = under("busybox", "30 2 * * * a", { timeZone: "Europe/Berlin" });
  expect(manifestsOf(entries)).toMatchObject([{ dst: "Literal" }]);
});

it.each([
  ["busybox", "0 3 * * 7 a", "write 0 for Sunday", "0 3 * * 0 a"],
  ["busybox", "0 3 * * 5-7 a", "write 0 for Sunday", "0 3 * * 5-0 a"],
  ["busybox", "0 3 L * * a", "five plain fields", "0 3 28 jul * ls -l"],
  ["busybox", "0 3 * * 5L a", "five plain fields", "0 3 * * 5 a"],
  ["busybox", "@every 5m a", "five plain fields", "*/5 * * * * a"],
  ["busybox", "0 3 * * * echo a#b", "into a script", "0 3 * * * /a 'b' # it's c#"],
  ["busybox", "0 3 * * * echo 'a #b'", "into a script", "@daily echo 'a #b'"],
  ["busybox", "0 3 * * * a \\\n b", "write one line", "0 3 * * * a b"],
  ["busybox", "# a \\\n0 3 * * * a", "write one line", "# a\n0 3 * * * a"],
  ["busybox", "0 3 1,* * 1 a", "write * alone", "0 3 * * 1 a"],
  ["supercronic", "0 3 1 * *,1 a", "write * alone", "0 3 1 * * a"],
  ["supercronic", "0 3 * * 0-7 a", "list Sunday apart", "0 3 * * 1-6,0 a"],
  ["supercronic", "0 0 3 * * 5L * a", "write five fields", "0 3 * * 5L a"],
  ["supercronic", "*/5 * * * * * * a", "cron-parser", "* * * * * a"],
])("%s: %j is left out with the advice %j, and %j is imported", (cron, text, advice, written) => {
  const entries = under(cron, text);
  expect(manifestsOf(entries)).toEqual([]);
  expect(reportOf(entries)).toContain(advice);
  expect(outcomesOf(under(cron, written))).toEqual(["converted"]);
});

it.each<[string, object, boolean]>([
  ["PATH=/opt/bin\n0 3 * * * a", { cron: "busybox" }, false],
  ["PATH=/opt/bin\n0 3 * * * a", { cron: "busybox", variables: { PATH: "/opt/bin" } }, true],
  ["0 0 * * * monthly-report 2027", { cron: "supercronic" }, true],
  ["# do daily/weekly/monthly maintenance\n0 3 * * * a", { cron: undefined }, false],
])("%j with %j in an image is imported: %s", (text, options, isLive) => {
  expect(manifestsOf(fromCrontab(text, { ...IN_IMAGE, ...options })).length > 0).toBe(isLive);
});
