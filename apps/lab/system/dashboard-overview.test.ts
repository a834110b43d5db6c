import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import {
  doAction,
  expectKeyboardAccess,
  expectUsableInEveryLook,
  inChromium,
  NARROW,
  openPage,
  startBrowser,
  WIDE,
  waitForText,
} from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { type Incident, startIncident } from "./incident.ts";
import { services } from "./scenario.ts";

const BACKLOG =
  "2,601 queued: 2,400 at group acme's limit, 140 at send-email's rate limit, 60 in backoff";

/** Longer than the response cache and the flush of chart data together. */
const TIMEOUT_MS = 45_000;
const eventually = <T>(read: () => Promise<T>) =>
  expect.poll(read, { timeout: TIMEOUT_MS, interval: 200 });

const region = (page: Page, name: string) => page.getByRole("region", { name });
const rowOf = (page: Page, name: string) =>
  page.getByRole("row").filter({ has: page.getByRole("link", { name, exact: true }) });

inChromium("the dashboard of a queue", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());
  const open = async (url: string) => {
    const { page, errors } = await openPage(browser, url);
    page.setDefaultTimeout(TIMEOUT_MS);
    onTestFinished(async () => {
      await page.context().close();
      expect(errors).toEqual([]);
    });
    return page;
  };

  const postgres = services.MESH_TEST_POSTGRES_URL;
  describe.each(postgres ? ["SQLite", "PostgreSQL"] : ["SQLite"])(
    "in an incident on %s",
    (store) => {
      let incident: Incident;
      beforeAll(async () => {
        incident = await startIncident({ postgresUrl: store === "SQLite" ? undefined : postgres });
        // Each of its runs would join the backlog for a moment.
        await incident.scheduler.suspend("poll-inbox");
      });
      afterAll(() => incident?.stop());

      it("shows what is backed up and why without a click, and those Jobs in one", async () => {
        const page = await open(incident.url);
        await page.evaluate("clicks = 0; addEventListener('click', () => clicks++, true)");
        expect(await region(page, "Backlog").textContent()).toContain(BACKLOG);
        expect(await page.locator("tbody th a").allTextContents()).toEqual([
          "sync-crm",
          "send-email",
          "deliver-webhook",
          "charge-card",
          "export-report",
        ]);
        expect(await rowOf(page, "sync-crm").locator(".usage").allTextContents()).toEqual([
          "2 of 8 in total",
          "2 of 2 per group",
        ]);
        expect(await rowOf(page, "send-email").textContent()).toContain("50 of 50 starts in 1h");
        expect(await region(page, "Totals").textContent()).toMatch(/Oldest queued \d.*Failed 300/);
        expect(await page.evaluate("clicks")).toBe(0);
        await region(page, "Backlog").getByRole("link", { name: "acme" }).click();
        await page
          .getByRole("link", { name: /sync-\d+/ })
          .first()
          .waitFor();
        expect(page.url()).toContain(
          "status=pending&work=sync-crm&namespace=default&group=acme&waiting=due",
        );
        expect(await page.evaluate("clicks")).toBe(1);
      });

      it("charts a handler over the range in the URL, for pointer, keyboard and as a table", async () => {
        const page = await open(`${incident.url}#/overview?work=charge-card`);
        const failures = page.getByRole("figure").filter({ hasText: "Failures" });
        await eventually(() => failures.textContent()).toMatch(/per minute.*failed 300retried 300/);
        await failures.getByRole("slider").hover({ position: { x: 30, y: 30 } });
        expect(await failures.locator(".hint").textContent()).toContain("failed 0, retried 0");
        const wait = page.getByRole("slider", { name: "Wait time" });
        await wait.press("Home");
        expect(await wait.getAttribute("aria-valuetext")).toMatch(/\d: no data$/);
        await wait.press("End");
        expect(await wait.textContent()).toContain("(in progress)");
        await wait.press("ArrowLeft");
        expect(await wait.textContent()).not.toContain("in progress");

        await page.getByRole("button", { name: "Week" }).click();
        await page.reload();
        await eventually(() => failures.textContent()).toMatch(/hour.*failed 300/);
        await page.getByText("Show as a table").click();
        await region(page, "Chart data").waitFor();
        const failed = await region(page, "Chart data")
          .locator("td:nth-child(3)")
          .allTextContents();
        expect(failed.reduce((sum, text) => sum + Number(text), 0)).toBe(300);
        await page.goBack();
        await page.getByRole("button", { name: "Hour", pressed: true }).waitFor();
      });

      it("pauses and resumes a group and a handler", async () => {
        const page = await open(`${incident.url}#/overview?work=sync-crm`);
        const why = () => incident.scheduler.whyJob("sync-100");
        const year = new Date().getFullYear() + 2;
        await doAction(page, "Pause group acme", {
          Until: `${year}-01-05T10:00`,
          Reason: "<b>429</b>",
        });
        await waitForText(page, `Group acme is paused until 5 Jan ${year} 10:00: <b>429</b>`);
        expect(await why()).toMatchObject({
          reason: "paused",
          until: new Date(`${year}-01-05T09:00Z`),
        });
        await doAction(page, "Resume group acme");
        await incident.scheduler.enqueue({
          work: "sync-crm",
          group: "idle & new",
          input: {},
          delaySeconds: 3600,
        });
        await doAction(page, "Pause a group", { "Group name": "idle & new" });
        await waitForText(page, "Group idle & new is paused until resumed");
        expect((await why())?.reason).toBe("groupLimit");

        await page.goto(`${incident.url}#/overview`);
        await region(page, "Handlers").waitFor();
        await doAction(page, "Pause sync-crm");
        await rowOf(page, "sync-crm").getByText("paused", { exact: true }).waitFor();
        expect((await why())?.reason).toBe("paused");
        expect((await doAction(page, "Resume sync-crm")).will).toContain(
          "except those of paused groups",
        );
        expect((await why())?.reason).toBe("groupLimit");
      });

      it("retries the failures of one error from the Overview", async () => {
        const page = await open(`${incident.url}#/overview`);
        incident.repair();
        await page
          .getByRole("listitem")
          .filter({ hasText: "was declined" })
          .getByRole("button")
          .click();
        await page.getByRole("dialog").getByRole("button", { name: "Retry 90" }).click();
        await eventually(() => incident.scheduler.counts()).toMatchObject({
          "charge-card": { failed: 210, succeeded: 90 },
        });
        await waitForText(page, "Failed 210");
      });
    },
  );

  describe("in every view", () => {
    let incident: Incident;
    let access: true | "read" = true;
    beforeAll(async () => {
      incident = await startIncident({ scheduler: { authorize: () => access } });
      await incident.scheduler.pauseWork("sync-crm", { group: "g".repeat(200) });
    });
    afterAll(() => incident?.stop());
    const views = [
      ["overview", "was declined"],
      ["overview?work=sync-crm", "Throughput"],
      ["workers", `pid ${process.pid}`],
      ["schedules", "Latest error: "],
      ["schedules/default/poll-inbox", "The last hour"],
    ] as const;

    it.each(views)("#/%s works with axe, the keyboard, dark mode and a phone", async (at, text) => {
      const page = await open(`${incident.url}#/${at}`);
      await waitForText(page, text);
      await expectUsableInEveryLook(page);
      await expectKeyboardAccess(page);
    });

    it("offers a read-only user no action", async () => {
      access = "read";
      onTestFinished(() => {
        access = true;
      });
      const page = await open(incident.url);
      for (const [at, text] of views) {
        await page.goto(`${incident.url}#/${at}`);
        await waitForText(page, text);
        const buttons = await page
          .getByRole("button")
          .and(page.locator(":not([aria-expanded])"))
          .allTextContents();
        expect(buttons.filter((name) => !/^(Hour|Day|Week|Show)/.test(name))).toEqual([]);
      }
    });

    it("describes each kind of schedule in full, and intervals to the second", async () => {
      const page = await open(`${incident.url}#/schedules`);
      await waitForText(page, "only on the last matching day of the month, except on 3 dates");
      await waitForText(page, /12:00 every day, from \d+ \w+ \d{4} 00:00, until/);
      await page.getByRole("button", { name: "digest" }).click();
      expect(
        await page.getByRole("listitem").filter({ hasText: "digest (acme)" }).textContent(),
      ).toContain("+ up to 5m");
      const clippedOrOverlapping = `[...document.querySelectorAll(".schedule")].filter((row) => {
        const text = row.querySelector("small");
        const end = row.offsetTop + row.scrollHeight;
        return text.scrollWidth > text.clientWidth || end > row.nextSibling?.offsetTop + 8;
      }).length`;
      for (const width of [NARROW, WIDE]) {
        await page.setViewportSize({ width, height: 760 });
        await eventually(() => page.evaluate(clippedOrOverlapping)).toBe(0);
      }
      await page.getByRole("link", { name: "poll-inbox" }).click();
      await waitForText(page, "Only the latest missed occurrence runs");
      expect(await page.locator(".runs time").first().textContent()).toMatch(
        /\d\d:\d\d:(00|15|30|45)$/,
      );
    });

    it("survives malformed addresses, and Back undoes a search", async () => {
      const page = await open(`${incident.url}#/%E0%A4%A`);
      await waitForText(page, "There is no view at this address");
      await page.goto(`${incident.url}#/overview?work=why?100%&range=year`);
      await page.getByRole("heading", { name: "why?100%" }).waitFor();
      await waitForText(page, "Activity in the last hour");
      await page.goto(`${incident.url}#/jobs?status=failed`);
      await page.getByRole("searchbox").fill("customer-1042");
      await page.keyboard.press("Enter");
      await page.waitForURL(/search=/);
      await page.goBack();
      await page.waitForURL(/#\/jobs\?status=failed$/);
      await page.goBack();
      await page.waitForURL(/#\/overview/);
    });
  });

  it("opens the Overview without schedules, and handles 200 handlers with long names", async () => {
    const service = await startDashboardService({ work: { mail: () => undefined } });
    onTestFinished(service.stop);
    const page = await open(service.url);
    await waitForText(page, "No Jobs are queued.");
    expect(page.url()).toBe(`${service.url}#/overview`);
    const nameOf = (index: number) => `billing/${"x".repeat(80)}?${index}`;
    const indexes = [...Array(199).keys(), 150];
    await service.scheduler.enqueueMany(indexes.map((index) => ({ work: nameOf(index) })));
    await waitForText(page, "Show all 200 handlers");
    expect(await page.getByRole("rowheader").first().textContent()).toMatch(/\?150 +no worker/);
    expect(await region(page, "Backlog").getByRole("link").count()).toBeLessThanOrEqual(5);
    await expectUsableInEveryLook(page);
    await page.getByText("Show all 200 handlers").click();
    await eventually(() => page.getByRole("rowheader").count()).toBe(200);
    await page.getByRole("searchbox").fill("?77");
    await page.getByRole("rowheader").getByRole("link").click();
    await page.getByRole("heading", { name: nameOf(77) }).waitFor();
    await doAction(page, "Pause billing");
    await waitForText(page, "This handler is paused");
    await expectUsableInEveryLook(page);
  });

  it("opens the Overview once Jobs are queued, but stays on schedules that are open", async () => {
    const { url, scheduler, stop } = await startDashboardService({
      work: { mail: () => undefined },
    });
    onTestFinished(stop);
    await scheduler.apply({ name: "yearly", schedule: "0 0 1 1 *", jobTemplate: { work: "mail" } });
    const page = await open(url);
    await waitForText(page, "yearly");
    await scheduler.enqueue({ work: "unhandled" });
    await doAction(page, "Pause all");
    await page.getByRole("link", { name: "1 queued" }).waitFor();
    expect(page.url()).toBe(url);
    await page.reload();
    await page.waitForURL(`${url}#/overview`);
  });

  it("lists the top eight errors, and as many causes as the server's summary", async () => {
    const { url, scheduler, stop } = await startDashboardService({
      work: { mail: ({ input }) => Promise.reject(new Error(`${input}`)) },
    });
    onTestFinished(stop);
    await scheduler.enqueueMany([
      ...[..."ghijklmno"].map((input) => ({ work: "mail", input, backoffLimit: 0 })),
      ...[..."abcde"].map((work) => ({ work })),
    ]);
    await eventually(() => scheduler.counts()).toMatchObject({ mail: { failed: 9 } });
    const page = await open(url);
    await waitForText(page, "Show 1 more error");
    expect(await page.locator(".failure-groups li").count()).toBe(8);
    const { backlog } = await (await page.request.get(`${url}api/queue/overview`)).json();
    expect(backlog.causes).toHaveLength(5);
    expect(await region(page, "Backlog").textContent()).toContain(backlog.summary);
    const others = page.getByText("for other reasons").getByRole("link", { name: "queued Jobs" });
    expect(await others.getAttribute("href")).not.toContain("waiting");
  });

  it("lists a worker, and reports it when none is left", async () => {
    const service = await startDashboardService({ work: { mail: () => undefined } });
    onTestFinished(service.stop);
    const { page } = await openPage(browser, `${service.url}#/workers`);
    onTestFinished(() => page.context().close());
    expect(await rowOf(page, "mail").textContent()).toMatch(/0 of 10 in use.*(now|ago)$/);
    await service.scheduler.stop({ drainSeconds: 0 });
    await waitForText(page, "the scheduler has stopped: start it for live updates");
    // A stopped scheduler refuses the live stream, without which no view shows an empty state.
    await page.route("**/api/live", (route) =>
      route.fulfill({ contentType: "text/event-stream", body: "data: change\n\n" }),
    );
    await page.reload();
    await waitForText(page, "No worker is running.");
  });
});
