import { describe, expect, it } from "vitest";
import { type CrontabLine, convertCrontab } from "../src/crontab.ts";

const codes = (line: CrontabLine | undefined) => line?.notes.map(({ code }) => code);

describe("a large crontab (C14)", () => {
  it("a crontab has at most 10,000 lines to convert and 100 time zones", () => {
    const lines = convertCrontab("* * * * * x\n".repeat(10_002), { dialect: "vixie" });
    expect(lines).toHaveLength(10_001);
    expect(lines.at(-1)).toMatchObject({ line: 10_001, expressions: [] });
    expect(codes(lines.at(-1))).toEqual(["crontab.too-long"]);
    const zones = Intl.supportedValuesOf("timeZone").slice(0, 101);
    const text = zones.map((zone) => `TZ=${zone} 0 9 * * *`).join("\n");
    const zoned = convertCrontab(text, { dialect: "kubernetes" });
    expect(codes(zoned[99])).toEqual(["crontab.timezone"]);
    expect(codes(zoned[100])).toEqual(["crontab.too-long"]);
  });

  it.each(["a", " ", "1,", "* ", "\\%", "=", '"', "#", "?", "\n", "x\n", "0 9 1 * 1\n"])(
    "a megabyte of %j is read at once",
    (part) => {
      const text = part.repeat(2 ** 20 / part.length);
      for (const dialect of ["vixie", "kubernetes", "quartz"] as const) {
        const prefixed = `* * * * * ${text}`;
        expect(convertCrontab(text, { dialect }).length).toBeLessThanOrEqual(10_001);
        expect(convertCrontab(prefixed, { dialect }).length).toBeGreaterThan(0);
      }
    },
  );
});
