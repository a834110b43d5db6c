import type { Locator, Page } from "playwright-core";
import { expect, it, onTestFinished } from "vitest";
import { expectUsableInEveryLook, inChromium, waitForText } from "./browser.ts";
import { startEveryKind } from "./every-kind.ts";
import { button, link, POLL, sharedBrowser } from "./job-pages.ts";

/** Loads a view afresh, and waits until it has read its data. */
async function show(page: Page, url: string, hash: string): Promise<void> {
  await page.goto("about:blank");
  let open = 0;
  const count = (step: number) => (request: { url(): string }) => {
    if (!request.url().includes("api/live")) open += step;
  };
  const [begin, end] = [count(1), count(-1)];
  page.on("request", begin).on("requestfinished", end).on("requestfailed", end);
  await page.goto(url + hash);
  await page.locator("main .card").first().waitFor();
  const isLoaded = async () => (await page.getByText(/^Loading/).count()) === 0 && open === 0;
  await expect.poll(isLoaded, { ...POLL, interval: 20 }).toBe(true);
  page.off("request", begin).off("requestfinished", end).off("requestfailed", end);
}

/** The links to a Job list with the count that each shows, in its text or beside an error. */
const countedLinks = (page: Page): Promise<{ href: string; text: string; count: number }[]> =>
  page.evaluate(`[...document.querySelectorAll('main a[href^="#/jobs?"], main a[href="#/jobs"]')]
    .flatMap((a) => {
      const shown = a.closest(".failure-groups li")?.querySelector("strong") ?? a;
      const [count] = /\\d+/.exec(shown.textContent) ?? [];
      return count ? { href: a.getAttribute("href"), text: a.textContent, count: +count } : [];
    })`);

/** Presses a button, confirms what it asks, and returns the result that the page reports. */
async function press(page: Page, target: Locator): Promise<string> {
  await target.click();
  const [dialog, toast] = [page.getByRole("dialog"), page.locator(".toasts p")];
  await dialog.or(toast).first().waitFor();
  if (await dialog.isVisible()) {
    const group = dialog.getByLabel("Group", { exact: true });
    if (await group.isVisible()) await group.fill("initech");
    await dialog.getByRole("button").last().click();
  }
  const result = (await toast.or(dialog.getByRole("alert")).textContent()) ?? "";
  return result.replace(/\s*Close$/, "");
}

const REFUSED = /^Action failed|Skipped|not finished|was not retried|already due/;

inChromium("a store with every kind of Job", () => {
  const openUrl = sharedBrowser();
  const start = async () => {
    const service = await startEveryKind();
    onTestFinished(service.stop);
    const { page } = await openUrl(service.url);
    return { ...service, page, open: (hash: string) => show(page, service.url, hash) };
  };

  it("each link with a count lists that many Jobs", async () => {
    const { page, url, scheduler, open } = await start();
    const handlers = Object.keys(await scheduler.counts());
    // The failure of this Job lies in the range, and its creation does not.
    const since = (await scheduler.job("failed"))?.startedAt?.toISOString();
    const views = [
      "#/overview",
      ...handlers.map((work) => `#/overview?work=${work}`),
      ...["", "?queue=general", "?group=acme", "?status=failed", `?since=${since}`].map(
        (query) => `#/jobs${query}`,
      ),
      "#/jobs/default/parent",
    ];
    const texts = new Set<string>();
    for (const view of views) {
      await open(view);
      for (const { href, text, count } of await countedLinks(page)) {
        const response = await page.request.get(`${url}api/queue/${href.slice(2)}`);
        const { items } = await response.json();
        expect.soft(items?.length, `"${text}" on ${view} links to ${href}`).toBe(count);
        texts.add(text.trim());
      }
    }
    expect([...texts]).toEqual(
      expect.arrayContaining([
        "5 at queue general's limit per process",
        "2 at group acme's limit",
        "2 paused in group globex",
        "1 with no worker for unhandled",
        "Waiting 2",
        "Error: declined",
        "Error: busy",
        "1 child",
      ]),
    );
    await open("#/overview?work=task");
    await waitForText(page, "1 blocked by a failed Job (among blocked Jobs)");
    await open("#/overview?work=unhandled");
    await link(page, "0 workers").click();
    await waitForText(page, "No running worker has the handler unhandled.");
  });

  it.each([
    ["Retry", ["failed"]],
    ["Run again", ["failed", "succeeded", "cancelled"]],
    ["Delete", ["failed", "succeeded", "cancelled"]],
    ["Run now", ["pending"]],
    ["Cancel", ["pending", "running"]],
  ])("%s works on each Job's page that offers it", async (name, statuses) => {
    const { page, scheduler, open } = await start();
    const { items } = await scheduler.jobs({});
    // The queued Jobs of any other handler are alike.
    const kinds = new Map(
      items.map((job) => [job.work === "task" ? job.id : job.work + job.status, job]),
    );
    let pressed = 0;
    for (const { namespace, id, status } of kinds.values()) {
      if (!statuses.includes(status)) continue;
      await open(`#/jobs/${namespace}/${id}`);
      const offered = button(page.locator("main header"), name);
      if ((await offered.count()) === 0) continue;
      expect.soft(await press(page, offered), id).not.toMatch(REFUSED);
      pressed += 1;
    }
    expect(pressed).toBeGreaterThanOrEqual(4);
  });

  it("a Job's page says what to do in place of a button", async () => {
    const { page, open, superseded } = await start();
    for (const [id, text] of [
      ["never-started", /cannot be run again, because it never started.*enqueue a new Job/],
      [
        "key-in-use",
        /cannot be retried or run again, because its key is in use by the Job key-holder/,
      ],
      [superseded, /cannot be retried, because the Job \S+ was enqueued later/],
      ["child-done", /cannot be deleted, because its parent parent still needs its outcome/],
    ] as const) {
      await open(`#/jobs/default/${id}`);
      await waitForText(page, text);
    }
    await expectUsableInEveryLook(page);
  });

  it("each button of a selection changes all the Jobs that it counts", async () => {
    const { page, open } = await start();
    for (const [status, name, refusal] of [
      ["failed", /^Retry 4$/, "key-in-use cannot be retried"],
      ["succeeded", /^Delete 2$/, "child-done cannot be deleted"],
      ["pending", /^Run \d+ now$/],
      ["running", /^Cancel \d+$/],
    ] as const) {
      await open(`#/jobs?status=${status}`);
      await page.getByLabel("Select all on this page").check();
      if (refusal) await waitForText(page, refusal);
      const result = await press(page, button(page, name));
      expect(result).toMatch(/^\d+ Jobs [a-z ]+\.( Their unfinished children [^.]+\.)?$/);
    }
  });

  it("each button of the overview, a handler and the schedules works", async () => {
    const { page, scheduler, open } = await start();
    const results: string[] = [];
    // With this Job alone left of its handler's failures, its card would offer Retry.
    await scheduler.enqueue(
      { work: "task", id: "alone", input: "gone", backoffLimit: 0, unique: "key" },
      { namespace: "other" },
    );
    const alone = () => scheduler.job("alone", { namespace: "other" });
    await expect.poll(alone, POLL).toMatchObject({ status: "failed" });
    await scheduler.enqueue(
      { work: "task", unique: "key", delaySeconds: 3_600 },
      { namespace: "other" },
    );
    for (const [view, within] of [
      ["#/schedules", ".needs"],
      ["#/overview", '[aria-label="Retries by error"]'],
      ["#/overview?work=sync", "main"],
      ["#/overview?work=mail", "main"],
      ["#/schedules", ".tools"],
      ["#/schedules/default/yearly", "main"],
    ] as const) {
      await open(view);
      const buttons = page.locator(`${within} button.action`);
      // From the last, so that a button which disappears moves none that is still to come.
      const order = [...Array(await buttons.count()).keys()].reverse();
      const deletion = (await buttons.allTextContents()).indexOf("Delete");
      for (const i of order.sort((a, b) => Number(a === deletion) - Number(b === deletion))) {
        await open(view);
        results.push(await press(page, buttons.nth(i)));
      }
    }
    expect(results.filter((result) => REFUSED.test(result))).toEqual([]);
    expect(results.length).toBeGreaterThanOrEqual(14);
  });

  it("the Job list is sorted by the time in its last column", async () => {
    const { page, scheduler, open } = await start();
    await scheduler.retry("failed");
    await expect
      .poll(() => scheduler.job("failed"), POLL)
      .toMatchObject({ status: "failed", attempts: 2 });
    await open("#/jobs?status=failed");
    const times = await page
      .locator(".job-time time")
      .evaluateAll((all) => all.map((time) => time.getAttribute("datetime")));
    expect(times).toHaveLength(7);
    expect(times).toEqual(times.toSorted().reverse());
  });
});
