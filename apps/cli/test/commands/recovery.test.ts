import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
  virtualClock,
} from "../support/server.ts";

const at = (time: string): number => Date.parse(`2026-10-13T${time}Z`);
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const time = virtualClock(at("12:00:30"));

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ now: time.now, leaseSeconds: 80_000 });
  await registerNode(server.client, "n1");
});
afterAll(() => server.stop());

const mesh = async (line: string) => {
  const { exitCode, out, err } = await server.mesh(line.split(" "));
  expect([line, exitCode, err]).toEqual([line, 0, ""]);
  return out.split("\n");
};
const apply = (name: string, more = "") =>
  server.mesh(
    ["apply", "-f", "-"],
    `name: ${name}\nschedule: "* * * * *"\n${more}jobTemplate:\n  image: ${image}\n`,
  );
/** The server was away until then. */
const returnAt = async (clock: string): Promise<void> => {
  time.goTo(at(clock));
  await server.restart();
};
const jobThere = (name: string) =>
  eventually(() => server.client.job("default", name).catch(() => undefined));

describe("after a bad night", () => {
  it("get runs finds what failed, what was missed, or both", async () => {
    await apply("sync", "missed: None\n");
    await returnAt("12:01:00");
    await jobThere("sync-202610131201");
    await runNextTask(server.client, { node: "n1", exitCode: 3, output: "no space left\n" });
    await returnAt("12:05:10");
    await jobThere("sync-202610131205");
    const failed = /^cronjob\/sync +2026-10-13T12:01:00Z +failed +3 .* sync-202610131201$/;
    const missed =
      /^cronjob\/sync +2026-10-13T12:02:00Z … 2026-10-13T12:04:00Z \(3\) +did not run /;
    const found = async (filter: string) => (await mesh(`get runs ${filter}`)).slice(1);
    await eventually(async () => ((await found("--failed")).length > 0 ? true : undefined));
    expect(await found("--failed")).toEqual([expect.stringMatching(failed)]);
    expect(await found("--missed")).toEqual([expect.stringMatching(missed)]);
    const both = [expect.stringMatching(missed), expect.stringMatching(failed)];
    expect(await found("--failed --missed --since 12h --schedule sync")).toEqual(both);
    expect(await mesh("get runs --failed --since 2m")).toEqual([
      "nothing failed since Tue 2026-10-13 14:03:10 +02:00",
    ]);
    expect((await mesh("get jobs --failed --since 14:00"))[1]).toMatch(
      /^sync-202610131201 +failed/,
    );
    const refused = await server.mesh(["get", "nodes", "--failed"]);
    expect(refused).toMatchObject({ exitCode: 2, out: "" });
  });

  it("every line that status suggests can be typed", async () => {
    const lines = await mesh("status");
    const typed = lines.flatMap((line) => / {2}mesh (.+)$/.exec(line)?.[1] ?? []);
    expect(typed).toEqual([
      "why sync",
      "backfill sync --from 2026-10-13T12:02:00Z --to 2026-10-13T12:04:00Z --missed-only",
      "logs job sync-202610131201",
      "why sync",
      "rerun sync-202610131201",
    ]);
    expect(await mesh(`${typed[1]} --dry-run`)).toContain(
      "nothing was started: this was a dry run",
    );
    const tooMany = await server.mesh([...(typed[1] ?? "").split(" "), "--at-most", "2"]);
    expect(tooMany).toMatchObject({ exitCode: 2, err: expect.stringContaining("--at-most 3") });
    const [printed, ...made] = await mesh(typed[1] ?? "");
    expect(printed).toMatch(
      /^cronjob\/sync has 3 occurrences without a run: 2026-10-13T12:02:00Z \(/,
    );
    expect(made).toHaveLength(3);
    expect(made[0]).toMatch(/^job\/sync-b\w+-202610131202 created$/);
    expect(await mesh(typed[1] ?? "")).toEqual([
      "cronjob/sync has no occurrence without a run in that time",
    ]);
    const [again = ""] = await mesh(typed[4] ?? "");
    const [, name = ""] = /^job\/(sync-r\w+-202610131201) created: rerun of /.exec(again) ?? [];
    const { origin } = await server.client.job("default", name);
    expect(origin).toMatchObject({ scheduleName: "sync", occurrenceAt: at("12:01:00") });
    expect((await mesh(`why ${name}`)).join("\n")).toContain(`${name} reran it: it waits`);
    const failedRow = async () => (await mesh("get runs --failed --schedule sync"))[1];
    expect(await failedRow()).toMatch(/sync-202610131201$/);
    const ended = async () => (await server.client.job("default", name)).state.job.completedAt;
    while ((await ended()) === undefined)
      await runNextTask(server.client, { node: "n1", exitCode: 0 });
    expect(await failedRow()).toMatch(new RegExp(`sync-202610131201 +${name}$`));
  });

  it("why covers manual runs, too", async () => {
    await mesh("trigger sync --id now");
    expect((await mesh("why sync-tnow"))[0]).toMatch(
      /^job\/sync-tnow is pending; started manually for cronjob\/sync: not assigned to a node yet/,
    );
    const { err, exitCode } = await server.mesh(["why", "syncc"]);
    expect([exitCode, err]).toEqual([
      1,
      "error: there is no CronJob default/syncc\nhelp: did you mean sync?",
    ]);
  });

  it("several names are reported one by one, also where one is refused", async () => {
    const ran = await server.mesh(["suspend", "sync", "nobody", "sync"]);
    expect(ran.out.split("\n")).toEqual(["cronjob/sync suspended", "cronjob/sync suspended"]);
    expect(ran.err.split("\n")).toEqual([
      "error: there is no CronJob default/nobody",
      "error: 1 of 3 could not be suspended",
    ]);
    expect(ran.exitCode).toBe(1);
    const json = await server.mesh(["rerun", "nobody", "sync-202610131201", "-o", "json"]);
    expect(JSON.parse(json.out)).toEqual([
      {
        name: "nobody",
        outcome: "refused",
        error: { code: "not-found", message: "there is no run nobody in default" },
      },
      { name: "sync-202610131201", jobId: expect.stringMatching(/^sync-r/) },
    ]);
  });
});

describe("a pause of all schedules", () => {
  it("ends at the next 06:00 of the reader's clock, and is seen everywhere", async () => {
    await apply("daily");
    await apply("sweep", "missed: None\n");
    const printed =
      "all schedules are paused until Wed 2026-10-14 06:00:00 +02:00: database upgrade";
    const argv = ["suspend", "--all", "--until", "06:00", "--because", "database upgrade"];
    const paused = (await server.mesh(argv)).out.split("\n");
    expect(paused[0]).toBe(printed);
    expect(paused[2]).toBe("  not started at all (missed: None): default/sweep");
    await mesh("delete cronjob sweep");
    for (const line of ["status", "get cronjobs", "next", "why sync", "why sync-202610131201"]) {
      expect((await mesh(line))[0]).toBe(printed);
    }
    expect((await mesh("describe cronjob daily")).join("\n")).toMatch(
      /^all schedules +paused until Wed 2026-10-14 06:00:00 \+02:00: database upgrade$/m,
    );
    const cronJobs = (await mesh("get cronjobs")).join("\n");
    expect(cronJobs).toMatch(/^daily .* Allow +paused /m);
    expect(cronJobs).toMatch(/^sync .* Allow +suspended /m);
    const next = (await mesh("next --within 1h")).slice(2);
    const row = /^Tue 2026-10-13 14:06:00 \+02:00 +50s +(\w+) +(\w+) +every minute, 60 times$/;
    expect(next.map((line) => row.exec(line)?.slice(1))).toEqual([
      ["daily", "paused"],
      ["sync", "suspended"],
    ]);
    expect((await mesh("resume --all"))[0]).toBe("all schedules resumed");
    expect((await mesh("resume --all"))[0]).toBe("schedules were not paused");
    expect((await mesh("next"))[0]).toMatch(/^NEXT/);
    expect(await mesh("next --within 30m --schedule daily")).toHaveLength(31);
    expect((await mesh("next --within 2m --schedule daily")).slice(1)).toEqual([
      expect.stringMatching(/^Tue 2026-10-13 14:06:00 \+02:00 +50s +daily +waiting +once$/),
      expect.stringMatching(/^Tue 2026-10-13 14:07:00 \+02:00 +1m 50s +daily +waiting +once$/),
    ]);
  });

  it("records the reason given with --reason", async () => {
    const [first] = await mesh("suspend --all --reason upgrade");
    await mesh("resume --all");
    expect(first).toBe("all schedules are paused until resumed: upgrade");
  });

  it.each([
    [["suspend", "sync", "--reason", "a"], "require --all"],
    [["suspend", "--all", "--reason", "a", "--because", "b"], "cannot be used with"],
    [["suspend"], "no CronJob specified"],
    [["suspend", "sync", "--until", "06:00"], "--until, --reason and --because require --all"],
    [["suspend", "--all", "sync"], "--all takes no names"],
    [["suspend", "--all", "--until", "2026-10-13T12:00Z"], "is in the past"],
    [["suspend", "--all", "--until", "soon"], '"soon" is not a valid time'],
    [["resume", "--all", "--catch-up"], "--catch-up is for single CronJobs"],
  ])("mesh %j is refused: %s", async (argv, text) => {
    const ran = await server.mesh(argv);
    expect(ran).toMatchObject({ exitCode: 2, out: "", err: expect.stringContaining(text) });
  });
});

it("why reports what a late run waited for, and when it was due, created and begun", async () => {
  for (const name of ["sync", "daily"]) await server.client.deleteCronJob("default", name);
  for (const { state } of await server.client.jobs("default")) {
    await server.client.cancelJob("default", state.job.id);
  }
  await apply("queued", "concurrencyPolicy: Queue\n");
  await returnAt("12:06:00");
  await jobThere("queued-202610131206");
  const end = (clock: string) =>
    runNextTask(server.client, { node: "n1", exitCode: 0, passTime: () => time.goTo(at(clock)) });
  time.goTo(at("12:07:10"));
  await end("12:08:30");
  await jobThere("queued-202610131207");
  await end("12:10:00");
  const reported = (await mesh("why queued-202610131207")).join("\n");
  expect(reported).toContain("created queued-202610131207, late by 1 min 30 s");
  expect(reported).toContain(
    "due at 2026-10-13T12:07Z, created at 2026-10-13T12:08:30Z (1 min 30 s later, because " +
      "queued-202610131206 was active until 2026-10-13T12:08:30Z), begun at " +
      "2026-10-13T12:10Z (1 min 30 s later, once a worker or node took it)",
  );
  expect((await mesh("why queued")).join("\n")).toContain("queued-202610131206 was active until");
});
