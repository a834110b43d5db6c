import { expect, it, onTestFinished } from "vitest";
import { openPast } from "../../../packages/scheduler/test/support/history.ts";
import { inChromium, openPage, startBrowser, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";

const COUNT = 10_000;
const nameOf = (number: number): string => `job-${String(number).padStart(4, "0")}`;

async function writeMany(file: string): Promise<void> {
  const past = await openPast(file, Date.now(), {});
  const jobTemplate = { work: "nightly" };
  const all = Array.from({ length: COUNT }, (_, i) => i);
  await Promise.all(
    all.map((i) => past.apply({ name: nameOf(i), schedule: `${i % 60} 2 * * *`, jobTemplate })),
  );
  await past.end();
}

inChromium("the dashboard with ten thousand schedules", () => {
  it("shows the first before it has read all, scrolls to the last, and finds one by its name", async () => {
    const service = await startDashboardService({
      seed: writeMany,
      work: { nightly: () => undefined },
    });
    onTestFinished(service.stop);
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page, errors } = await openPage(browser, `${service.url}#/try`);
    const { promise: isSeen, resolve: goOn } = Promise.withResolvers<void>();
    await page.route(/\/api\/schedules\?.*after=/, async (route) => {
      await isSeen;
      await route.continue();
    });
    const row = (number: number) => page.getByRole("link", { name: nameOf(number) });
    await page.getByRole("link", { name: "Schedules" }).click();
    await row(0).waitFor();
    await waitForText(page, "1000 schedules");
    goOn();
    await waitForText(page, "10000 schedules");

    const elements = () => page.locator("*").count();
    expect(await elements()).toBeLessThan(2_500);
    await page.keyboard.press("End");
    await row(COUNT - 1).waitFor();
    expect(await row(0).count()).toBe(0);
    expect(await elements()).toBeLessThan(2_500);

    await page.getByRole("searchbox").fill("b-7321");
    await waitForText(page, "1 of 10000 schedules");
    await row(7321).click();
    await waitForText(page, "02:01 every day");
    expect(errors).toEqual([]);
  });
});
