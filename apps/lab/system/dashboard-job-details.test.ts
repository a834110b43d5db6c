import { defineWork, type JobContext } from "@mesh/scheduler";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { doAction, inChromium, NARROW, waitForText } from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { INCIDENT, type Incident, startIncident } from "./incident.ts";
import { button, expectIds, expectNoOverflow, gate, link, sharedBrowser } from "./job-pages.ts";

const section = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const actions = (page: Page) => page.locator("main header button").allTextContents();

inChromium("the details of a Job", () => {
  const openUrl = sharedBrowser();
  let incident: Incident;
  beforeAll(async () => {
    incident = await startIncident({ scheduler: { redact: ["password", "card.number"] } });
  });
  afterAll(() => incident?.stop());
  const open = (id: string) => openUrl(`${incident.url}#/jobs/default/${id}`);
  const serve = async (handler: (context: JobContext) => unknown) => {
    const service = await startDashboardService({
      work: { task: defineWork({ handler }) } as never,
    });
    onTestFinished(service.stop);
    return service;
  };

  it("show each attempt's error with its cause, and retry a failed Job", async () => {
    const { page, errors } = await open("charge-0");
    await waitForText(page, "2 attempts");
    await waitForText(page, `(pid ${process.pid})`);
    expect(await page.getByText("Caused by: Error: connect ETIMEDOUT").count()).toBe(2);
    expect(await page.locator(".attempt-head").first().textContent()).toMatch(
      /^#2failed after \S+ on \S+ \(pid \d+\)\S+$/,
    );
    expect(await page.getByText("at chargeError").first().isVisible()).toBe(false);
    await page.getByText("Stack trace").first().click();
    await waitForText(page, "at chargeError");
    expect(await actions(page)).toEqual(["Delete", "Run again", "Retry"]);
    incident.repair();
    await button(page, "Retry").click();
    await section(page, "Result").getByText('"charged": 990').waitFor();
    expect(await actions(page)).toEqual(["Delete", "Run again"]);
    expect(errors).toEqual([]);
  });

  it("say that a worker was lost, and name only a worker that is still listed", async () => {
    const { page } = await openUrl(`${incident.url}#/workers`);
    const json = await (await page.request.get(`${incident.url}api/queue/jobs/charge-1`)).json();
    Object.assign(json.list[0], { node: "gone", failure: "the node was lost" });
    await page.route(/queue\/jobs\/charge-1/, (route) => route.fulfill({ json }));
    await page.goto(`${incident.url}#/jobs/default/charge-1`);
    await waitForText(page, `(pid ${process.pid})`);
    await waitForText(page, /^failed, noticed \S+ after its start: the worker was lost$/);
  });

  it("rerun a finished Job after a confirmation", async () => {
    const { page } = await open(INCIDENT.succeededId);
    const { will, did } = await doAction(page, "Run again");
    expect(will).toContain("Completed steps run again.");
    const [id = ""] = did.split(" ");
    expect(id).not.toBe(INCIDENT.succeededId);
    expect(await incident.scheduler.job(id)).toMatchObject({ work: "sync-crm" });
  });

  it("link a queued Job to what blocks it, and offer only Cancel", async () => {
    const { page } = await open("sync-2");
    const wait = section(page, "Why it waits");
    await wait.getByText("acme is at its limit of 2").waitFor();
    expect(await actions(page)).toEqual(["Cancel"]);
    expect(await link(wait, "View handler").getAttribute("href")).toBe("#/overview?work=sync-crm");
    await link(wait, "sync-1").click();
    await waitForText(page, "running for");
  });

  it("show dependencies and steps", async () => {
    const { page } = await open(INCIDENT.dependentId);
    await link(section(page, "Depends on"), INCIDENT.runningId).click();
    await section(page, "Completed steps").getByText("query orders").waitFor();
    await page.getByText("Step result").first().click();
    await waitForText(page, '"rows": 48200');
  });

  it("follow progress and logs without any notification", async () => {
    const [halfway, end] = [gate(), gate()];
    const { url, scheduler } = await serve(async ({ progress, log }) => {
      progress("warming up");
      await halfway.opened;
      progress({ done: 5, total: 10 });
      log("halfway there");
      await end.opened;
      return "all done";
    });
    await scheduler.enqueue({ work: "task", id: "long" });
    const { page } = await openUrl(`${url}#/jobs/default/long`);
    await waitForText(page, "warming up");
    // No notification arrives for a Job that another process runs.
    await page.route(/api\/live/, () => undefined);
    await page.reload();
    await waitForText(page, "warming up");
    halfway.open();
    await section(page, "Progress").getByText("5 of 10").waitFor();
    await section(page, "Logs").getByText("halfway there").waitFor();
    end.open();
    await section(page, "Result").getByText("all done").waitFor();
  });

  it("keep markup as text, and long values within a phone's width", async () => {
    const markup = `<img src=x onerror=alert(1)>?&#${"W".repeat(60)}`;
    const { url, scheduler } = await serve(({ attempt, log }) => {
      log(markup.repeat(5));
      if (attempt === 1) throw new Error(markup, { cause: markup });
      return markup;
    });
    const input = [markup, `${"x".repeat(50_000)}the end`];
    await scheduler.enqueue({ work: "task", id: markup, group: markup, input, backoffLimit: 0 });
    const { page, errors } = await openUrl(`${url}#/jobs?status=failed`, { width: NARROW });
    const expectIntact = async () => {
      expect(await page.locator("img").count()).toBe(0);
      await expectNoOverflow(page);
    };
    await link(page.locator(".job-group"), markup).click();
    await link(page, /^Error: <img src=x/).waitFor();
    await expectIntact();
    await link(page, /^Error: <img src=x/).click();
    await button(page, "Show all errors").waitFor();
    await expectIds(page).toEqual([markup]);
    await expectIntact();
    await page.locator(".job-name a").click();
    await section(page, "Attempts").waitFor();
    await button(page, "Retry").click();
    for (const name of ["Input", "Result", "Logs", "Attempts"]) {
      await section(page, name).getByText(markup).first().waitFor();
    }
    await button(page, /^Show all .* characters$/).click();
    await waitForText(page, "the end");
    await expectIntact();
    expect(errors).toEqual([]);
  });

  it("hide redacted fields from display and search", async () => {
    const input = { password: "hunter2", card: { number: "4111-1111", brand: "visa" } } as never;
    await incident.scheduler.enqueue({ work: "send-email", id: "private", input });
    const { page } = await open("private");
    await waitForText(page, "visa");
    expect(await page.content()).not.toMatch(/hunter2|4111-1111/);
    for (const secret of ["hunter2", "4111-1111"]) {
      await page.goto(`${incident.url}#/jobs?search=visa`);
      await expectIds(page).toEqual(["private"]);
      expect(await page.content()).not.toContain(secret);
      await page.getByRole("searchbox").fill(secret);
      await waitForText(page, "No Jobs match this filter.");
    }
  });

  it("show the seconds of an interval schedule's run", async () => {
    const { url, scheduler } = await serve(() => undefined);
    await scheduler.apply({ name: "tick", everySeconds: 1, jobTemplate: { work: "task" } });
    const { page } = await openUrl(`${url}#/jobs`);
    await link(page, /^tick-\d+s\d[1-9]$/)
      .last()
      .click();
    await page.getByRole("heading", { name: /^\d\d:\d\d:\d\d, / }).waitFor();
  });
});
