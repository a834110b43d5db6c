import { it, onTestFinished } from "vitest";
import { inChromium, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { button, link, sharedBrowser } from "./job-pages.ts";

inChromium("the dashboard", () => {
  const openUrl = sharedBrowser();
  const fails = (): never => {
    throw new Error("out of order");
  };
  const open = async () => {
    const service = await startDashboardService({ work: { a: fails, b: fails, c: fails } });
    onTestFinished(service.stop);
    return { ...service, ...(await openUrl(`${service.url}#/schedules`)) };
  };

  it("unfreezes a list that has emptied under the pointer", async () => {
    const { page, scheduler } = await open();
    const cards = page.getByRole("region", { name: "Needs attention" });
    const fail = (work: string) => scheduler.enqueue({ work, id: `job-${work}`, backoffLimit: 0 });
    await fail("a");
    await link(cards, "job-a").hover();
    await scheduler.delete("job-a");
    await cards.waitFor({ state: "detached" });
    await page.mouse.move(0, 0);
    for (const work of ["b", "c"]) {
      await fail(work);
      await link(cards, `job-${work}`).waitFor({ timeout: 15_000 });
    }
  });

  it("does not claim to know all that a bulk pause changed after a lost response", async () => {
    const { page, scheduler } = await open();
    for (const name of ["s1", "s2"]) {
      await scheduler.apply({ name, schedule: "0 3 1 1 *", jobTemplate: { work: "a" } });
    }
    await page.route(/s2\/suspend/, (route) => route.abort());
    await waitForText(page, "2 schedules");
    await page.getByRole("searchbox").fill("s");
    await button(page, "Pause these").click();
    await button(page, "Pause 2 schedules").click();
    await waitForText(page, "1 of 2 schedules changed before the failed request, which may have");
  });
});
