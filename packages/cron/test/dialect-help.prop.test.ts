import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { admitSchedule, CRON_DIALECTS, type CronDialect, type Diagnostic } from "../src/index.ts";

type Fields = readonly [string, string, string, string, string];

const VALID: Fields = ["5", "9", "1", "2", "*"];
const MAX = [59, 23, 31, 12];

function write(dialect: CronDialect | undefined, fields: readonly string[]): string {
  const hasMark = dialect === "quartz" || dialect === "eventbridge";
  const five = (hasMark ? fields.with(fields[4] === "*" ? 4 : 2, "?") : fields).join(" ");
  if (dialect === "eventbridge") return `cron(${five} *)`;
  return dialect === "quartz" || dialect === "spring" ? `0 ${five}` : five;
}

function errorOf(text: string, dialect?: CronDialect): Diagnostic {
  const result = admitSchedule(text, { dialect });
  if (result.ok) throw new Error(`${text} is accepted`);
  return result.diagnostics[0] as Diagnostic;
}

const marked = (text: string, { range }: Diagnostic): string =>
  text.slice(range?.start.offset, range?.end.offset);

/** Five fields with one mistake that no dialect accepts. */
const mistake = fc.integer({ min: 0, max: 3 }).chain((index) => {
  const tooLarge = `${(MAX[index] as number) + 1}`;
  const items = [tooLarge, `1-${tooLarge}`, "*/0", "1,,2", "1,", "+1", "-1", "1.5", "00001"];
  const characters = ["1\u00a02", "1\u20132", "\uff11", "1\u200b", "1\n2", "1;2", "1~2"];
  return fc.constantFrom(...items, ...characters).map((item) => VALID.with(index, item));
});

describe.each(CRON_DIALECTS)("the dialect %s", (dialect) => {
  it("gives the strict parser's help for the same mistake", async () => {
    const property = fc.property(mistake, (fields) => {
      const [strict, text] = [errorOf(write(undefined, fields)), write(dialect, fields)];
      const error = errorOf(text, dialect);
      expect(error.help).toBe(strict.help);
      expect(marked(text, error)).toContain(marked(write(undefined, fields), strict));
    });
    await fc.assert(property);
  });

  it.each([
    [4, "MONDAY", "MON"],
    [4, "Tues-Thursday", "TUE-THU"],
    [3, "April", "APR"],
  ])("shortens a long name in field %i: %s", (index, long, short) => {
    const fields = ["0", "9", "*", "*", "*"];
    expect(errorOf(write(dialect, fields.with(index, long)), dialect).help).toBe(`write ${short}`);
    expect(admitSchedule(write(dialect, fields.with(index, short)), { dialect }).ok).toBe(true);
  });

  it("never speaks of converting", async () => {
    const item = fc.constantFrom(..."L 32W L-31 1,L 1#6 2,3#1 H ~ ? W 5/5 3-1 @daily".split(" "));
    const property = fc.property(fc.integer({ min: 0, max: 4 }), item, (index, text) => {
      const result = admitSchedule(write(dialect, VALID.with(index, text)), { dialect });
      expect(JSON.stringify(result.ok ? result.warnings : result)).not.toMatch(/convert/);
    });
    await fc.assert(property);
  });
});
