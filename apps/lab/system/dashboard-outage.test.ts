import { expect, it, onTestFinished } from "vitest";
import { doAction, expectUsableInEveryLook, inChromium, waitForText } from "./browser.ts";
import { button, expectIds, link, POLL, sharedBrowser } from "./job-pages.ts";
import { MARKUP, startOutage } from "./outage.ts";

inChromium("the dashboard during an outage", () => {
  const openUrl = sharedBrowser();
  const open = async (hash: string, permission?: "read") => {
    const outage = await startOutage(permission);
    onTestFinished(outage.stop);
    const counts = async (work: string) => (await outage.scheduler.counts())[work];
    return { ...outage, ...(await openUrl(`${outage.url}${hash}`)), counts };
  };

  it("shows the errors of retrying Jobs, lists one group, and runs it now", async () => {
    const { page, errors, repair, counts } = await open("");
    const groups = page.getByRole("list", { name: "Retries by error" }).getByRole("listitem");
    await groups.first().waitFor();
    expect(await groups.first().textContent()).toMatch(
      /^10Error: SMTP 421 for \*mail · last .* · next attempt in (29|30)mRun now$/,
    );
    expect(await groups.last().textContent()).toContain(MARKUP);
    // The benchmark times the overview with this sample size.
    const requested = () => performance.getEntriesByType("resource").map(({ name }) => name);
    expect(await page.evaluate(requested)).toContainEqual(
      expect.stringMatching(/queue\/retries\?maxJobs=500$/),
    );
    await expectUsableInEveryLook(page);
    await link(groups, /SMTP/).click();
    await expectIds(page).toHaveLength(10);
    await expectUsableInEveryLook(page);
    await page.goBack();
    repair();
    await button(groups.first(), "Run now").click();
    await button(page, "Run 10 Jobs now").click();
    await waitForText(page, "10 Jobs made due.");
    await expect.poll(() => counts("mail"), POLL).toMatchObject({ succeeded: 10 });
    expect(await counts("sms")).toMatchObject({ pending: 2 });
    await link(groups, /SMTP/).waitFor({ state: "detached" });
    expect(errors).toEqual([]);
  });

  it("runs one Job or a selection now, but no Job that waits for another", async () => {
    const { page, url, errors, repair, counts } = await open("#/jobs/default/mail-0");
    repair();
    await button(page, "Run now").click();
    await expect.poll(() => counts("mail"), POLL).toMatchObject({ succeeded: 1 });
    await page.goto(`${url}#/jobs?status=pending`);
    for (const id of ["sms-0", "sms-1", "archive-0"]) await page.getByLabel(`Select ${id}`).check();
    await button(page, "Cancel 3").waitFor();
    await button(page, "Run 2 now").click();
    await button(page, "Run 2 Jobs now").click();
    await expect.poll(() => counts("sms"), POLL).toMatchObject({ succeeded: 2 });
    expect(await counts("mail")).toMatchObject({ pending: 9 });
    expect(errors).toEqual([]);
  });

  it("deletes a selection, all matching Jobs or one Job after a confirmation", async () => {
    const { page, url, errors, counts } = await open("#/jobs?status=succeeded");
    await page.getByLabel("Select archived-0").check();
    await button(page, "Delete 1").click();
    await button(page, "Delete 1 Job").click();
    await waitForText(page, "1 Job deleted.");
    await button(page, "Delete all matching").click();
    await waitForText(page, "Found 2 succeeded Jobs");
    expect(await counts("archive")).toMatchObject({ succeeded: 2 });
    await button(page, "Delete 2 Jobs").click();
    await waitForText(page, "No succeeded Jobs.");
    await page.goto(`${url}#/jobs/default/invoice-1`);
    await waitForText(page, "This Job blocks 2 Jobs.");
    const { will, did } = await doAction(page, "Delete");
    expect([will, did]).toEqual([
      expect.stringContaining("cancels 2 Jobs"),
      "invoice-1 is deleted.",
    ]);
    expect(page.url()).toBe(`${url}#/jobs`);
    await expect.poll(() => counts("archive"), POLL).toMatchObject({ cancelled: 2 });
    // A live update may ask for the Job between its deletion and the response.
    expect(errors.filter((error) => !error.includes("404"))).toEqual([]);
  });

  it("links a failed Job and its dependents both ways", async () => {
    const { page, url, errors } = await open("#/schedules");
    const attention = page.getByRole("region", { name: "Needs attention" });
    await attention.getByText("Blocks 2 Jobs: archive-0, archive-1").waitFor();
    await expectUsableInEveryLook(page);
    await link(attention, "archive-1").click();
    await waitForText(page, "dependency failed");
    await link(page.getByRole("region", { name: "Depends on" }), "invoice-1").click();
    await link(page.getByRole("region", { name: "Dependents" }), "archive-0").waitFor();
    await expectUsableInEveryLook(page);
    await page.goto(`${url}#/jobs`);
    await page.getByRole("row").getByText("Blocks 2 Jobs: archive-0, archive-1").waitFor();
    expect(await page.getByText("Blocked by the failed Job invoice-1").count()).toBe(2);
    await page.getByLabel("Select all on this page").check();
    await expectUsableInEveryLook(page);
    expect(errors).toEqual([]);
  });

  it("shows a run's schedule by its name", async () => {
    const { page, url, scheduler } = await open("#/workers");
    const name = "Library.Scan";
    await scheduler.apply({ name, schedule: "0 3 1 1 *", jobTemplate: { work: "archive" } });
    await page.goto(`${url}#/jobs/default/${await scheduler.trigger(name)}`);
    await link(page.getByRole("navigation", { name: "Breadcrumb" }), name).click();
    await page.getByRole("heading", { name }).waitFor();
  });

  it("offers a read-only user no action", async () => {
    const { page, url } = await open("#/overview", "read");
    for (const [hash, text] of [
      ["#/overview", "next attempt"],
      ["#/overview?work=mail", "Busiest groups"],
      ["#/jobs?status=pending", "mail-0"],
      ["#/jobs?status=succeeded", "archived-0"],
      ["#/jobs/default/mail-0", "waits for its next attempt"],
      ["#/jobs/default/invoice-1", "This Job blocks"],
    ] as const) {
      await page.goto(`${url}${hash}`);
      await waitForText(page, text);
      const names = await page.getByRole("button").allTextContents();
      expect(names.join(), hash).not.toMatch(/Run|Delete|Retry|Cancel|Pause|limits/);
      expect(await page.getByRole("checkbox").count()).toBe(0);
    }
  });
});
