import type { CronJob } from "@mesh/scheduler";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import {
  doAction,
  expectAccessible,
  inChromium,
  openPage,
  startBrowser,
  waitForText,
} from "./browser.ts";
import { type ServiceOptions, startDashboardService } from "./dashboard-service.ts";
import { expectIds, gate, link, liveUpdates, recordRequests } from "./job-pages.ts";

const nightly = { name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "nightly" } };
const work = { nightly: () => undefined };

const setHidden = (page: Page, isHidden: boolean) =>
  page.evaluate(`
    Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"))`);

inChromium("the dashboard and its service", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());
  const open = async (options: ServiceOptions, schedules: readonly CronJob[] = []) => {
    const service = await startDashboardService({ work, ...options });
    onTestFinished(service.stop);
    for (const schedule of schedules) await service.scheduler.apply(schedule);
    const opened = await openPage(browser, `${service.url}#/schedules`);
    onTestFinished(() => opened.page.context().close());
    return { service, ...opened };
  };

  it("the dashboard reports since when there is no response, and comes back by itself", async () => {
    const { service, page } = await open({}, [nightly]);
    await waitForText(page, "nightly");
    const resume = await service.pause();
    await waitForText(page, /^disconnected since \d\d:\d\d$/);
    await waitForText(page, "nightly");
    const dialog = page.getByRole("dialog");
    for (const within of [page, dialog]) {
      await within.getByRole("button", { name: "Pause all" }).click();
    }
    expect(await dialog.getByRole("alert").textContent()).toBe(
      "The server is not responding. The action may still have taken effect.",
    );
    await dialog.getByRole("button", { name: "Go back" }).click();
    await resume();
    await waitForText(page, /^live$/);
    await service.scheduler.apply({ ...nightly, name: "since-then" });
    await doAction(page, "Pause all");
    await waitForText(page, "since-then");
  });

  it("a slow response is shown, and is not requested again meanwhile", async () => {
    const { service, page } = await open({});
    await service.scheduler.enqueue({ work: "nightly", id: "slow" });
    const response = gate();
    const requests = recordRequests(page, /queue\/jobs/);
    // Only the first request is ever answered.
    await page.route(/queue\/jobs/, async (route) => {
      if (requests.length === 1) await response.opened.then(() => route.continue());
    });
    await link(page, "Jobs").click();
    await liveUpdates(page);
    expect(requests).toHaveLength(1);
    response.open();
    await expectIds(page).toEqual(["slow"]);
  });

  it("a hidden tab loads nothing until it is shown", async () => {
    const { service, page } = await open({}, [nightly]);
    await waitForText(page, "nightly");
    await setHidden(page, true);
    const visible = await page.context().newPage();
    await visible.goto(service.url);
    await waitForText(visible, "nightly");
    const requests = recordRequests(page, /api\/(?!live)/);
    await service.scheduler.apply({ ...nightly, name: "since-then" });
    await liveUpdates(visible);
    expect(requests).toEqual([]);
    await setHidden(page, false);
    await waitForText(page, "since-then");
  });

  it("a reload that waits behind a slow response does not start in a hidden tab", async () => {
    const { service, page } = await open({});
    await service.scheduler.enqueue({ work: "nightly", id: "slow" });
    const response = gate();
    const requests = recordRequests(page, /queue\/jobs/);
    await page.route(/queue\/jobs/, (route) => response.opened.then(() => route.continue()));
    await link(page, "Jobs").click();
    await liveUpdates(page);
    await setHidden(page, true);
    response.open();
    await expectIds(page).toEqual(["slow"]);
    expect(requests).toHaveLength(1);
    await setHidden(page, false);
    await expect.poll(() => requests.length).toBeGreaterThan(1);
  });

  it("without schedules it reports it, and that nothing needs anybody", async () => {
    const { page, errors } = await open({});
    await waitForText(page, "There are no schedules yet.");
    await expectAccessible(page);
    await page.getByRole("link", { name: "Jobs" }).click();
    await waitForText(page, "No Jobs.");
    await expectAccessible(page);
    expect(errors).toEqual([]);
  });

  it("who may only read sees everything and has no buttons that change anything", async () => {
    const { page, service } = await open({ authorize: () => "read" }, [nightly]);
    await service.scheduler.trigger("nightly");
    await page.getByRole("link", { name: "nightly" }).click();
    await waitForText(page, "triggered");
    const names = await page.locator("button:visible").allTextContents();
    expect(names).toEqual([]);
    const refused = await page.request.post(`${service.url}api/schedules/nightly/trigger`, {
      headers: { "content-type": "application/json" },
    });
    expect(refused.status()).toBe(403);
  });

  it("names, inputs and errors are text, whatever they look like", async () => {
    const markup = `<img src="x" onerror="document.title = 'run'"><script>1</script>`;
    const { page, service } = await open({
      work: {
        [markup]: () => {
          throw new Error(markup);
        },
      },
    });
    const job = { work: markup, id: markup, input: { markup }, backoffLimit: 0 } as never;
    await service.scheduler.enqueue(job);
    await waitForText(page, `${markup}`);
    await page.getByRole("link", { name: "View Job" }).click();
    await waitForText(page, `Error: ${markup}`);
    await waitForText(page, JSON.stringify(markup));
    expect(await page.locator("img, body script").count()).toBe(0);
  });
});
