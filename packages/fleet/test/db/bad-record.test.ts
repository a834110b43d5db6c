import { expect, it } from "vitest";
import { IMAGE, MINUTE, withHost } from "../support/harness.ts";

it("a damaged row of what is only shown hides no other from its list", async () => {
  const bench = await withHost();
  const { mesh, host } = bench;
  const { exec, table } = bench.database;
  await mesh.createCronJob("default", {
    kind: "CronJob",
    name: "s",
    schedule: "* * * * *",
    jobTemplate: { image: IMAGE },
  });
  await host.beat();
  await bench.advance(MINUTE);
  await host.join();
  const record = { outcome: "skipped", occurrenceAt: 0, reason: "busy" } as const;
  const place = { at: 0, module: "m", container: "c", record } as const;
  await host.send({ kind: "run", id: "1", ...place });
  for (const [name, columns] of Object.entries({
    nodes: ["labels", "status", "engine"],
    events: ["data"],
    decisions: ["evidence"],
    container_runs: ["record"],
  })) {
    for (const column of columns) await exec(`update ${table(name)} set ${column} = '{'`, []);
  }
  await bench.advance(MINUTE);
  await exec(`update ${table("jobs")} set history = '{' where id = 's-202610131201'`, []);
  await host.join();
  await host.beat();
  expect((await mesh.node("a")).status?.current).toBe(true);
  expect((await mesh.runs()).map(({ kind }) => kind)).toContain("cronjob");
  expect((await mesh.decisions("default", "s")).length).toBeGreaterThan(0);
  expect((await mesh.events({ after: 0 })).length).toBeGreaterThan(5);
  expect((await mesh.tasks("default")).length).toBeGreaterThan(0);
});
