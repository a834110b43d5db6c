import { parseCron } from "@mesh/cron";
import { convertCrontab } from "@mesh/cron/crontab";
import { describe, expect, it } from "vitest";
import { clockChanges, type Reading } from "../../src/playground/clock-changes.ts";
import { formatQuartz, readElsewhere } from "../../src/playground/dialects.ts";

const now = Date.parse("2026-12-17T18:00Z");
const belgrade: Reading = { timeZone: "Europe/Belgrade" };

function elsewhere(text: string, reading: Reading = belgrade) {
  const changes = clockChanges(reading.timeZone, now);
  const [vixie, kubernetes, quartz] = readElsewhere(text, { ...reading, now, changes });
  return { vixie, kubernetes, quartz };
}

describe("what a line that is accepted here means elsewhere", () => {
  it("most lines mean the same to cron and Kubernetes", () => {
    const { vixie, kubernetes } = elsewhere("0 9 * * 1-5");
    expect([vixie?.verdict, kubernetes?.verdict]).toEqual(["Same", "Same"]);
  });

  it("both day fields: one of them is enough there, and the first such day is named (C3)", () => {
    const { vixie, kubernetes } = elsewhere("0 0 13 * 5");
    for (const result of [vixie, kubernetes]) {
      expect(result).toMatchObject({
        verdict: "Different",
        why:
          "There a day needs to match only one of the two day fields. " +
          "First on Friday 18 December at 00:00 it runs there, not here.",
        here: ["0 0 13 * *", "0 0 1-12,14-31 * 5"],
      });
    }
  });

  it("a day field that begins with * does not count as restricted for Vixie cron", () => {
    const { vixie, kubernetes } = elsewhere("0 0 */2 * 1");
    expect([vixie?.verdict, kubernetes?.verdict]).toEqual(["Same", "Different"]);
  });

  it("Vixie cron runs a fixed time once when the clock changes, Kubernetes as Literal does (C8)", () => {
    const { vixie, kubernetes } = elsewhere("30 2 * * *", { ...belgrade, dst: "Literal" });
    expect(vixie).toMatchObject({
      verdict: "Nearly the same",
      why: "Not when the clock changes: on Sunday 28 March 2027 at 03:00 it runs there, not here.",
    });
    expect(kubernetes?.verdict).toBe("Same");
  });

  it("by default it is the other way round (C9)", () => {
    const { vixie, kubernetes } = elsewhere("30 2 * * *");
    expect(vixie?.verdict).toBe("Same");
    expect(kubernetes).toMatchObject({
      verdict: "Nearly the same",
      why: "Not when the clock changes: on Sunday 28 March 2027 at 03:00 it runs here, not there.",
    });
  });

  it("several skipped times are one run here, and one each for Vixie cron (C9)", () => {
    const { vixie } = elsewhere("0,30 2 * * *");
    expect(vixie?.why).toBe("There it runs once for each time that the clock skips.");
  });

  it.each([
    ["0 9 * * 1", "America/Santiago", "Nearly the same"],
    ["0 9 * * *", "America/Santiago", "Same"],
    ["0 9 * * *", "Australia/Lord_Howe", "Nearly the same"],
  ])("%s in %s, where clocks change in an odd way: %s to Kubernetes", (text, timeZone, verdict) => {
    expect(elsewhere(text, { timeZone }).kubernetes?.verdict).toBe(verdict);
  });

  it("a date that cannot be never runs anywhere (C12)", () => {
    expect(elsewhere("0 0 30 2 *").vixie).toMatchObject({ verdict: "Same", why: "It never runs." });
  });
});

describe("what a line that is refused here means elsewhere", () => {
  it.each([
    ["0 9 * * MON-FRI", "Accepted", "Accepted", "Not accepted"],
    ["0 9 * * 7", "Accepted", "Not accepted", "Not accepted"],
    ["5/15 * * * *", "Not accepted", "Accepted", "Not accepted"],
    ["0 0 12 ? * 2-6", "Not accepted", "Not accepted", "Accepted"],
    ["0 9 * * 1 /usr/bin/report", "Accepted", "Not accepted", "Not accepted"],
    ["0 9 * * 1 /usr/bin/report -x", "Accepted", "Not accepted", "Not accepted"],
    ["@reboot", "No equivalent", "Not accepted", "Not accepted"],
    ["@every 90m", "Not accepted", "No equivalent", "Not accepted"],
    ["0 0 L * *", "Not accepted", "Not accepted", "Not accepted"],
    ["0 0 12 L * ?", "Not accepted", "Not accepted", "Accepted"],
    ["30 0 12 * * ?", "Not accepted", "Not accepted", "Accepted"],
    ["0 0 12 15W * ?", "Not accepted", "Not accepted", "Accepted"],
    ["0 0 12 1,L * ?", "Not accepted", "Not accepted", "No equivalent"],
    ["TZ=Asia/Tokyo 0 9 * * *", "Not accepted", "Accepted", "Not accepted"],
    ["# a comment", "Not accepted", "Not accepted", "Not accepted"],
    ["PATH=/usr/bin", "Not accepted", "Not accepted", "Not accepted"],
  ])("%s: %s by cron, %s by Kubernetes, %s by Quartz", (text, ...verdicts) => {
    const { vixie, kubernetes, quartz } = elsewhere(text);
    expect([vixie?.verdict, kubernetes?.verdict, quartz?.verdict]).toEqual(verdicts);
  });

  it("what to write here comes with the line's time zone and dst", () => {
    expect(elsewhere("TZ=Asia/Tokyo 0 9 * * *").kubernetes?.timeZone).toBe("Asia/Tokyo");
    expect(elsewhere("30 2 * * SUN").vixie).toMatchObject({ here: ["30 2 * * 0"], dst: "Once" });
  });

  it("an accepted line reports when it runs, and what to write here", () => {
    expect(elsewhere("0 0 12 ? * 2-6").quartz).toMatchObject({
      why: "At 12:00 on Monday through Friday.",
      here: ["0 12 * * 1-5"],
    });
  });
});

describe("the same in Quartz", () => {
  it.each([
    ["*/5 8-17 * * *", "0 */5 8-17 * * ?"],
    ["0 9 1,15 */3 *", "0 0 9 1,15 */3 ?"],
    ["0 9 * * 1-5", "0 0 9 ? * MON,TUE,WED,THU,FRI"],
    ["0 9 15-21 * 5", "0 0 9 ? * FRI#3"],
    ["0 9 29-31 * 0", "0 0 9 ? * SUN#5"],
  ])("%s is %s, and is read back as it was (C14)", (text, wanted) => {
    const cron = parseCron(text);
    expect(formatQuartz(cron)).toBe(wanted);
    const [line] = convertCrontab(wanted, { dialect: "quartz" });
    const { source: _, ...values } = cron;
    expect(line?.expressions).toMatchObject([values]);
  });

  it.each(["0 0 13 * 5", "0 0 15-21 * 1,5", "0 0 2-8 * 5"])("%s has no equal there", (text) => {
    expect(formatQuartz(parseCron(text))).toBeUndefined();
  });
});
