import type { CronJobManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { type Bench, IMAGE, MINUTE, NOON, refusalOf, startBench } from "../support/harness.ts";
import { late } from "../support/schedules.ts";

const minutely = (name: string): CronJobManifest => ({
  kind: "CronJob",
  name,
  schedule: "* * * * *",
  jobTemplate: { image: IMAGE },
});

const good = Array.from({ length: 10 }, (_, index) => `good-${index}`);

/** Changes a stored row by hand, as a faulty tool or an older version might have left it. */
async function spoil(
  { database }: Bench,
  name: string,
  change: (row: { schedule: string; template: string }) => { schedule?: string; template?: string },
): Promise<void> {
  const schedules = database.table("schedules");
  const [row] = await database.exec(
    `select state as schedule, template from ${schedules} where name = $1`,
    [name],
  );
  const before = row as { schedule: string; template: string };
  const { schedule, template } = { ...before, ...change(before) };
  const text = `update ${schedules} set state = $1, template = $2 where name = $3`;
  await database.exec(text, [schedule, template, name]);
}

describe("one bad schedule never stops another (D1)", () => {
  const damages: readonly [string, Parameters<typeof spoil>[2], RegExp][] = [
    [
      "an unknown zone",
      ({ schedule }) => ({ schedule: schedule.replace('"UTC"', '"Mars/Olympus"') }),
      /Mars\/Olympus/,
    ],
    [
      "a bad expression",
      ({ schedule }) => ({ schedule: schedule.replace("* * * * *", "0 24 * * *") }),
      /24/,
    ],
    [
      "a state of another version",
      ({ schedule }) => ({ schedule: schedule.replace('"v":2', '"v":9') }),
      /9/,
    ],
    ["a state that is no JSON", () => ({ schedule: "{" }), /JSON/],
    [
      "a template that no Job can be made of",
      () => ({ template: '{"image":"x","backoffLimit":-1}' }),
      /backoffLimit/,
    ],
  ];

  it.each(damages)("%s: the ten others fire, and an event says why", async (_, damage, why) => {
    const bench = await startBench();
    const { mesh, advance } = bench;
    for (const name of [...good.slice(0, 5), "bad", ...good.slice(5)]) {
      await mesh.createCronJob("default", minutely(name));
    }
    await bench.settle();
    await spoil(bench, "bad", damage);
    await advance(MINUTE);
    const made = (await mesh.jobs("default")).map(({ state }) => state.job.spec.name).sort();
    expect(made).toEqual(good.map((name) => `${name}-202610131201`).sort());
    const problems = (await mesh.events({ after: 0, limit: 1000 })).filter(
      ({ type }) => type === "cronjob.problem",
    );
    expect(problems).toHaveLength(1);
    expect(problems[0]?.subject).toEqual({ kind: "cronjob", namespace: "default", name: "bad" });
    expect(problems[0]?.message).toMatch(why);
    const shown = await mesh.cronJobs("default");
    expect(shown).toHaveLength(11);
    expect(shown.filter(({ problem }) => problem !== undefined)).toHaveLength(1);
    // It is reported once, and the others go on.
    for (const _ of [1, 2]) await late(bench, 5 * MINUTE);
    expect(await mesh.jobs("default")).toHaveLength(110);
    const again = (await mesh.events({ after: problems[0]?.id ?? 0, limit: 1000 })).filter(
      ({ type }) => type === "cronjob.problem",
    );
    expect(again).toEqual([]);
  });

  it.each(damages.slice(0, 4))(
    "%s: it is listed with its problem, and can be deleted",
    async (_, damage) => {
      const bench = await startBench();
      const { mesh } = bench;
      await mesh.createCronJob("default", minutely("bad"));
      await bench.settle();
      await spoil(bench, "bad", damage);
      await bench.advance(MINUTE);
      const hourly = { ...minutely("bad"), schedule: "0 * * * *" };
      const { status, error } = await refusalOf(mesh.applyCronJob("default", hourly));
      expect([status, error.code]).toEqual([409, "cronjob.unreadable"]);
      await mesh.deleteCronJob("default", "bad");
      expect((await mesh.applyCronJob("default", hourly)).outcome).toBe("created");
    },
  );

  it("once the row is fixed it fires again, and nothing is lost", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    await mesh.createCronJob("default", minutely("bad"));
    await bench.settle();
    await spoil(bench, "bad", ({ schedule }) => ({
      schedule: schedule.replace('"UTC"', '"Nope"'),
    }));
    await bench.advance(MINUTE);
    expect((await mesh.cronJobs("default"))[0]?.problem).toMatch(/Nope/);
    await spoil(bench, "bad", ({ schedule }) => ({
      schedule: schedule.replace('"Nope"', '"UTC"'),
    }));
    await bench.advance(5 * MINUTE);
    const view = await mesh.cronJob("default", "bad");
    expect(view).not.toHaveProperty("problem");
    expect(view.schedule.lastScheduleAt).toBe(NOON + 6 * MINUTE);
    expect(await mesh.jobs("default")).toHaveLength(6);
  });
});
