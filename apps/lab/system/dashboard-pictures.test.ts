import { mkdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { inChromium, openPage, startBrowser, WIDE, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { INCIDENT } from "./incident.ts";
import { startIncidentWithHistory } from "./incident-history.ts";
import { startMedia } from "./media.ts";
import { startOutage } from "./outage.ts";
import { MORNING, shopWork, writeShop } from "./shop.ts";

// `npm run screenshots` sets MESH_PICTURES to the documentation's folder.

const MAX_BYTES = 200_000;

inChromium("the documentation's screenshots", () => {
  const kept = process.env.MESH_PICTURES;
  let folder: string;
  let browser: Browser;
  beforeAll(async () => {
    folder = kept ?? (await temporaryFolder("pictures"));
    await mkdir(folder, { recursive: true });
    browser = await startBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    if (kept === undefined) await removeFolder(folder);
  });
  const open = async (service: { url: string; now: () => number }, at: string, text: string) => {
    const { page } = await openPage(browser, `${service.url}${at}`, { now: service.now() });
    await waitForText(page, text);
    await waitForText(page, /^live$/);
    return page;
  };
  const save = async (page: Page, name: string, height?: number) => {
    await page.setViewportSize({ width: WIDE, height: height ?? 400 });
    const path = join(folder, name);
    await page.screenshot({ path, fullPage: height === undefined });
    await page.context().close();
    expect((await stat(path)).size).toBeLessThan(MAX_BYTES);
  };

  it("show the schedules", async () => {
    const service = await startDashboardService({
      seed: writeShop,
      startsAt: MORNING,
      work: shopWork,
    });
    onTestFinished(service.stop);
    const schedules = await open(service, "#/schedules", "did not run 14 times");
    await schedules.locator(".strip i.failed").first().waitFor();
    await save(schedules, "schedules.png");
  });

  it("show an outage", async () => {
    const service = await startOutage();
    onTestFinished(service.stop);
    await save(await open(service, "#/overview", "next attempt"), "outage.png", 720);
  });

  it("show a queue's limits", async () => {
    const service = await startMedia();
    onTestFinished(service.stop);
    await service.scheduler.setLimits("media", { concurrency: { global: 1 } });
    await save(await open(service, "#/overview?work=thumbnail", "In the code"), "limits.png", 600);
  });

  it("show an incident and the activity before it", async () => {
    const service = await startIncidentWithHistory(kept === undefined ? 3 : 60);
    onTestFinished(service.stop);
    const overview = await open(service, "#/overview", "was declined");
    await overview.getByRole("figure").getByText("failed 300").waitFor({ timeout: 60_000 });
    await save(overview, "overview.png", 1_380);
    const jobs = await open(service, "#/jobs?status=failed", "50 of 300");
    await jobs.getByRole("list", { name: "Failures by error" }).waitFor();
    await save(jobs, "jobs.png", 871);
    await save(
      await open(service, `#/jobs/default/${INCIDENT.runningId}`, "Writing part"),
      "job.png",
    );
  });
});
