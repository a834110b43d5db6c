import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const cron = (command: string, dialect: string, ...rest: string[]) =>
  mesh(["cron", command, "--dialect", dialect, ...rest]);

async function next(dialect: string, ...rest: string[]): Promise<string> {
  const ran = await cron("next", dialect, ...rest, "--after", "2027-01-06T00:00:00Z", "-o", "json");
  expect(ran).toMatchObject({ exitCode: 0, err: "" });
  return JSON.parse(ran.out)[0].local;
}

it("mesh cron says what to write for the weekday 7, and which dialects accept it", async () => {
  const { err } = await mesh(["cron", "next", "0 3 * * 7"]);
  expect(err).toMatch(/= help: write 0\n.*= advice: .*in cron-parser and vixie/);
});

describe("mesh cron with a dialect", () => {
  it.each([
    ["quartz", "0 0 9 ? * 2", "2027-01-11T09:00:00"],
    ["cron-parser", "30 0 9 L * *", "2027-01-31T09:00:30"],
    ["eventbridge", "cron(0 12 * * ? 2090)", "2090-01-01T12:00"],
    ["vixie", "0 9 * * SAT-SUN", "2027-01-09T09:00"],
    ["kubernetes", "@monthly", "2027-02-01T00:00"],
  ])("previews the %s expression %j", async (dialect, text, expected) => {
    expect(await next(dialect, text)).toBe(expected);
  });

  it("treats a skipped time as a CronJob does, unless --dst is given", async () => {
    const args = ["0 30 2 28 3 ?", "--tz", "Europe/Belgrade"];
    expect(await next("quartz", ...args)).toBe("2027-03-28T03:00:00");
    expect(await next("quartz", ...args, "--dst", "Literal")).toBe("2028-03-28T02:30:00");
  });

  it("says that no occurrence is left when the years are over", async () => {
    expect((await cron("next", "quartz", "0 0 9 * * ? 2020")).out).toMatch(/^no occurrence after/);
  });

  it("resolves H with --seed, and prints an expression that needs none", async () => {
    const args = ["H H * * *", "--seed", "report"];
    const { out } = await cron("describe", "cron-parser", ...args, "-o", "json");
    expect(await next("cron-parser", JSON.parse(out).canonical)).toBe(
      await next("cron-parser", ...args),
    );
  });

  it("lists seconds and years, and weekdays by name", async () => {
    const { out } = await cron("describe", "quartz", "15,45 0 9 ? * 2-6 2030-2032");
    expect(out.split("\n").slice(2)).toEqual([
      "  second        15, 45",
      "  minute        0",
      "  hour          9",
      "  day of month  every",
      "  month         every",
      "  day of week   MON-FRI",
      "  year          2030-2032",
    ]);
  });

  it.each(["0 9 L * *", "0 9 1 * MON"])("leaves the days of %j to the sentence", async (text) => {
    const { out } = await cron("describe", "cron-parser", text);
    expect(out.match(/(?<=^ {2})\w+/gm)).toEqual(["canonical", "minute", "hour", "month"]);
  });

  describe.each(["next", "describe"])("%s", (command) => {
    it("prints warnings", async () => {
      const ran = await cron(command, "vixie", "*/90 * * * *");
      expect(ran).toMatchObject({ exitCode: 0, err: expect.stringContaining("step-unreached") });
    });

    it.each([
      ["jenkins", "0 9 * * *", "eventbridge"],
      ["cron-parser", "H 9 * * *", "seed"],
      ["quartz", "0 0 9 30 2 ?", "never"],
    ])("refuses %s with %j", async (dialect, text, word) => {
      const ran = await cron(command, dialect, text);
      expect(ran).toMatchObject({ exitCode: 2, err: expect.stringContaining(word) });
    });
  });
});
