import type { HandlerContext } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg from "pg";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { type Postgres, startPostgres } from "../src/postgres.ts";
import { freePort } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { inChromium, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { button, link, POLL, sharedBrowser } from "./job-pages.ts";
import { startNginx } from "./nginx.ts";

const TOKEN = "made-up-token";

inChromium("the dashboard on PostgreSQL, behind nginx with a path prefix and a token", () => {
  const openUrl = sharedBrowser();
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres?.stop());

  /** Signs in at `/ops/jobs`. With a `target`, nginx replaces the prefix, and decodes the path. */
  const deploy = async (schema: string, target: string) => {
    const pool = new pg.Pool({ connectionString: postgres.url });
    onTestFinished(() => pool.end());
    const provider = { isDown: true };
    const service = await startDashboardService({
      store: postgresStore(pool, { schema }),
      authorize: ({ headers }) => headers.get("authorization") === `Bearer ${TOKEN}`,
      work: {
        charge() {
          if (provider.isDown) throw new Error("the provider is down");
        },
        waits: ({ receive }: HandlerContext) => receive("go", { timeoutSeconds: 86_400 }),
      },
    });
    onTestFinished(service.stop);
    const [folder, port] = [await temporaryFolder("nginx"), await freePort()];
    onTestFinished(() => removeFolder(folder));
    const location = `location /ops/ { proxy_pass ${new URL(service.url).origin}${target}; }`;
    const nginx = await startNginx(
      folder,
      port,
      `server { listen 127.0.0.1:${port}; ${location} }`,
    );
    onTestFinished(nginx.stop);
    const { page } = await openUrl(`http://127.0.0.1:${port}/ops/jobs`);
    for (const token of ["wrong", TOKEN]) {
      await page.getByLabel(/^Access token/).fill(token);
      await page.keyboard.press("Enter");
      if (token !== TOKEN) await page.getByRole("alert").waitFor();
    }
    await waitForText(page, /^live$/);
    return { page, provider, scheduler: service.scheduler };
  };

  it.each([
    ["keeps", ""],
    ["removes", "/"],
  ])("a failed Job is found and retried if nginx %s the prefix", async (schema, target) => {
    const { page, provider, scheduler } = await deploy(schema, target);
    const ids = ["eu/../order/7", "50% off? #1", "=.", "=a=2Fb"];
    for (const id of ids) await scheduler.enqueue({ work: "charge", id, backoffLimit: 0 });
    const statuses = () => Promise.all(ids.map(async (id) => (await scheduler.job(id))?.status));
    await expect.poll(statuses, POLL).toEqual(ids.map(() => "failed"));
    provider.isDown = false;
    for (const id of ids) {
      await link(page.getByRole("navigation").first(), "Jobs").click();
      await link(page, id).click();
      await page.getByRole("heading", { name: id }).waitFor();
      await button(page, "Retry").click();
      await page.locator(".pill", { hasText: "succeeded" }).first().waitFor();
    }
    expect(await statuses()).toEqual(ids.map(() => "succeeded"));
    expect(new URL(page.url()).pathname).toBe("/ops/jobs/");
  });

  it("a skipped occurrence links to its cause", async () => {
    const { page, scheduler } = await deploy("skips", "/");
    await scheduler.apply({
      name: "s",
      schedule: "* * * * * *",
      dialect: "spring",
      concurrencyPolicy: "Skip",
      jobTemplate: { work: "waits" },
    });
    await link(page.getByRole("navigation").first(), "Schedules").click();
    await link(page.locator("li.schedule"), "s").click();
    const skipped = page.locator(".runs tbody tr").filter({ hasText: "skipped" }).first();
    await button(skipped, /Backfill/).waitFor();
    await link(skipped, /^s-\d+/).click();
    await waitForText(page, "Why it waits");
  });
});
