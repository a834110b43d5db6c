import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { type Look, type Opened, openPage, startBrowser } from "./browser.ts";

/** Longer than the server caches a list, also on a loaded machine. */
export const POLL = { timeout: 30_000 };

/** Starts Chromium for a suite. Returns a function that opens a page for one test. */
export function sharedBrowser(): (url: string, poll?: Look) => Promise<Opened> {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());
  return async (url, poll) => {
    const opened = await openPage(browser, url, poll);
    onTestFinished(() => opened.page.context().close());
    return opened;
  };
}

export const link = (within: Page | Locator, name: string | RegExp): Locator =>
  within.getByRole("link", { name, exact: true });

export const button = (within: Page | Locator, name: string | RegExp): Locator =>
  within.getByRole("button", { name, exact: true });

export const listedIds = (page: Page): Promise<string[]> =>
  page.locator(".job-name > a").allTextContents();

export const expectIds = (page: Page) => expect.poll(() => listedIds(page), POLL);

/** Waits for two live updates, each of which reloads `about`. */
export async function liveUpdates(page: Page): Promise<void> {
  await page.waitForResponse(/api\/about/);
  await page.waitForResponse(/api\/about/);
}

/** Collects the URLs of matching requests from now on. */
export function recordRequests(page: Page, pattern: RegExp): readonly string[] {
  const urls: string[] = [];
  page.on("request", (request) => {
    if (pattern.test(request.url())) urls.push(request.url());
  });
  return urls;
}

/** Returns a function that reads how often the user has clicked since this call. */
export async function countClicks(page: Page): Promise<() => Promise<number>> {
  await page.evaluate("window.clicks = 0; addEventListener('click', () => clicks++, true)");
  return () => page.evaluate<number>("clicks");
}

export async function expectNoOverflow(page: Page): Promise<void> {
  const overflow = await page.evaluate("document.documentElement.scrollWidth - innerWidth");
  expect(overflow).toBeLessThanOrEqual(0);
}

/** A promise that the test resolves. */
export function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  return { opened, open };
}
