import { afterAll, beforeAll, expect, it } from "vitest";
import { expectAccessible, inChromium, NARROW, waitForText } from "./browser.ts";
import { INCIDENT, type Incident, startIncident } from "./incident.ts";
import {
  button,
  countClicks,
  expectIds,
  expectNoOverflow,
  gate,
  link,
  listedIds,
  liveUpdates,
  POLL,
  recordRequests,
  sharedBrowser,
} from "./job-pages.ts";

inChromium("the Job list during an incident", () => {
  const openUrl = sharedBrowser();
  let incident: Incident;
  beforeAll(async () => {
    incident = await startIncident();
  });
  afterAll(() => incident?.stop());
  const open = (hash: string, poll = {}) => openUrl(`${incident.url}${hash}`, poll);

  it("finds one customer's Job within three clicks", async () => {
    const { page, errors } = await open("");
    const clicks = await countClicks(page);
    await link(page, "Jobs").click();
    await page.getByRole("searchbox").click();
    await page.keyboard.type(INCIDENT.customer.email);
    // After a pause in typing, a prefix finds the same row, which the full search then replaces.
    await page.waitForURL((url) => decodeURIComponent(url.hash).includes(INCIDENT.customer.email));
    await expectIds(page).toEqual([INCIDENT.customer.jobId]);
    await link(page, INCIDENT.customer.jobId).click();
    await page.getByRole("region", { name: "Input" }).getByText(INCIDENT.customer.email).waitFor();
    expect(await clicks()).toBe(3);
    expect(errors).toEqual([]);
  });

  it("has true counts, and reaches every failure by paging", async () => {
    const { page } = await open("#/jobs?work=sync-crm");
    await link(page, "Queued or waiting 2,400").waitFor();
    await button(page, "Clear").click();
    await link(page, "Failed 300").click();
    const pages: string[][] = [];
    for (let number = 1; number <= 6; number += 1) {
      if (number > 1) await link(page, "Older").click();
      await waitForText(page, `Page ${number}`);
      await waitForText(page, "50 of 300");
      pages.push(await listedIds(page));
    }
    expect(new Set(pages.flat()).size).toBe(INCIDENT.failed);
    expect(await link(page, "Older").count()).toBe(0);
    await page.reload();
    await link(page, "Newer").click();
    await expectIds(page).toEqual(pages[4]);
    await link(page, "Newest").click();
    await expectIds(page).toEqual(pages[0]);
  });

  it("keeps its filter across a reload and Back", async () => {
    const { page } = await open("#/jobs");
    const group = page.getByLabel("Group");
    await page.getByLabel("Handler").selectOption("charge-card");
    await group.fill("globex");
    await link(page, "All 100").waitFor();
    await page.getByLabel("Time").selectOption("Last hour");
    await page.reload();
    await link(page, "All 100").waitFor();
    expect(await group.inputValue()).toBe("globex");
    await page.getByLabel("Since").fill("2099-01-01T01:00");
    await waitForText(page, "No Jobs match this filter.");
    expect(decodeURIComponent(page.url())).toContain("since=2099-01-01T00:00:00.000Z");
    for (let step = 0; step < 3; step += 1) await page.goBack();
    await link(page, "All 300").waitFor();
    expect(await group.inputValue()).toBe("");
    await page.getByLabel("Namespace").fill("other");
    await link(page, "All 0").waitFor();
  });

  it("shows no counts that ignore an error filter, and does not repeat its search", async () => {
    const { page } = await open("#/jobs?status=failed");
    await link(page, /Cannot read properties/).click();
    await expectIds(page).toHaveLength(30);
    const searches = recordRequests(page, /queue\/jobs/);
    await liveUpdates(page);
    expect(await page.getByRole("navigation", { name: "Status" }).textContent()).not.toMatch(/\d/);
    expect(searches).toEqual([]);
    await button(page, "Refresh").click();
    await expect.poll(() => searches, POLL).toHaveLength(1);
  });

  it("reports that a search or a count reached its bound, and searches further", async () => {
    const { page } = await open("#/workers");
    await page.route(/queue\/totals/, async (route) => {
      const totals = await (await route.fetch()).json();
      await route.fulfill({ json: { ...totals, capped: ["failed", "cancelled"] } });
    });
    // Stands in for a store in which the match is 62 bounded reads away.
    await page.route(/queue\/jobs.*search/, async (route) => {
      const url = new URL(route.request().url());
      const step = Number(url.searchParams.get("cursor"));
      const json = { items: [], cursor: `${step + 1}`, searchedBackTo: "2020-03-01T09:00:00Z" };
      if (step < 62) return route.fulfill({ json });
      url.searchParams.delete("cursor");
      const { items } = await (await route.fetch({ url: url.href })).json();
      await route.fulfill({ json: { items } });
    });
    const searches = recordRequests(page, /queue\/jobs.*search/);
    await link(page, "Jobs").click();
    await link(page, "Failed 300+").waitFor();
    await link(page, "Cancelled").waitFor();
    await page.getByRole("searchbox").fill(INCIDENT.customer.email);
    await waitForText(page, "No match so far.");
    await waitForText(page, /Searched Jobs created since 1 Mar/);
    expect(searches).toHaveLength(60);
    await button(page, "Search further").click();
    await expectIds(page).toEqual([INCIDENT.customer.jobId]);
    expect(searches).toHaveLength(63);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });

  it("shows the rows that a search has found while it continues", async () => {
    const { page } = await open("#/workers");
    const response = await page.request.get(`${incident.url}api/queue/jobs?status=failed&limit=2`);
    const [first, second] = (await response.json()).items;
    const last = gate();
    await page.route(/queue\/jobs.*search/, async (route) => {
      const step = Number(new URL(route.request().url()).searchParams.get("cursor"));
      const items = step === 15 ? [first] : [];
      const json = { items, cursor: `${step + 1}`, searchedBackTo: "2020-03-01T09:00:00Z" };
      if (step < 20) return route.fulfill({ json });
      await last.opened;
      await route.fulfill({ json: { items: [second] } });
    });
    await page.goto(`${incident.url}#/jobs?search=charge`);
    await waitForText(page, "1 found so far");
    expect(await listedIds(page)).toEqual([first.id]);
    last.open();
    await expectIds(page).toEqual([first.id, second.id]);
  });

  it.each(["status", "since", "cursor", "waiting", "failure"])(
    "explains a bad %s in the URL",
    async (name) => {
      const { page } = await open("#/jobs");
      await expectIds(page).toHaveLength(50);
      await page.goto(`${incident.url}#/jobs?${name}=nonsense`);
      expect(await page.getByRole("alert").textContent()).toContain(name);
      expect(await listedIds(page)).toEqual([]);
      await link(page, "Clear all filters").click();
      await expectIds(page).toHaveLength(50);
    },
  );

  it.each(["selection", "pointer", "focus"])("holds its rows under the %s", async (group) => {
    const enqueue = (id: string) =>
      incident.scheduler.enqueue({ work: "send-email", id, group, input: {} });
    await enqueue(`${group}-1`);
    const { page } = await open(`#/jobs?group=${group}`);
    const selectAll = page.getByLabel("Select all on this page");
    if (group === "selection") await selectAll.check();
    if (group === "pointer") await link(page, `${group}-1`).hover();
    if (group === "focus") await link(page, `${group}-1`).focus();
    await enqueue(`${group}-2`);
    await waitForText(page, "Updates paused");
    expect(await listedIds(page)).toEqual([`${group}-1`]);
    await selectAll.uncheck();
    await page.getByRole("searchbox").click();
    await expectIds(page).toEqual([`${group}-2`, `${group}-1`]);
  });

  it.each([{ theme: "light" }, { theme: "dark", width: NARROW }])(
    "is accessible in %o",
    async (poll) => {
      const { page, errors } = await open("#/jobs?status=failed&since=2020-01-01T00:00Z", poll);
      await page
        .getByLabel(/^Select charge/)
        .first()
        .press("Space");
      await link(page, /was declined/).waitFor();
      await expectAccessible(page);
      await expectNoOverflow(page);
      await button(page, "Retry 1").press("Enter");
      await button(page, "Retry 1 Job").waitFor();
      await expectAccessible(page);
      await page.keyboard.press("Escape");
      await expect.poll(() => page.locator(":focus").textContent(), POLL).toBe("Retry 1");
      for (const id of ["charge-0", "sync-2", INCIDENT.runningId]) {
        await page.goto(`${incident.url}#/jobs/default/${id}`);
        await page.locator("main header", { hasText: id }).waitFor();
        await expectAccessible(page);
        await expectNoOverflow(page);
      }
      expect(errors).toEqual([]);
    },
  );
});
