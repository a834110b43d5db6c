import { describe, expect, it } from "vitest";
import { HOUR, IMAGE, MINUTE, NOON, onlyTask, startBench, withHost } from "../support/harness.ts";
import { send } from "../support/routes.ts";
import { created, minutely } from "../support/schedules.ts";

const REPORT = "/v1/namespaces/default/cronjobs/report";

async function withSchedule() {
  const bench = await startBench();
  await bench.mesh.createCronJob("default", minutely);
  return bench;
}

describe("recovery through /v1", () => {
  it("a backfill starts what its preview lists, once, and why names the run", async () => {
    const bench = await withSchedule();
    const [from, to] = [NOON - 2 * MINUTE, NOON - MINUTE];
    const preview = await send(bench, `GET ${REPORT}/backfill?from=${from}&to=${to}`);
    expect(preview.json()).toEqual({ occurrences: [from, to] });
    expect(await bench.mesh.jobs("default")).toEqual([]);
    const backfill = async () =>
      (await send(bench, `POST ${REPORT}/backfill`, { body: { from, to } })).json().jobIds;
    const jobIds = await backfill();
    expect(jobIds).toHaveLength(2);
    expect(await backfill()).toEqual([]);
    expect((await send(bench, `GET ${REPORT}/why?at=${from}`)).json().why).toContain(jobIds[0]);
  });

  it("a failed Job needs attention until its rerun, by id, succeeds", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const { state } = await mesh.createJob("default", { kind: "Job", name: "once", image: IMAGE });
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 3 });
    expect((await send(bench, "GET /v1/attention")).json().items).toMatchObject([
      { kind: "failed", lastAt: NOON },
    ]);
    expect(await mesh.attention()).toEqual((await send(bench, "GET /api/attention")).json());
    expect(await mesh.rerun("default", state.job.id)).toEqual({ jobId: "once-rerun-1" });
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    expect(await mesh.attention()).toEqual([]);
  });

  it.each(["reason", "because"])("suspend-all with %s pauses until resume-all", async (field) => {
    const bench = await withSchedule();
    await send(bench, "POST /v1/suspend-all", { body: { until: NOON + HOUR, [field]: "upgrade" } });
    expect((await bench.mesh.about()).pause).toEqual({
      until: "2026-10-13T13:00:00.000Z",
      reason: "upgrade",
      because: "upgrade",
    });
    await bench.advance(MINUTE);
    expect(await created(bench)).toEqual([]);
    await send(bench, "POST /v1/resume-all");
    await bench.settle();
    expect(await created(bench)).toEqual([NOON + MINUTE]);
  });

  it.each([
    [`GET ${REPORT}/why?at=${NOON / 1000}`, "epoch seconds", undefined],
    [`GET ${REPORT}/why?at=2026-02-30T00:00Z`, "at must be", undefined],
    ["POST /v1/suspend-all", "pass only reason", { reason: "a", because: "b" }],
    [`GET ${REPORT}/backfill?from=${NOON}`, "/to", undefined],
    [`POST ${REPORT}/backfill`, "swap them", { from: NOON, to: NOON - HOUR }],
    [`POST ${REPORT}/backfill`, "more than 1000", { from: NOON - 24 * HOUR, to: NOON }],
    [`POST ${REPORT}/backfill?dryRun=true`, "unknown field", { from: NOON, to: NOON }],
    ["POST /v1/suspend-all", "in the future", { until: NOON }],
  ])("%s is refused: %s", async (request, message, body) => {
    const response = await send(await withSchedule(), request, { body });
    expect(response.statusCode).toBe(400);
    expect(response.json().error.message).toContain(message);
  });
});
