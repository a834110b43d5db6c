import axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { describe, expect } from "vitest";
import { services } from "./scenario.ts";

/** Tests in Chromium; skipped without it, which the runner reports. */
export const inChromium = describe.skipIf(services.MESH_TEST_CHROMIUM === undefined);

export const startBrowser = (flags: readonly string[] = []): Promise<Browser> =>
  chromium.launch({
    executablePath: services.MESH_TEST_CHROMIUM ?? "chromium",
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--disable-background-networking",
      "--no-first-run",
      ...flags,
    ],
  });

export interface Look {
  readonly theme?: "light" | "dark" | undefined;
  readonly width?: number | undefined;
  /** The time that the browser believes it is; its own if absent. */
  readonly now?: number | undefined;
}

/** A page that has been opened, and everything that it did wrong so far. */
export interface Opened {
  readonly page: Page;
  /** Messages of the console, errors, and requests to anybody but the server. */
  readonly errors: string[];
}

export const WIDE = 1280;
export const NARROW = 380;

/** Opens an address as somebody in Belgrade would see it. */
export async function openPage(browser: Browser, url: string, poll: Look = {}): Promise<Opened> {
  const { theme = "light", width = WIDE, now } = poll;
  const options: BrowserContextOptions = {
    viewport: { width, height: 760 },
    colorScheme: theme,
    timezoneId: "Europe/Belgrade",
    locale: "en-GB",
  };
  const context = await browser.newContext(options);
  context.setDefaultTimeout(20_000);
  if (now !== undefined) await context.clock.install({ time: now });
  const page = await context.newPage();
  const errors: string[] = [];
  const { origin } = new URL(url);
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => {
    if (/^(error|warning)$/.test(message.type())) errors.push(message.text());
  });
  page.on("request", (request) => {
    const to = request.url();
    if (!to.startsWith(`${origin}/`) && !to.startsWith("data:")) errors.push(`asked ${to}`);
  });
  await page.goto(url);
  return { page, errors };
}

/** Waits until the page shows the text. */
export const waitForText = (page: Page, text: string | RegExp): Promise<void> =>
  page.getByText(text).first().waitFor();

/** Presses a button, confirms its dialog, and returns the dialog's text before and after. */
export async function doAction(
  page: Page,
  button: string,
  fields: Readonly<Record<string, string>> = {},
): Promise<{ readonly will: string; readonly did: string }> {
  await page.getByRole("button", { name: button }).first().click();
  const dialog = page.getByRole("dialog");
  const will = (await dialog.locator("p").textContent()) ?? "";
  for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label).fill(text);
  await dialog.getByRole("button").last().click();
  // An action on a selection sends one request for each Job.
  const did = (await page.locator(".toasts p > span").textContent({ timeout: 90_000 })) ?? "";
  await dialog.waitFor({ state: "hidden" });
  await page.getByRole("button", { name: "Close" }).click();
  return { will, did };
}

/** The accessibility violations that axe finds on the current page. */
export async function expectAccessible(page: Page): Promise<void> {
  // Evaluated by the browser's tools, which the page's policy does not bind.
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
  const found = violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)]);
  expect(found).toEqual([]);
}

/** Checks axe and the absence of horizontal scrolling, at desktop and phone width in both themes. */
export async function expectUsableInEveryLook(page: Page): Promise<void> {
  for (const width of [NARROW, WIDE]) {
    await page.setViewportSize({ width, height: 760 });
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await expectAccessible(page);
    }
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(width);
  }
}

/** Checks that the Tab key reaches every control that is shown now and stays. */
export async function expectKeyboardAccess(page: Page): Promise<void> {
  const controls = page.locator(
    ":is(a, button, input, select, summary, [tabindex='0']):visible:not(:disabled)",
  );
  await controls.evaluateAll((all) =>
    all.map((one) => one.toggleAttribute("data-unreached", true)),
  );
  await page.evaluate(`for (const type of ["focusin", "focusout"])
    addEventListener(type, ({ target }) => target.removeAttribute("data-unreached"))`);
  const unreached = page.locator("[data-unreached]");
  // A date field takes several presses.
  for (
    let left = 20 + 2 * (await controls.count());
    left > 0 && (await unreached.count()) > 0;
    left -= 1
  ) {
    await page.keyboard.press("Tab");
  }
  expect(await unreached.allTextContents()).toEqual([]);
}
