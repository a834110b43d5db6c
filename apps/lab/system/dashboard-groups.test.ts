import { createScheduler, defineWork } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import type { Page } from "playwright-core";
import { expect, it, onTestFinished } from "vitest";
import { doAction, expectAccessible, inChromium, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { button, link, POLL, sharedBrowser } from "./job-pages.ts";

const hang = () => new Promise(() => {});
const work = {
  sync: defineWork({ concurrency: { global: 2, perGroup: 1 }, handler: hang }),
  mail: hang,
};

const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const jobsOf = (group: string, length: number, name = "sync") =>
  Array.from({ length }, () => ({ work: name, group }));

inChromium("the groups and workers in the dashboard", () => {
  const openUrl = sharedBrowser();
  /** Two small groups hold both slots of `sync`, and `acme` has 90 of its 100 queued Jobs. */
  const open = async (hash: string) => {
    const service = await startDashboardService({ work });
    onTestFinished(service.stop);
    const { scheduler } = service;
    await scheduler.enqueueMany([...jobsOf("tenant-1", 7), ...jobsOf("tenant-2", 5)]);
    await expect.poll(() => scheduler.counts(), POLL).toMatchObject({ sync: { running: 2 } });
    await scheduler.enqueueMany(jobsOf("acme", 90));
    return { ...service, ...(await openUrl(`${service.url}${hash}`)) };
  };

  it("refuses a group that no Job has, unless it is meant to have none yet", async () => {
    const { page, scheduler } = await open("#/overview?work=sync");
    const dialog = page.getByRole("dialog");
    const refusalOf = async (action: string, group: string) => {
      await dialog.getByLabel("Group name").fill(group);
      await button(dialog, action).click();
      return dialog.getByRole("alert").textContent();
    };
    const unknown = 'No Job of sync has the group "Tenant-1". Did you mean "tenant-1"?';
    await button(page, "Set a group's limits").click();
    await dialog.getByLabel("at a time").fill("2");
    expect(await refusalOf("Set a group's limits", "Tenant-1")).toBe(unknown);
    expect((await scheduler.groupLimits("sync")).items).toEqual([]);
    await button(dialog, "Go back").click();

    await button(page, "Pause a group").click();
    expect(await refusalOf("Pause a group", "  ")).toBe("Enter the name of the group.");
    expect(await refusalOf("Pause a group", "Tenant-1")).toBe(unknown);
    await dialog.getByLabel("no Jobs yet").check();
    await button(dialog, "Pause a group").click();
    await waitForText(page, "Paused group Tenant-1, which has no Jobs yet.");
    const { did } = await doAction(page, "Pause a group", { "Group name": "tenant-2 " });
    expect(did).toBe("Paused group tenant-2.");
  });

  it.each(["hover", "focus"] as const)("holds the busiest groups still on %s", async (aim) => {
    const { page, scheduler } = await open("#/overview?work=sync");
    const groups = region(page, "Busiest groups");
    const names = () => groups.locator("tbody th a").allTextContents();
    await button(groups, "Pause group tenant-1")[aim]();
    await scheduler.enqueueMany([...jobsOf("tenant-2", 200), ...jobsOf("new", 300)]);
    await link(groups, "204").waitFor();
    expect(await names()).toEqual(["acme", "tenant-1", "tenant-2"]);
    await page.getByRole("heading", { name: "sync" }).click();
    await expect.poll(names, POLL).toEqual(["new", "tenant-2", "acme", "tenant-1"]);
  });

  it("shows a group's own limit where it holds Jobs back", async () => {
    const { page, scheduler } = await open("#/workers");
    await scheduler.setLimits("mail", { concurrency: { perGroup: 3 } }, { group: "gold" });
    await scheduler.enqueueMany(jobsOf("gold", 5, "mail"));
    await page.evaluate("location.hash = '#/overview?work=mail'");
    await link(region(page, "Busiest groups"), "gold").waitFor();
    expect(await region(page, "Limits").textContent()).not.toContain("has no limits");
    expect(await region(page, "Limits").textContent()).toContain("Group gold: 3 at a time");
    expect(await region(page, "Busiest groups").textContent()).toContain("3 at a time");
    await expectAccessible(page);
  });

  it("says beside a field of the limits what is wrong with it", async () => {
    const { page } = await open("#/overview?work=sync");
    await button(page, "Edit limits").click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("per process").fill("1.5");
    await button(dialog, "Set limits of sync").click();
    expect(await dialog.getByRole("alert").textContent()).toBe(
      "Enter a whole number from 1 to 100,000.",
    );
    expect(await dialog.locator("[aria-invalid=true]:focus").getAttribute("name")).toBe(
      "perProcess",
    );
  });

  it("keeps a search for handlers through Back and a change of the range", async () => {
    const { page, scheduler } = await open("#/overview");
    await scheduler.enqueueMany([..."abcdefghij"].map((name) => ({ work: `other-${name}` })));
    await page.getByRole("searchbox").fill("mai");
    await button(page, "Day").click();
    await link(page, "mail").click();
    await region(page, "Limits").waitFor();
    await page.goBack();
    expect(await page.getByRole("searchbox").inputValue()).toBe("mai");
  });

  it("says that no worker has a handler, and holds the workers still", async () => {
    let file = "";
    const seed = async (path: string): Promise<void> => {
      file = path;
    };
    const { url, stop } = await startDashboardService({ work, seed });
    onTestFinished(stop);
    const { page } = await openUrl(`${url}#/workers?work=report`);
    expect(await page.locator(".empty strong").textContent()).toBe(
      "No running worker has the handler report.",
    );
    await link(page.getByRole("navigation", { name: "Breadcrumb" }), "Workers").click();
    await link(page, "mail").hover();
    const other = createScheduler({
      store: sqliteStore(file),
      work: { report() {} },
      onEvent() {},
    });
    onTestFinished(() => other.stop());
    await other.start();
    await waitForText(page, "2 workers");
    expect(await page.getByRole("rowheader").count()).toBe(1);
  });

  it("gives the playground's own time its day, and only the error for a mistake", async () => {
    const { page } = await open("#/try?e=0+6+*+*+1&tz=Asia/Tokyo");
    expect(await page.locator(".try-times td:nth-child(4)").first().textContent()).toMatch(
      /^Sun 2[23]:00$/,
    );

    await page.getByLabel("Time zone").fill("Berlin");
    await button(page, "Europe/Berlin").waitFor();
    expect(await page.getByRole("heading", { level: 2 }).allTextContents()).toEqual([]);
    await button(page, "Europe/Berlin").click();
    await waitForText(page, "The next 10 times");

    await page.getByLabel("Expression").fill("@dayly");
    expect(await page.locator("#try-status").textContent()).toBe(
      "@dayly is not a known macro. Did you mean @daily?",
    );
    await button(page, "@daily").click();
    expect(await page.getByLabel("Expression").inputValue()).toBe("@daily");
  });
});
