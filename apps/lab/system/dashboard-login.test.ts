import { expect, it, onTestFinished } from "vitest";
import {
  expectUsableInEveryLook,
  inChromium,
  openPage,
  startBrowser,
  waitForText,
} from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";

inChromium("the dashboard of a service with a session cookie", () => {
  it("links to the login, at first and when the session ends", async () => {
    const loginUrl = `/login?next="><b>jobs</b>`;
    const service = await startDashboardService({
      loginUrl,
      authorize: ({ headers }) => headers.get("cookie") === "session=ada",
    });
    onTestFinished(service.stop);
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, `${service.url}#/overview`);
    const link = page.getByRole("link", { name: "Sign in" });
    expect(await link.getAttribute("href")).toBe(loginUrl);
    expect(await page.locator("input, b").count()).toBe(0);
    await expectUsableInEveryLook(page);

    await page.context().addCookies([{ name: "session", value: "ada", url: service.url }]);
    await page.reload();
    await waitForText(page, /^live$/);
    expect(await link.count()).toBe(0);

    // A stream that stayed open would bring the view back with each heartbeat.
    const streamEnded = new Promise<void>((resolve) => {
      const onEnd = (one: { url(): string }) => one.url().endsWith("/live") && resolve();
      page.on("requestfailed", onEnd).on("requestfinished", onEnd);
    });
    await page.context().clearCookies();
    await streamEnded;
    expect(await link.getAttribute("href")).toBe(loginUrl);

    await page.context().addCookies([{ name: "session", value: "ada", url: service.url }]);
    await waitForText(page, /^live$/);
  });
});

inChromium("the dashboard of a service with a token", () => {
  it("signs in with the token of its link, and removes that from the address", async () => {
    const service = await startDashboardService({
      authorize: ({ headers }) => headers.get("authorization") === "Bearer made-up",
    });
    onTestFinished(service.stop);
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, `${service.url}?token=made-up#/overview`);
    await waitForText(page, /^live$/);
    expect(page.url()).toBe(`${service.url}#/overview`);
    await page.reload();
    await waitForText(page, /^live$/);
  });
});
