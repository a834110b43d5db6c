import { expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";
import { createDump, IMAGE, MINUTE, startScene } from "../support/problem-scenarios.ts";

const INTERVAL = { schedule: "", everySeconds: 15 };

it("get shows each kind of timing", async () => {
  const rows = [
    [INTERVAL, "every 15 seconds"],
    [{ monthlyPosition: -1 }, "1 12 * * *, only on the last matching day of the month"],
    [{ everyWeeks: 2, startAt: "2027-01-01T00:00Z" }, "1 12 * * *, every 2 weeks, from 2027"],
    [{ excludedDates: ["2026-12-24"] }, "except on 2026-12-24"],
    [{ startAt: "2027-01-01T01:00+01:00" }, "from 2027-01-01T00:00Z"],
    [
      { everyDays: 14, timezone: "Asia/Tokyo", startAt: "2027-03-05T00:00+09:00" },
      "every 14 days, from 2027-03-05T00:00+09:00",
    ],
    [{ timezone: "Asia/Tokyo", endAt: "2027-03-04T14:59:59Z" }, "until 2027-03-04T23:59:59+09:00"],
    [{ endAt: "2027-01-01T00:00Z" }, "until 2027-01-01T00:00Z"],
    [{ spreadSeconds: 600 }, "delayed by up to 10 minutes"],
  ] as const;
  const scene = await startScene();
  for (const [index, [spec]] of rows.entries()) {
    await createDump(scene, { ...spec, name: `dump${index}` });
  }
  const lines = (await scene.cli("get cronjobs -n shop")).out.split("\n");
  for (const [index, [, text]] of rows.entries()) {
    expect(lines.find((line) => line.startsWith(`dump${index} `))).toContain(text);
  }
});

it.each([
  [
    INTERVAL,
    {
      "dump-202610131200s30": "created dump-202610131200s30",
      dump: "created dump-202610131201s45",
    },
  ],
  [{ excludedDates: ["2026-10-13"] }, { "dump-202610131201": "excluded", dump: "excluded" }],
  [{ startAt: "2027-01-01T00:00Z" }, { "dump-202610131201": "2027-01-01" }],
])("with %j, why explains the occurrence", async (spec, texts) => {
  const scene = await startScene();
  await createDump(scene, { ...spec, missed: "All" });
  await scene.wait(2);
  for (const [name, text] of Object.entries(texts)) {
    expect((await scene.cli(`why ${name} -n shop`)).out, name).toContain(text);
  }
});

it("status suggests a backfill of 1000 occurrences for a long gap of an interval", async () => {
  const scene = await startScene();
  // The gap starts and ends on whole minutes, like that of a cron expression.
  const startAt = "2026-10-13T12:01Z";
  await createDump(scene, { ...INTERVAL, startAt, startingDeadlineSeconds: 1 });
  scene.clock.step(600 * MINUTE + 5000);
  await scene.host.beat();
  const [line] = /(?<=mesh )backfill .*/.exec((await scene.cli("status")).out) ?? [];
  expect(line).toContain("--from 2026-10-13T17:50:15Z --to 2026-10-13T22:00:00Z");
  expect(await scene.cli(`${line} --dry-run`)).toMatchObject({ exitCode: 0 });
});

it.each([
  { schedule: "1 12 * * *", endAt: "2026-10-01T00:00Z" },
  { schedule: "1 12 * * ? 2025", dialect: "eventbridge" },
])("apply and why do not call a schedule suspended that has ended: %j", async (timing) => {
  const scene = await startScene();
  await createDump(scene);
  const manifest = {
    name: "dump",
    ...timing,
    jobTemplate: { image: IMAGE },
  };
  const { out } = await scene.cli("apply -f - -n shop", JSON.stringify(manifest));
  expect(out).toContain("ended: no occurrence is left");
  expect(out + (await scene.cli("why dump -n shop")).out).not.toContain("suspended");
});

it("a Job's name may end like that of an interval's run", async () => {
  const scene = await startScene();
  const name = "once-202610130900s15";
  await scene.mesh.createJob("shop", { kind: "Job", name, image: IMAGE });
  expect((await scene.cli("get jobs -n shop")).out).toContain(name);
});

it.each(["@every 90s", "0 9 L * *"])("import does not report %s as changed", async (schedule) => {
  const { out, err } = await mesh(
    ["import", "crontab", "-", "--image", IMAGE, "--cron", "cronie"],
    {
      stdin: `${schedule} /bin/report\n0 2 * * * /bin/backup\n`,
    },
  );
  expect(out + err).toContain("All compared start times match.\nNot compared: ");
});
