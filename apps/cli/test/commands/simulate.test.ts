import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const examples = join(import.meta.dirname, "../../../../docs/examples");
const stdin = (policy: string) => `name: report
schedule: "* * * * *"
concurrencyPolicy: ${policy}
jobTemplate:
  image: docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}
`;
const ask = ["simulate", "-", "--from", "2026-10-13T12:00:00Z", "--through", "3m"];

describe("mesh simulate", () => {
  it("shows starts, ends and skips with their reasons (D7, D9)", async () => {
    const ran = await mesh([...ask, "--run-time", "90s"], { stdin: stdin("Skip") });
    expect(ran).toMatchObject({ exitCode: 0, err: "" });
    expect(ran.out.split("\n")).toEqual([
      "report  * * * * *  UTC  Skip",
      "  UTC                   EVENT                       REASON",
      "  2026-10-13T12:01:00Z  report-202610131201 starts  it is due",
      "  2026-10-13T12:02:00Z  skip 2026-10-13T12:02:00Z   a run of this schedule is active",
      "  2026-10-13T12:02:30Z  report-202610131201 ends    -",
      "  2026-10-13T12:03:00Z  report-202610131203 starts  it is due",
    ]);
  });

  it("follows an interval up to its end, and reports when that has passed", async () => {
    const until = (end: string) =>
      mesh(ask, {
        stdin: stdin("Allow").replace(/schedule:.*/, `everySeconds: 20\nendAt: ${end}`),
      });
    const { out } = await until("2026-10-13T12:00:40Z");
    expect(out).toContain("report  every 20 seconds, until 2026-10-13T12:00:40Z");
    expect(out.match(/\S+(?= starts)/g)).toEqual([
      "report-202610131200s20",
      "report-202610131200s40",
    ]);
    expect((await until("2026-01-01T00:00Z")).out).toContain("the schedule ends at");
  });

  it.each([
    ["skips", "2027-03-27T12:00Z", "report-202703280100"],
    ["repeats", "2027-10-30T12:00Z", "report-202710310030"],
  ])("starts one nightly run when the clock %s its time (C9)", async (_, from, run) => {
    const timing = 'schedule: "30 2 * * *"\ntimezone: Europe/Berlin';
    const { out } = await mesh(["simulate", "-", "--from", from, "--through", "24h"], {
      stdin: stdin("Allow").replace(/schedule:.*/, timing),
    });
    expect(out.match(/\S+(?= starts)/g)).toEqual([run]);
  });

  it("uses the dst of a stored schedule, and reports when its years are over", async () => {
    const timing = 'schedule: "30 2 28 3 ? 2027"\ndialect: eventbridge\ntimezone: Europe/Belgrade';
    const from = (at: string) =>
      mesh([...ask, "--from", at], { stdin: stdin("Allow").replace(/schedule:.*/, timing) });
    expect((await from("2027-03-28T00:59:00Z")).out).toContain("report-202703280100 starts");
    expect((await from("2028-01-01T00:00:00Z")).out).toContain("the schedule has ended");
  });

  it("shows an excluded date between the runs around it, within the limit", async () => {
    const text = stdin("Allow").replace("* * * * *", "0 9,18 * * *");
    const { out } = await mesh([...ask, "--through", "3d", "--limit", "4"], {
      stdin: `${text}excludedDates: ["2026-10-14", "2026-10-16"]`,
    });
    expect(out.split("\n").slice(4)).toEqual([
      expect.stringMatching(/14T09:00:00Z +skip through 2026-10-14T18:00:00Z .*excluded/),
      expect.stringContaining("report-202610150900 starts"),
    ]);
  });

  it("lets runs overlap under Allow (D4)", async () => {
    const { out } = await mesh([...ask, "--run-time", "90s"], { stdin: stdin("Allow") });
    expect(out.match(/ starts /g)).toHaveLength(3);
  });

  it("names the run that a run waits for under Forbid", async () => {
    const { out } = await mesh([...ask, "--through", "7m", "--run-time", "150s"], {
      stdin: stdin("Forbid"),
    });
    expect(out).toContain("12:03:30Z  report-202610131203 waits for report-202610131202");
    expect(out.match(/\S+Z +\S+ starts/g)).toEqual([
      "2026-10-13T12:01:00Z  report-202610131201 starts",
      "2026-10-13T12:03:30Z  report-202610131202 starts",
      "2026-10-13T12:06:00Z  report-202610131203 starts",
    ]);
  });

  it("reads the schedules of a module's containers as the host does (A4)", async () => {
    const file = join(examples, "module.yaml");
    const { out } = await mesh(["simulate", file, "--through", "2m", "--run-time", "90s"]);
    expect(out).toContain("greeter-visits  * * * * *  UTC  Skip");
    expect(out).toContain("skip 2026-10-13T12:02:00Z");
  });

  it("takes a container whose name is too long for a schedule's, as the host does (D10)", async () => {
    const name = "a-container-with-the-longest-name-that-anybody-would-write";
    const text = `module: kometa
version: 1
resources:
  - type: container
    name: ${name}
    image: docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}
    schedule: "* * * * *"
`;
    const ran = await mesh(ask, { stdin: text });
    expect(ran).toMatchObject({ exitCode: 0, err: "" });
    expect(ran.out).toMatch(/a-container-with-the-longest-[0-9a-f]{10}-202610131201 starts/);
  });

  it("prints the schedule's own zone with its offset beside UTC (C8)", async () => {
    const file = join(examples, "cronjob-nightly.yaml");
    const { out } = await mesh(["simulate", file, "--through", "30d", "--limit", "60"]);
    expect(out).toContain("2026-10-25T00:30:00Z  Sun 2026-10-25 02:30:00 +02:00");
    expect(out).toContain("2026-10-26T01:30:00Z  Mon 2026-10-26 02:30:00 +01:00");
  });

  it.each([
    [["--run-time", "90"], '--run-time: "90" is not a valid duration'],
    [["--through", "900d"], '--through: "900d" is not a valid duration'],
    [["--through", "0s"], '--through: "0s" is not a valid duration'],
  ])("refuses %j with exit code 2", async (options, text) => {
    const ran = await mesh([...ask, ...options], { stdin: stdin("Allow") });
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain(text);
  });

  it("refuses a cycle that a new CronJob cannot have, with exit code 2", async () => {
    const cycle = "everyDays: 14\ntimezone: America/New_York\nstartAt: 2027-03-05T00:00Z\n";
    const { exitCode, out, err } = await mesh(["-o", "json", ...ask], {
      stdin: `${stdin("Allow")}${cycle}`,
    });
    expect(exitCode).toBe(2);
    expect(out + err).toMatch(/"code": ?"timing.cycle-start".*2027-03-05T00:00-05:00/s);
  });

  it("reports how far it searched when nothing comes due, or that the schedule is suspended", async () => {
    const file = join(examples, "cronjob-nightly.yaml");
    const short = await mesh(["simulate", file, "--through", "2h"]);
    expect(short.out.split("\n")[1]).toBe(
      "  no occurrences through 2026-10-13T14:00:30Z; extend --through, up to 366d",
    );
    const suspended = await mesh(ask, { stdin: `${stdin("Skip")}suspended: true\n` });
    expect(suspended.out.split("\n")[1]).toBe("  no occurrences: the schedule is suspended");
  });

  it("reports when a file holds no schedule", async () => {
    const ran = await mesh(["simulate", join(examples, "job.yaml")]);
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain("contains no schedule");
  });
});
