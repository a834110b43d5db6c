import { expect, it, onTestFinished } from "vitest";
import { openPast } from "../../../packages/scheduler/test/support/history.ts";
import {
  doAction,
  expectUsableInEveryLook,
  inChromium,
  openPage,
  startBrowser,
  waitForText,
} from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";

const HOUR = 3_600_000;
const NOW = Date.parse("2026-12-17T07:00Z");

/** At 02:00 the runs of 157 keys fail for one reason and 2 for another. Three keys miss 05:00. */
async function writeOutage(file: string): Promise<void> {
  let started = 0;
  const past = await openPast(file, NOW - 6 * HOUR, {
    bill() {
      started += 1;
      if (started <= 157) return { ms: 900, fault: `Error: HTTP 503, request r${started}` };
      return { ms: 900, fault: started <= 159 ? "Error: the card was declined" : undefined };
    },
  });
  const jobTemplate = { work: "bill" };
  for (let i = 0; i < 500; i += 1) {
    await past.apply({ name: "invoice", key: `tenant-${i}`, schedule: "0 2 * * *", jobTemplate });
  }
  for (const key of ["eu", "uk", "us"]) {
    await past.apply({ name: "digest", key, schedule: "0 5 * * *", missed: "None", jobTemplate });
  }
  await past.apply({ name: "report", schedule: "0 12 * * *", jobTemplate });
  await past.live(NOW - 4 * HOUR);
  await past.end();
}

async function openOutage(view: string) {
  const work = { bill: () => undefined };
  const service = await startDashboardService({ seed: writeOutage, startsAt: NOW, work });
  onTestFinished(service.stop);
  const browser = await startBrowser();
  onTestFinished(() => browser.close());
  return { service, ...(await openPage(browser, `${service.url}#/${view}`, { now: NOW })) };
}

inChromium("the dashboard with 500 keyed schedules after an outage", () => {
  it("has one card for each name and error, which lists and repairs its keys", async () => {
    const { service, page, errors } = await openOutage("overview");
    const cards = page.locator(".needs > article");
    await waitForText(page, "digest did not run for 3 keys");
    expect(await cards.count()).toBe(3);
    const outage = cards.filter({ hasText: "invoice failed for 157 keys" });
    expect(await outage.textContent()).toContain("Error: HTTP 503, request *");

    await outage.getByRole("button", { name: "Show keys" }).click();
    const members = outage.getByRole("article");
    await expect.poll(() => members.count()).toBe(10);
    await expectUsableInEveryLook(page);
    const label = (await members.last().locator("strong").textContent()) ?? "";
    await outage.getByRole("searchbox").fill(label.slice("invoice (".length, -1));
    await expect.poll(() => members.first().textContent()).toContain(label);

    expect((await doAction(page, "Retry 157 latest runs")).did).toBe("157 Jobs retried.");
    expect((await doAction(page, "Backfill 3 schedules")).did).toBe("3 runs created.");
    await expect.poll(() => cards.count(), { timeout: 30_000 }).toBe(1);
    expect(await cards.textContent()).toContain("invoice failed for 2 keys");
    expect((await service.scheduler.counts()).bill?.failed).toBe(2);
    expect(errors).toEqual([]);
  });

  it("folds the keys under their name, opens them and finds one", async () => {
    const { service, page, errors } = await openOutage("schedules");
    await service.scheduler.suspend("invoice", { key: "tenant-7" });
    const rows = page.locator("li.schedule");
    const invoice = rows.filter({ hasText: "500 keys" });
    await invoice.getByText("159 need attention").waitFor();
    await invoice.getByText("1 paused").waitFor();
    expect(await rows.count()).toBe(3);

    await invoice.getByRole("button").click();
    await rows.getByRole("link", { name: "invoice (tenant-0)" }).waitFor();
    await expectUsableInEveryLook(page);
    await invoice.getByRole("button").click();
    await expect.poll(() => rows.count()).toBe(3);

    await page.getByRole("searchbox").fill("tenant-32");
    await waitForText(page, "11 of 504 schedules");
    await rows.getByRole("link", { name: "invoice (tenant-321)" }).click();
    await page.getByRole("heading", { name: "invoice (tenant-321)" }).waitFor();
    expect(errors).toEqual([]);
  });
});
