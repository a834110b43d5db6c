import { expect, it, onTestFinished } from "vitest";
import { doAction, expectUsableInEveryLook, inChromium, waitForText } from "./browser.ts";
import { button, link, POLL, sharedBrowser } from "./job-pages.ts";
import { MEDIA_LIMITS, startMedia } from "./media.ts";

inChromium("queues in the dashboard", () => {
  const openUrl = sharedBrowser();
  const open = async (hash: string, permission?: "read") => {
    const media = await startMedia(permission);
    onTestFinished(media.stop);
    return { ...media, ...(await openUrl(`${media.url}${hash}`)) };
  };

  it("overrides the limits of a shared queue, marks all its handlers, and resets them", async () => {
    const { page, errors, queue } = await open("#/overview?work=thumbnail");
    await doAction(page, "Edit limits", { "Rate limit: starts": "5" });
    await expect
      .poll(() => queue("media"), POLL)
      .toMatchObject({
        limits: { ...MEDIA_LIMITS, rateLimit: { starts: 5, perSeconds: 3600 } },
        override: true,
        counts: { ready: 3 },
      });
    await waitForText(page, "In the code: 4 in total, 2 starts in 1h.");
    await expectUsableInEveryLook(page);
    await link(page.getByRole("navigation", { name: "Breadcrumb" }), "Overview").click();
    const cause = link(page.getByRole("region", { name: "Backlog" }), /3 at queue media's rate/);
    expect(await cause.getAttribute("href")).toContain("queue=media");
    const marked = page.getByRole("row").filter({ hasText: /queue media.*override/ });
    expect(await marked.count()).toBe(2);
    await link(marked, "transcode").click();
    await doAction(page, "Reset limits");
    expect(await queue("media")).toMatchObject({ limits: MEDIA_LIMITS, override: false });
    await button(page, "Reset limits").waitFor({ state: "detached" });
    expect(errors).toEqual([]);
  });

  it("keeps the form open when limits are refused, and lifts those that are emptied", async () => {
    const { page, scheduler, queue } = await open("#/overview?work=thumbnail");
    await scheduler.setLimits("media", {
      rateLimit: { starts: 1, perSeconds: 0.5, perGroup: true },
    });
    await waitForText(page, "starts in 0.5s per group");
    await button(page, "Edit limits").click();
    const dialog = page.getByRole("dialog");
    expect(await dialog.getByRole("checkbox").isChecked()).toBe(true);
    for (const label of ["starts", "per seconds"]) await dialog.getByLabel(label).fill("");
    await dialog.getByLabel("in total").fill("0");
    await button(dialog, "Set limits of queue media").click();
    expect(await dialog.getByRole("alert").textContent()).toContain("use Pause");
    expect((await queue("media"))?.limits.rateLimit).toMatchObject({ starts: 1 });
    await expectUsableInEveryLook(page);
    await dialog.getByLabel("in total").fill("8");
    await button(dialog, "Set limits of queue media").click();
    await dialog.waitFor({ state: "hidden" });
    expect((await queue("media"))?.limits).toEqual({ concurrency: { global: 8 } });
  });

  it("sets, lists in pages, edits and resets the limits of single groups", async () => {
    const { page, errors, scheduler } = await open("#/overview?work=thumbnail");
    const group = "<b>007</b> & co";
    const own = async () => (await scheduler.groupLimits("media", { group })).items[0]?.limits;
    await scheduler.enqueue({ work: "transcode", group });
    await doAction(page, "Set a group's limits", { "Group name": group, "at a time": "3" });
    expect(await own()).toEqual({ concurrency: { perGroup: 3 } });
    const rateLimit = { starts: 10, perSeconds: 60 };
    for (let i = 10; i < 30; i += 1) {
      await scheduler.setLimits("media", { rateLimit }, { group: `tenant-${i}` });
    }
    const section = page.getByRole("region", { name: "Groups with their own limits" });
    await button(section, "Next groups").click();
    await link(section, "tenant-29").waitFor();
    await button(section, "Previous groups").click();
    await link(section, group).waitFor();
    await expectUsableInEveryLook(page);
    await doAction(page, `Edit group ${group}`, { "at a time": "", starts: "10", seconds: "60" });
    expect(await own()).toEqual({ rateLimit });
    await doAction(page, `Reset group ${group}`);
    expect(await own()).toBeUndefined();
    await link(section, group).waitFor({ state: "detached" });
    expect(errors).toEqual([]);
  });

  it("leaves the order of groups as it is, by the code or by an override", async () => {
    const { page, scheduler, queue } = await open("#/overview?work=mail");
    await doAction(page, "Edit limits", { "in total": "3" });
    expect((await queue("mail"))?.limits).toEqual({ concurrency: { global: 3 }, ordered: true });
    await scheduler.setLimits("mail", { concurrency: null, ordered: false });
    await waitForText(page, "This handler has no limits.");
    await doAction(page, "Edit limits", { "in total": "5" });
    expect((await queue("mail"))?.limits).toEqual({ concurrency: { global: 5 } });
  });

  it("says that a pause stops the whole queue, and resumes it from another handler", async () => {
    const { page, errors, queue } = await open("#/overview?work=thumbnail");
    await button(page, "Pause queue media").click();
    const dialog = page.getByRole("dialog");
    await dialog.getByText("thumbnail, transcode").waitFor();
    await button(dialog, "Pause queue media").click();
    await waitForText(page, "The queue media is paused");
    await link(page.getByRole("region", { name: "Limits" }), "transcode").click();
    await page.getByRole("heading", { name: "transcode" }).waitFor();
    await doAction(page, "Resume queue media");
    expect((await queue("media"))?.pause).toBeUndefined();
    expect(errors).toEqual([]);
  });

  it("shows a read-only user an override, and refuses their changes", async () => {
    const { page, url, scheduler, queue } = await open("#/overview?work=thumbnail", "read");
    await scheduler.setLimits("media", { concurrency: null, rateLimit: null });
    await waitForText(page, "In the code: 4 in total");
    expect((await page.getByRole("button").allTextContents()).join()).not.toMatch(/limits|Pause/);
    for (const path of ["limits?global=1", "reset-limits"]) {
      const response = await page.request.post(`${url}api/queues/media/${path}`, { data: {} });
      expect(response.status()).toBe(403);
    }
    expect(await queue("media")).toMatchObject({ limits: {}, override: true });
  });
});
