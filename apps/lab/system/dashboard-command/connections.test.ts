import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { startLink } from "../../../../packages/scheduler/test/support/link.ts";
import { findProgram, freePort, startService } from "../../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../../src/temporary-folder.ts";
import { POLL, seed, startCluster, startDashboard, urlWith } from "./harness.ts";

const CLEAN_EXIT = { exitCode: 0, stderr: "" };

async function expectReadOnly(url: string) {
  const dashboard = await startDashboard(url);
  await dashboard.expectEveryView();
  expect((await dashboard.get("about")).body.isReadOnly).toBe(true);
  expect((await dashboard.post("jobs/queued/cancel")).status).toBe(403);
  return dashboard;
}

async function behindPgBouncer(url: string) {
  const [folder, port] = [await temporaryFolder("pgbouncer"), String(await freePort())];
  onTestFinished(() => removeFolder(folder));
  const settings = [
    "[databases]",
    `* = host=127.0.0.1 port=${new URL(url).port} user=mesh`,
    "[pgbouncer]",
    "listen_addr = 127.0.0.1",
    `listen_port = ${port}`,
    "unix_socket_dir =",
    "pool_mode = transaction",
    "auth_type = any",
  ];
  await chmod(folder, 0o755);
  await writeFile(join(folder, "config.ini"), settings.join("\n"));
  const pooler = await startService({
    command: (await findProgram("pgbouncer", ["/usr/sbin"])) ?? "pgbouncer",
    // PgBouncer refuses to run as root.
    arguments: [...(process.getuid?.() === 0 ? ["-u", "nobody"] : []), join(folder, "config.ini")],
    logFile: join(folder, "log"),
  });
  onTestFinished(pooler.kill);
  await expect.poll(pooler.log, POLL).toContain("process up");
  return urlWith(url, { port });
}

describe.skipIf(!process.env.MESH_TEST_POSTGRES_URL)("mesh dashboard", () => {
  const createDatabase = startCluster();

  it("is read-only for a role that has only SELECT", async () => {
    const { url, pool, sql } = await createDatabase();
    await seed(pool);
    await sql(`create role reader login; grant usage on schema mesh to reader;
      grant select on all tables in schema mesh to reader`);
    await expectReadOnly(urlWith(url, { username: "reader" }));
  });

  it("streams in a read-only session without reconnecting", async () => {
    const { url, pool, sql } = await createDatabase();
    await seed(pool);
    const dashboard = await expectReadOnly(`${url}?options=-c default_transaction_read_only=on`);
    const [{ now }] = await sql("select now()::text");
    await dashboard.get("about");
    const next = await dashboard.openStream();
    await next();
    const kept = await sql(`select from pg_stat_activity where datname = current_database()
      and application_name = 'mesh-dashboard' and backend_start < '${now}' and query_start > '${now}'`);
    expect(kept).not.toEqual([]);
    expect(await dashboard.stop()).toEqual(CLEAN_EXIT);
  });

  it("reads, writes and streams through PgBouncer", async () => {
    const { url, pool } = await createDatabase();
    await seed(pool);
    const dashboard = await startDashboard(await behindPgBouncer(url));
    const next = await dashboard.openStream();
    await Promise.all([dashboard.expectEveryView(), dashboard.expectEveryView(), next()]);
    expect((await dashboard.post("jobs/queued/cancel")).body).toEqual({ cancelled: true });
    expect(await dashboard.stop()).toEqual(CLEAN_EXIT);
  });

  it("returns 503 during an outage, recovers, and exits while the database hangs", async () => {
    const { url, pool } = await createDatabase();
    await seed(pool);
    const link = await startLink(Number(new URL(url).port));
    onTestFinished(link.stop);
    const dashboard = await startDashboard(urlWith(url, { port: new URL(link.url).port }));
    const next = await dashboard.openStream();
    await link.cut();
    expect((await dashboard.get("counts")).status).toBe(503);
    await link.restore();
    await Promise.all([dashboard.expectEveryView(), next()]);
    await link.stall(1_000);
    expect(await dashboard.stop()).toEqual(CLEAN_EXIT);
  });

  // Last, because the cluster stays a standby.
  it("survives a restart of the database, and serves a hot standby", async () => {
    const { url, pool, sql } = await createDatabase();
    await seed(pool);
    const running = await startDashboard(url);
    await running.openStream();
    const [{ folder, pid }] = await sql(
      "select current_setting('data_directory') as folder, pg_backend_pid() as pid",
    );
    await writeFile(join(folder, "standby.signal"), "");
    await chmod(join(folder, "standby.signal"), 0o666);
    // PostgreSQL restarts when one of its backends crashes.
    process.kill(pid, "SIGKILL");
    await expect.poll(() => sql("select where pg_is_in_recovery()"), POLL).toHaveLength(1);
    await expect.poll(() => running.get("counts"), POLL).toMatchObject({ status: 200 });
    expect((await running.post("jobs/queued/cancel")).body.error.code).toBe("notWritable");
    expect(await running.stop()).toEqual(CLEAN_EXIT);
    const onStandby = await expectReadOnly(url);
    await onStandby.openStream();
    expect(await onStandby.stop()).toEqual(CLEAN_EXIT);
  });
});
