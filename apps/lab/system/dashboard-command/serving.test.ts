import { once } from "node:events";
import { get } from "node:http";
import { createScheduler } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { describe, expect, it, onTestFinished } from "vitest";
import { startLink } from "../../src/link.ts";
import { POLL, seed, spawnDashboard, startCluster, startDashboard, urlWith } from "./harness.ts";

const DAY_MS = 86_400_000;

describe.skipIf(!process.env.MESH_TEST_POSTGRES_URL)("mesh dashboard", () => {
  const createDatabase = startCluster();

  it.each(["SIGINT", "SIGTERM"] as const)(
    "leaves overdue work and expired Jobs alone, and exits on %s with a stream open",
    async (signal) => {
      const { url, pool, contents } = await createDatabase();
      await seed(pool, { schema: "user", now: () => Date.now() - 100 * DAY_MS });
      const before = await contents();
      const dashboard = await startDashboard(urlWith(url, { password: "pw" }), "--schema", "user");
      expect(dashboard.announced).toEqual({
        url: expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+\/$/),
        database: url.split("@")[1],
        schema: "user",
        isReadOnly: false,
      });
      const next = await dashboard.openStream();
      await dashboard.expectEveryView();
      await next();
      expect((await dashboard.get("workers")).body).toEqual([]);
      expect(await dashboard.stop(signal)).toEqual({ exitCode: 0, stderr: "" });
      expect(await contents()).toEqual(before);
    },
  );

  it("prefers the flag to the variable, and ignores the fleet's variables", async () => {
    const { url, pool } = await createDatabase();
    await seed(pool);
    const env = { MESH_DATABASE_URL: "jobs.db", MESH_CONTEXT: "gone", MESH_SERVER: "invalid" };
    const line = await spawnDashboard(["--database-url", url], env).outcome;
    const page = await fetch(String(line).replace(/^dashboard:? +/, ""));
    expect(await page.text()).toContain("<title>Mesh");
  });

  it("retries and cancels without shortening the service's retention", async () => {
    const { url, pool, sql } = await createDatabase();
    await seed(pool);
    const { post } = await startDashboard(url);
    expect((await post("jobs/failed/retry")).body).toEqual({ retried: true });
    expect((await post("jobs/failed/cancel")).body).toEqual({ cancelled: true });
    expect((await post("cancel-many?work=mail")).status).toBe(200);
    const statusesAfter = async (days: number) => {
      const now = () => Date.now() + days * DAY_MS;
      const store = postgresStore(pool, { now });
      const service = createScheduler({ store, keepDays: { jobs: 30 }, work: { mail() {} } });
      await service.start();
      await expect
        .poll(() => sql(`select from mesh.jobs where wake_at < ${now()}`), POLL)
        .toEqual([]);
      const jobs = [await service.job("failed"), await service.job("queued")];
      await service.stop();
      return jobs.map((job) => job?.status);
    };
    expect(await statusesAfter(29)).toEqual(["cancelled", "cancelled"]);
    expect(await statusesAfter(31)).toEqual([undefined, undefined]);
  });

  it("refuses changes with --read-only", async () => {
    const { url, pool } = await createDatabase();
    const service = await seed(pool);
    const { post } = await startDashboard(url, "--read-only");
    expect((await post("jobs/queued/cancel")).status).toBe(403);
    expect((await service.job("queued"))?.status).toBe("pending");
  });

  it("serves a tunnel's port, but no other host name or site", async () => {
    const { url, pool } = await createDatabase();
    await seed(pool);
    const { announced } = await startDashboard(url);
    const tunnel = await startLink(Number(new URL(announced.url).port));
    onTestFinished(tunnel.stop);
    for (const [path, headers, status] of [
      ["/api/counts", { origin: tunnel.url, "sec-fetch-site": "same-origin" }, 200],
      ["/api/counts", { host: "localhost:9000" }, 200],
      ["/api/counts", { host: "[::1]:9000" }, 200],
      ["/", { "sec-fetch-site": "cross-site" }, 200],
      ["/", { host: "shop.example" }, 403],
      ["/api/counts", { host: "localhost.shop.example" }, 403],
      ["/api/counts", { host: "127.0.0.1.shop.example:7380" }, 403],
      ["/api/counts", { origin: "http://shop.example" }, 403],
      ["/api/counts", { "sec-fetch-site": "same-site" }, 403],
    ] as const) {
      const [response] = await once(get(tunnel.url + path, { headers }), "response");
      expect(response.resume().statusCode, JSON.stringify(headers)).toBe(status);
    }
  });
});
