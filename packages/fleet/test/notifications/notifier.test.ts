import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createNotifier } from "../../src/notifications/notifier.ts";
import {
  advanceWith,
  type Bench,
  createVirtualClock,
  eventTypes,
  type Host,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  SECOND,
  skipWith,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";
import { type Inbox, openInbox } from "../support/receiver.ts";
import { late, minutely } from "../support/schedules.ts";

type Watched = Bench & { readonly host: Host; readonly inbox: Inbox };

/** A server with one host and one receiver, and a schedule that runs each minute. */
async function watched(
  options: Parameters<typeof startBench>[0] & { readonly wants?: object } = {},
  manifest: object = {},
): Promise<Watched> {
  const inbox = await openInbox();
  const { wants, ...rest } = options;
  const receiver = { url: inbox.url, headers: { "x-key": "k" }, ...wants };
  const bench = await startBench({ notify: [receiver], ...rest });
  const host = hostOf(bench);
  await host.join();
  await bench.mesh.createCronJob("default", { ...minutely, ...manifest });
  await bench.settle();
  return { ...bench, host, inbox };
}

/** Lets a minute pass, and ends the run that it brought. */
async function runOnce({ host, ...bench }: Watched, exitCode: number): Promise<void> {
  await skipWith(bench, host, MINUTE);
  for (const { taskId } of await host.tasks()) {
    await host.report(taskId, { status: "stopped", exitCode }, "first\nlast line\n");
  }
}

const typesOf = ({ got }: Inbox) => got.map(({ type }) => type);

it("installations with the same history send no id twice", async () => {
  const ids: string[] = [];
  for (const bench of [await watched(), await watched()]) {
    await bench.mesh.createJob("default", {
      kind: "Job",
      name: "j",
      image: IMAGE,
      backoffLimit: 0,
    });
    await runOnce(bench, 1);
    await bench.advance(MINUTE);
    expect(typesOf(bench.inbox)).toEqual(expect.arrayContaining(["job-failed", "node-lost"]));
    ids.push(...bench.inbox.got.map(({ id }) => id));
  }
  expect(new Set(ids).size).toBe(ids.length);
});

describe("which notifications are sent (S9)", () => {
  it("a run that failed is notified with its reason and its last lines", async () => {
    const bench = await watched();
    await runOnce(bench, 3);
    const [{ headers, id, ...notice } = {} as never, ...others] = bench.inbox.got;
    const message =
      "CronJob default/report has failed: report-202610131201, with exit code 3: last line";
    expect(notice).toEqual({
      type: "failed",
      message,
      namespace: "default",
      schedule: "report",
      occurrence: "2026-10-13T12:01:00.000Z",
      reason: "exit code 3: last line",
      run: "report-202610131201",
      output: "first\nlast line",
      more: 0,
      text: message,
      content: message,
      allowed_mentions: { parse: [] },
      flags: 4,
      parse: "none",
      unfurl_links: false,
      unfurl_media: false,
    });
    expect(headers).toMatchObject({ "x-key": "k", "content-type": "application/json" });
    expect(others).toEqual([]);
  });

  it("a failure has a link, and its error line even from far back, without values", async () => {
    const jobTemplate = { image: IMAGE, backoffLimit: 1, environment: { KEY: "hunter2" } };
    const settings = { publicUrl: "https://example.org/mesh" };
    const bench = await watched({ settings }, { jobTemplate, concurrencyPolicy: "Forbid" });
    await runOnce(bench, 1);
    await skipWith(bench, bench.host, MINUTE);
    const [{ taskId } = { taskId: "" }] = await bench.host.tasks();
    const text = `tar: hunter2: Cannot open\n${"./a.jpg\n".repeat(900)}tar: previous errors\n`;
    await bench.mesh.sendOutput({ node: "a", pieces: [{ of: taskId, number: 0, at: NOON, text }] });
    await bench.host.report(taskId, { status: "stopped", exitCode: 2 }, text.slice(-100));
    const reason = "the retry limit was reached: exit code 2: tar: [redacted]: Cannot open";
    expect(bench.inbox.got).toMatchObject([
      {
        reason,
        message: expect.stringContaining(`, because ${reason}`),
        url: "https://example.org/mesh/#/jobs/default/report-202610131201",
      },
    ]);
    expect((await bench.mesh.attention())[0]?.message).toMatch(/: Cannot open$/);
  });

  it("an attempt that is followed by another is not notified, nor is a success", async () => {
    const jobTemplate = { image: IMAGE, backoffLimit: 1 };
    const bench = await watched({}, { jobTemplate, concurrencyPolicy: "Forbid" });
    await runOnce(bench, 1);
    expect(bench.inbox.got).toEqual([]);
    await runOnce(bench, 0);
    await runOnce(bench, 0);
    expect(bench.inbox.got).toEqual([]);
  });

  it("the first success after a failure is notified, and no later one", async () => {
    const bench = await watched();
    for (const exitCode of [1, 1, 0, 0, 0]) await runOnce(bench, exitCode);
    expect(typesOf(bench.inbox)).toEqual(["failed", "failed", "recovered"]);
    expect(bench.inbox.got[2]?.message).toBe(
      "CronJob default/report has recovered: report-202610131203 succeeded",
    );
  });

  it("occurrences that expired are notified, those that a person suspended are not", async () => {
    const bench = await watched({}, { startingDeadlineSeconds: 30, missed: "None" });
    await bench.mesh.suspendCronJob("default", "report");
    await bench.settle();
    await late(bench, 10 * MINUTE);
    await bench.mesh.resumeCronJob("default", "report");
    await bench.settle();
    expect(bench.inbox.got).toEqual([]);
    await late(bench, 5 * MINUTE + 45 * SECOND);
    expect(typesOf(bench.inbox)).toContain("missed");
  });

  it("three skipped in a row are notified once, however many follow", async () => {
    const bench = await watched({}, { concurrencyPolicy: "Skip" });
    await skipWith(bench, bench.host, 3 * MINUTE);
    expect(bench.inbox.got).toEqual([]);
    await skipWith(bench, bench.host, 5 * MINUTE);
    expect(bench.inbox.got.map(({ message }) => message)).toEqual([
      "CronJob default/report was skipped three times in a row, the last time at 2026-10-13T12:04:00.000Z, because a run of this schedule is active",
    ]);
  });

  it("a schedule that waits for the end of a run for more than a minute is overdue", async () => {
    const bench = await watched({}, { concurrencyPolicy: "Forbid" });
    await skipWith(bench, bench.host, 3 * MINUTE - SECOND);
    expect(bench.inbox.got).toEqual([]);
    await skipWith(bench, bench.host, 10 * MINUTE);
    expect(bench.inbox.got.map(({ message }) => message)).toEqual([
      "CronJob default/report is overdue since 2026-10-13T12:02:00.000Z: a run of this schedule is active",
    ]);
  });

  it("a schedule that no server decided in time is notified as overdue, once", async () => {
    const bench = await watched();
    await late(bench, 2 * MINUTE + SECOND);
    expect(bench.inbox.got.map(({ message }) => message)).toEqual([
      "CronJob default/report is overdue since 2026-10-13T12:01:00.000Z: no server has evaluated it",
    ]);
    bench.inbox.got.length = 0;
    await skipWith(bench, bench.host, 2 * MINUTE);
    expect(bench.inbox.got).toEqual([]);
    await late(bench, 3 * MINUTE);
    expect(typesOf(bench.inbox)).toEqual(["overdue"]);
  });

  it("what is paused for maintenance is not overdue, nor is it once that is over", async () => {
    const bench = await watched();
    const { suspendAll } = bench.fleet.scheduler.dashboard.calls();
    await suspendAll({ until: NOON + 10 * MINUTE, because: "database upgrade" });
    for (let i = 0; i < 12; i += 1) await skipWith(bench, bench.host, MINUTE);
    expect(typesOf(bench.inbox)).toEqual([]);
    const runs = await bench.store.listRuns({ limit: 100 });
    expect(runs.length).toBeGreaterThanOrEqual(10);
  });

  it("a schedule that cannot be decided is notified with its problem", async () => {
    const bench = await watched({}, { timezone: "Europe/Berlin" });
    const { database } = bench;
    const schedules = database.table("schedules");
    const [row] = await database.exec(`select state from ${schedules}`, []);
    const state = String(row?.state).replace("Europe/Berlin", "Europe/Atlantis");
    await database.exec(`update ${schedules} set state = $1`, [state]);
    await skipWith(bench, bench.host, MINUTE);
    expect(bench.inbox.got.map(({ reason }) => reason)).toEqual([
      expect.stringContaining("Europe/Atlantis"),
    ]);
  });

  it.each([
    [{ on: ["missed"] }, 0],
    [{ on: ["failed"] }, 1],
    [{ namespaces: ["team-*"] }, 0],
    [{ namespaces: ["de*"], schedules: ["backup", "rep*t"] }, 1],
    [{ schedules: ["repor"] }, 0],
  ])("a receiver that wants %j gets %i", async (wants, count) => {
    const bench = await watched({ wants });
    await runOnce(bench, 1);
    expect(bench.inbox.got).toHaveLength(count);
  });
});

describe("a notification is sent until it is accepted (S9)", () => {
  it("a receiver that returns 500 is retried, with growing pauses, and then no more", async () => {
    const bench = await watched({}, { schedule: "1 12 * * *" });
    bench.inbox.status = 500;
    await runOnce(bench, 1);
    await advanceWith(bench, bench.host, 80 * SECOND);
    // After 5, 10, 20 and 40 seconds.
    expect(bench.inbox.got).toHaveLength(5);
    expect(new Set(bench.inbox.got.map(({ id }) => id)).size).toBe(1);
    expect((await eventTypes(bench)).filter((type) => type === "cronjob.not-notified")).toEqual([
      "cronjob.not-notified",
    ]);
    bench.inbox.status = 204;
    await skipWith(bench, bench.host, 10 * MINUTE);
    expect(bench.inbox.got).toHaveLength(6);
  });

  it("a receiver that does not respond times out, and is retried", async () => {
    const bench = await watched({ notify: [] });
    const timeoutMs = 123 * SECOND;
    const receivers = [{ url: bench.inbox.url, headers: {} }];
    const notifier = createNotifier(bench.fleet, receivers, timeoutMs);
    await notifier.open();
    // The timeout fires once the request has arrived. Fake timers would also stop those of fetch.
    const timers = vi.spyOn(globalThis, "setTimeout");
    onTestFinished(() => timers.mockRestore());
    bench.inbox.respond = () => timers.mock.calls.find(([, ms]) => ms === timeoutMs)?.[0]();
    await runOnce(bench, 1);
    const next = await notifier.pass();
    expect(next).toBe(bench.clock.now() + 5 * SECOND);
    bench.inbox.respond = undefined;
    for (const more of [5, 5, 30]) {
      bench.clock.pass(more * SECOND);
      await notifier.pass();
    }
    expect(typesOf(bench.inbox)).toEqual(["failed", "failed"]);
  });

  it("a schedule that fails each second is notified once a minute, the rest counted", async () => {
    const bench = await watched({}, { schedule: "0 0 1 1 *" });
    for (let i = 0; i < 13; i += 1) {
      await bench.mesh.triggerCronJob("default", "report", { id: `t${i}` });
      await bench.settle();
      for (const { taskId } of await bench.host.tasks())
        await bench.host.report(taskId, { status: "stopped", exitCode: 1 });
      await advanceWith(bench, bench.host, SECOND);
    }
    expect(bench.inbox.got.map(({ more }) => more)).toEqual([0]);
    await skipWith(bench, bench.host, 5 * MINUTE);
    expect(bench.inbox.got.map(({ more }) => more)).toEqual([0, 11]);
    expect(bench.inbox.got[1]?.text).toMatch(/report-tt12, .* \(and 11 more\)$/);
  });

  it("a server that dies between failure and notification sends it once it is back", async () => {
    const file = `${temporaryFolder()}/mesh.db`;
    const clock = createVirtualClock(NOON);
    const bench = await watched({ file, clock });
    await advanceWith(bench, bench.host, MINUTE);
    const [task] = await bench.host.tasks();
    const report = { status: "stopped", exitCode: 1 } as const;
    const ended = {
      kind: "task",
      id: "r",
      at: clock.now(),
      taskId: task?.taskId as string,
      report,
    };
    // What is acknowledged is on disk. Nothing passes after it.
    await bench.mesh.report({ node: "a", reports: [ended as never] });
    await bench.stop();
    expect(bench.inbox.got).toEqual([]);
    clock.pass(10 * SECOND);
    const notify = [{ url: bench.inbox.url, headers: {} }];
    const again = await startBench({ file, clock, notify });
    expect(typesOf(bench.inbox)).toEqual(["failed"]);
    await hostOf(again).beat();
    await advanceWith(again, hostOf(again), MINUTE);
    expect(typesOf(bench.inbox)).toEqual(["failed"]);
  });

  it("nothing is queued without receivers", async () => {
    const bench = await watched({ notify: [] });
    await runOnce(bench, 1);
    const { database } = bench;
    for (const table of ["happenings", "alerts", "messages"]) {
      expect(await database.exec(`select * from ${database.table(table)}`, [])).toEqual([]);
    }
  });
});
