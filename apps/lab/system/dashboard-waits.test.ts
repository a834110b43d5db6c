import type { HandlerContext } from "@mesh/scheduler";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { expectUsableInEveryLook, inChromium, waitForText } from "./browser.ts";
import { type DashboardService, startDashboardService } from "./dashboard-service.ts";
import { expectIds, link, POLL, sharedBrowser } from "./job-pages.ts";

const KEY = "<b>ada</b> 2026-10-13T12:00:00Z";
const HOUR = 3600;

const work = {
  import: ({ children }: HandlerContext) =>
    children("rows", [
      { work: "row", id: "done" },
      { work: "row", id: "later", delaySeconds: HOUR },
    ]),
  row() {},
  pair: ({ children }: HandlerContext) =>
    children("both", [{ work: "row" }, { work: "row", id: "deleted" }]),
  async approval({ receive }: HandlerContext) {
    await receive("reply", { key: KEY, timeoutSeconds: HOUR });
    await receive("sign-off", { timeoutSeconds: HOUR });
  },
  order: ({ receive }: HandlerContext) => receive("paid", { timeoutSeconds: HOUR }),
  trial: ({ step }: HandlerContext) => step("remind", () => {}, { delaySeconds: HOUR }),
};

const textOf = (page: Page, name: string) =>
  page.getByRole("region", { name, exact: true }).textContent();
const pills = (page: Page) => page.locator("main header .pill").allTextContents();

inChromium("Jobs that wait", () => {
  const openUrl = sharedBrowser();
  let service: DashboardService;
  beforeAll(async () => {
    service = await startDashboardService({ work });
    const { scheduler } = service;
    const untilItWaits = (id: string, text: string) =>
      vi.waitUntil(async () => (await scheduler.whyJob(id))?.message.includes(text), POLL);
    for (const id of ["import", "approval", "order", "trial"]) {
      await scheduler.enqueue({ work: id, id });
    }
    await untilItWaits("approval", "reply");
    await scheduler.send("approval", "reply", "yes");
    await scheduler.send("order", "<i>refund</i>", null);
    await scheduler.send("order", "paid", null);
    await scheduler.apply({
      name: "yearly",
      schedule: "0 2 1 7 *",
      jobTemplate: { work: "order" },
    });
    await untilItWaits(await scheduler.trigger("yearly"), "paid");
    await untilItWaits("approval", "sign-off");
    await untilItWaits("import", "1 of 2 children");
    await untilItWaits("trial", "remind");
    await vi.waitUntil(async () => (await scheduler.job("order"))?.status === "succeeded", POLL);
  });
  afterAll(() => service?.stop());
  const open = async (path: string, text: string): Promise<Page> => {
    const { page } = await openUrl(`${service.url}#/${path}`);
    await waitForText(page, text);
    return page;
  };

  it("are counted beside the backlog, and listed as waiting", async () => {
    const page = await open("overview", "1 queued:");
    expect(await textOf(page, "Backlog")).toBe("1 queued: 1 delayed ");
    expect(await textOf(page, "Totals")).toMatch(/^Queued 1Oldest queued –Waiting 4/);
    await expectUsableInEveryLook(page);
    await link(page, "Waiting 4").click();
    await expectIds(page).toHaveLength(4);
    const states = await page.locator(".job-table .pill").allTextContents();
    expect(states).toEqual(Array(4).fill("waiting"));
  });

  it("are waiting in a schedule's runs and as a parent", async () => {
    const runs = await open("schedules/default/yearly", "triggered");
    expect(await runs.locator(".runs .pill").allTextContents()).toEqual(["waiting"]);
    const child = await open("jobs/default/later", "History");
    expect(await pills(child)).toEqual(["queued"]);
    expect(await child.locator(".job-facts .pill").textContent()).toBe("waiting");
  });

  it("count the children that are no longer stored", async () => {
    const { scheduler } = service;
    await scheduler.enqueue({ work: "pair", id: "pair" });
    await expect.poll(() => scheduler.job("pair"), POLL).toMatchObject({ status: "succeeded" });
    await scheduler.delete("deleted");
    const page = await open("jobs/default/pair", "It waited for the 2 children");
    expect(await textOf(page, "Children")).toMatch(/2 of 2.*1 childno longer stored/);
  });

  it("show earlier waits, with a key as it was given", async () => {
    const page = await open("jobs/default/approval", 'It is waiting for the message "sign-off"');
    expect(await textOf(page, "History")).toContain(`"reply ${KEY}", and received it at`);
    expect(await textOf(page, "Completed steps")).toContain(`reply ${KEY} message received`);
    expect(await page.locator("main").textContent()).not.toMatch(/\((key|due|message)/);
    await expectUsableInEveryLook(page);
  });

  it("show the messages that they never read", async () => {
    const page = await open("jobs/default/order", "The Job ended without receiving this message.");
    expect(await pills(page)).toEqual(["succeeded", "1 unread message"]);
    expect(await textOf(page, "Unread messages")).toContain("<i>refund</i>sent");
    await expectUsableInEveryLook(page);
  });
});
