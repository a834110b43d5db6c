import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import packageFile from "../../package.json" with { type: "json" };
import { listProblems } from "../../src/problems/list.ts";
import {
  advanceWith,
  type Bench,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  onlyTask,
  refusalOf,
  SECOND,
  withHost,
} from "../support/harness.ts";
import { minutely } from "../support/schedules.ts";

async function scrape({ app }: Bench): Promise<string> {
  const response = await app.inject({ url: "/metrics", headers: { host: "127.0.0.1" } });
  expect(response.statusCode).toBe(200);
  expect(response.headers["content-type"]).toBe("text/plain; version=0.0.4; charset=utf-8");
  return response.body;
}

/** A server on which something has happened. */
async function busy(): Promise<Bench> {
  const bench = await withHost();
  const { mesh, host } = bench;
  await mesh.createCronJob("default", minutely);
  for (const exitCode of [1, 0]) {
    await advanceWith(bench, host, MINUTE);
    for (const { taskId } of await host.tasks())
      await host.report(taskId, { status: "stopped", exitCode });
  }
  const job = { kind: "Job", image: IMAGE } as const;
  const resources = { cpu: "500m", memory: "1Gi" };
  await mesh.createJob("default", { ...job, name: "small", resources });
  await host.tasks();
  await mesh.createJob("default", { ...job, name: "large", resources: { cpu: "64" } });
  await hostOf(bench, "b").join();
  await advanceWith(bench, host, 40 * SECOND);
  await refusalOf(mesh.job("default", "nope"));
  return bench;
}

/** The series that make a sample rule about problems, lateness or health fire. */
async function alarming(bench: Bench): Promise<readonly string[]> {
  const watched = /^mesh_(problems|health_problems|\w+_(overdue|waiting)_seconds)\b.* (?!0$)\S+$/gm;
  return (await scrape(bench)).match(watched) ?? [];
}

const lateness = async (bench: Bench) =>
  (await alarming(bench)).filter((series) => !series.startsWith("mesh_problems"));

describe("a planned pause fires no sample alert", () => {
  const schedules = [
    { ...minutely, name: "all" },
    { ...minutely, name: "latest", missed: "Latest" },
    { ...minutely, name: "none", missed: "None" },
    { ...minutely, name: "deadline", startingDeadlineSeconds: 30 },
    { ...minutely, name: "interval", schedule: "", everySeconds: 120 },
  ] as const;
  const post = async ({ app }: Bench, url: string, payload: object = {}) => {
    const response = await app.inject({ method: "POST", url, payload });
    expect(response.statusCode).toBe(200);
  };
  const each = (action: string) => async (bench: Bench) => {
    for (const { name } of schedules) {
      await post(bench, `/v1/namespaces/default/cronjobs/${name}/${action}`);
    }
  };
  const all = (action: string, body?: object) => (bench: Bench) =>
    post(bench, `/v1/${action}-all`, body);
  const until = new Date(NOON + 6 * MINUTE).toISOString();
  /** After a pause of all, these schedules have missed occurrences that never run. */
  const dropping = ["deadline", "interval", "latest", "none"];

  it.each([
    ["of all schedules, until they are resumed", all("suspend"), all("resume"), dropping],
    ["of all schedules, which ends by itself", all("suspend", { until }), async () => {}, dropping],
    ["of each schedule", each("suspend"), each("resume"), []],
  ])("%s", async (_, suspend, resume, missed) => {
    const bench = await withHost();
    for (const schedule of schedules) await bench.mesh.createCronJob("default", schedule);
    await suspend(bench);
    await advanceWith(bench, bench.host, 6 * MINUTE - SECOND);
    expect(await alarming(bench)).toEqual([]);
    bench.clock.pass(SECOND);
    await resume(bench);
    expect(await lateness(bench)).toEqual([]);
    await bench.settle();
    expect(await lateness(bench)).toEqual([]);
    // A scrape can repeat the previous one's problems, which are cached for some real time.
    const problems = await listProblems(bench.fleet, { isFresh: true });
    expect(problems.map(({ kind, schedule }) => `${kind} ${schedule}`).sort()).toEqual(
      missed.map((name) => `missed ${name}`),
    );
  });

  it("a schedule that is not evaluated afterwards is late from the pause's end", async () => {
    const bench = await withHost();
    await bench.mesh.createCronJob("default", minutely);
    await all("suspend", { until })(bench);
    await advanceWith(bench, bench.host, 6 * MINUTE - SECOND);
    bench.clock.pass(4 * SECOND);
    expect(await alarming(bench)).toEqual(["mesh_schedules_overdue_seconds 3"]);
  });
});

describe("Prometheus metrics (S9)", () => {
  it("show what runs did, what waits, and what nodes have", async () => {
    const text = await scrape(await busy());
    for (const line of [
      'mesh_runs_total{namespace="default",outcome="succeeded"} 1',
      'mesh_runs_total{namespace="default",outcome="failed"} 1',
      'mesh_runs_total{namespace="default",outcome="expired"} 0',
      'mesh_schedule_late_seconds_bucket{le="0.1"} 2',
      'mesh_jobs{namespace="default",status="running"} 1',
      'mesh_jobs{namespace="default",status="waiting"} 1',
      'mesh_jobs_waiting_seconds{namespace="default"} 40',
      'mesh_nodes{state="ready"} 1',
      'mesh_nodes{state="lost"} 1',
      'mesh_capacity{resource="cpu"} 4',
      'mesh_used{resource="cpu"} 0.5',
      'mesh_used{resource="memory"} 1073741824',
      'mesh_http_requests_total{method="GET",route="/v1/namespaces/:ns/jobs/:name",status="404"} 1',
      "mesh_schedules_overdue_seconds 0",
      "mesh_health_problems 0",
      `mesh_info{version="${packageFile.version}",zone_data="${process.versions.tz}"} 1`,
    ]) {
      expect(text.split("\n")).toContain(line);
    }
  });

  it("what has gone is gone from the next scrape", async () => {
    const bench = await busy();
    await scrape(bench);
    await bench.mesh.deleteJob("default", "large");
    expect(await scrape(bench)).not.toContain('status="waiting"');
  });

  it("a database that cannot be used leaves the metrics that need none", async () => {
    const bench = await busy();
    await bench.fleet.database.exec(`drop table ${bench.fleet.database.table("probes")}`, []);
    bench.clock.pass(MINUTE);
    const text = await scrape(bench);
    expect(text).toContain("mesh_health_problems 1");
    expect(text).toContain("process_resident_memory_bytes");
  });

  it("the first scrape after a failure has a series on which a rule alerts at once", async () => {
    const bench = await withHost();
    await bench.mesh.createJob("default", {
      kind: "Job",
      name: "j",
      image: IMAGE,
      backoffLimit: 0,
    });
    await bench.host.report(await onlyTask(bench.host), { status: "stopped", exitCode: 1 });
    expect(await scrape(bench)).toContain(
      'mesh_problems{kind="failed",namespace="default",name=""} 1',
    );
    const rules = new URL("../../../../docs/operate/prometheus-rules.yaml", import.meta.url);
    expect(readFileSync(rules, "utf8")).toMatch(
      /\(mesh_problems\{kind="failed"\}\) > 0\n +annotations/,
    );
  });

  it.each(["prometheus-rules.yaml", "grafana-dashboard.json"])(
    "docs/operate/%s asks only for metrics and labels that exist",
    async (name) => {
      const page = readFileSync(
        new URL(`../../../../docs/operate/${name}`, import.meta.url),
        "utf8",
      );
      const text = await scrape(await busy());
      const asked = new Set(page.match(/\b(mesh|process|nodejs)_\w+/g));
      expect(asked.size).toBeGreaterThan(4);
      const known = new Set(Array.from(text.matchAll(/^# TYPE (\w+)/gm), ([, one]) => one));
      const base = (one: string) => one.replace(/_(bucket|sum|count)$/, "");
      expect([...asked].filter((one) => !known.has(one) && !known.has(base(one)))).toEqual([]);
      for (const [, figure, label] of page.matchAll(/\b(mesh_\w+)\{(\w+="\w+")\}/g)) {
        // Its series exist only while there is such a problem.
        if (figure === "mesh_problems") continue;
        expect(text).toMatch(new RegExp(`^${figure}\\{[^}]*${label}`, "m"));
      }
    },
  );
});
