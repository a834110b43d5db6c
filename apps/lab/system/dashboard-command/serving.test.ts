import { once } from "node:events";
import { mkdir, readFile, symlink } from "node:fs/promises";
import { get } from "node:http";
import { dirname, join } from "node:path";
import { createScheduler } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { describe, expect, it, onTestFinished } from "vitest";
import { startLink } from "../../../../packages/scheduler/test/support/link.ts";
import { meshCommand } from "../../src/program.ts";
import { execute } from "../../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../../src/temporary-folder.ts";
import { POLL, seed, spawnDashboard, startCluster, startDashboard, urlWith } from "./harness.ts";

const DAY_MS = 86_400_000;

/** Unpacks the CLI's tarball beside only its declared dependencies, and returns its command. */
async function packedCommand() {
  const cwd = await temporaryFolder("packed-cli");
  onTestFinished(() => removeFolder(cwd));
  const workspace = join(meshCommand, "../..");
  const { stdout } = await execute("npm", ["pack", "--offline", workspace], { cwd });
  await execute("tar", ["-xzf", stdout.trim()], { cwd });
  const { dependencies, bin } = JSON.parse(
    await readFile(join(cwd, "package/package.json"), "utf8"),
  );
  for (const name of Object.keys(dependencies)) {
    const link = join(cwd, "node_modules", name);
    await mkdir(dirname(link), { recursive: true });
    await symlink(join(workspace, "../../node_modules", name), link);
  }
  return join(cwd, "package", bin.mesh);
}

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
        link: `${dashboard.announced.url}?token=${dashboard.announced.token}`,
        token: expect.any(String),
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
    expect((await post("queue/cancel?status=pending")).status).toBe(200);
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

  it("runs from the packed CLI", async () => {
    const { url, pool } = await createDatabase();
    await seed(pool);
    const { outcome } = spawnDashboard(
      ["-o", "json"],
      { MESH_DATABASE_URL: url },
      await packedCommand(),
    );
    const announced = JSON.parse(String(await outcome));
    expect(await (await fetch(`${announced.url}page.js`)).text()).toContain("Overview");
    const overview = await (
      await fetch(`${announced.url}api/queue/overview?token=${announced.token}`)
    ).json();
    expect(overview).toMatchObject({ counts: { pending: 1, failed: 1 } });
  });

  it("hides every --redact field from display and search", async () => {
    const { url, pool } = await createDatabase();
    const input = { password: "s3cret", card: { number: "4242-4242", brand: "visa" } };
    await (await seed(pool)).enqueue({ work: "mail", id: "pay", input });
    const dashboard = await startDashboard(url, "--redact", "pin", "--redact", "card.number");
    const details = JSON.stringify(await dashboard.get("jobs/pay"));
    expect(details).toContain("visa");
    expect(details).not.toMatch(/s3cret|4242-4242/);
    expect((await dashboard.get("queue/jobs?search=visa")).body.items).toHaveLength(1);
    expect((await dashboard.get("queue/jobs?search=s3cret")).body.items).toEqual([]);
    await expect(startDashboard(url, "--redact", "")).rejects.toThrow("usage.dashboard");
    await expect(startDashboard(url, "--redact", "password,pin")).rejects.toThrow(
      "repeat the flag",
    );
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
      const [response] = await once(
        get(`${tunnel.url}${path}?token=${announced.token}`, { headers }),
        "response",
      );
      expect(response.resume().statusCode, JSON.stringify(headers)).toBe(status);
    }
  });
});
