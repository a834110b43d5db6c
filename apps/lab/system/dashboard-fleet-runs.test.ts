import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { eventually, type LabNode, startWorld, type World } from "../src/index.ts";
import {
  expectUsableInEveryLook,
  inChromium,
  openPage,
  startBrowser,
  waitForText,
} from "./browser.ts";
import { startDashboardService } from "./dashboard-service.ts";
import { onEngine, services, shell, untilExists } from "./scenario.ts";

const SOON = { timeout: 30_000 };

inChromium("the dashboard of a service", () => {
  it("shows a handler's log and error without terminal codes", async () => {
    const service = await startDashboardService({
      work: {
        build: ({ log }) => {
          log("\x1b[32mOK\x1b[0m");
          log("10%\r50%\r100%");
          throw new Error("\x1b[31mno space\x1b[0m");
        },
      },
    });
    onTestFinished(service.stop);
    await service.scheduler.enqueue({ work: "build", id: "one", backoffLimit: 0 });
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, `${service.url}#/jobs/default/one`);
    await waitForText(page, /^(Error: )?no space$/);
    await expect.poll(() => page.locator(".log span").allTextContents()).toEqual(["OK", "100%"]);
    await page.getByRole("link", { name: "Jobs" }).first().click();
    await page
      .locator(".job-table")
      .getByText(/^(Error: )?no space$/)
      .waitFor();
  });
});

inChromium("the dashboard of a fleet", () => {
  onEngine("with real containers", () => {
    let browser: Browser;
    let world: World;
    let node: LabNode;

    beforeAll(async () => {
      const environment = { MESH_DISCONNECT_TOLERANCE_SECONDS: "3600" };
      world = await startWorld(services, { leaseSeconds: 6, environment });
      [browser, node] = await Promise.all([startBrowser(), world.addNode("ams")]);
    });
    afterAll(() => Promise.all([browser?.close(), world?.stop()]));

    /** Triggers a new CronJob, and returns the id of its run once that has the status. */
    async function run(name: string, template: string, status: string): Promise<string> {
      await world.apply(`{ name: ${name}, schedule: "0 0 29 2 *",
        jobTemplate: { image: "${world.image}", ${template} } }`);
      await world.mesh("trigger", name);
      return eventually(`a ${status} run of ${name}`, async () => {
        const jobs = (await world.client.jobs("default")).map(({ state }) => state.job);
        const found = await world.client.tasks("default");
        const id = found.find(({ jobName }) => jobName.startsWith(name))?.jobName;
        return jobs.some((job) => job.id === id && job.status === status) ? id : undefined;
      });
    }

    /** Chromium drops its requests when a container starts, so a test opens its page after that. */
    async function open(view: string): Promise<Page> {
      const { page } = await openPage(browser, `${world.operator.MESH_SERVER}/#/${view}`);
      onTestFinished(() => page.context().close());
      await page.getByLabel(/^Access token/).fill(world.operator.MESH_TOKEN ?? "");
      await page.keyboard.press("Enter");
      await waitForText(page, /^live$/);
      return page;
    }

    const show = (page: Page, view: string): Promise<unknown> =>
      page.evaluate(`location.hash = "#/${view}"`);

    const expectText = (place: Locator, text: RegExp): Promise<void> =>
      expect.poll(() => place.textContent(), SOON).toMatch(text);

    /** Checks a run's row in Jobs, and in the History of its schedule. */
    async function expectRows(page: Page, name: string, text: RegExp): Promise<void> {
      await show(page, "jobs");
      await expectText(page.locator(".job-table tr", { hasText: name }), text);
      await show(page, `schedules/default/${name}`);
      await expectText(page.locator(".history tbody tr"), text);
    }

    it("shows each attempt's output as a terminal would, and the exit code", async () => {
      const print = String.raw`printf '\033[32mOK\033[0m <b>%s</b>\n10%%\r50%%\r100%%\n'`;
      const command = shell(`${print} "$MESH_ATTEMPT"; exit 7`);
      const id = await run("twice", `backoffLimit: 1, command: ${command}`, "failed");
      const page = await open(`jobs/default/${id}`);
      const output = page.getByRole("region", { name: "Output" });
      await expectText(output, /Attempt 2OK <b>2<\/b>\n100%\nAttempt 1$/);
      await output.getByText("Attempt 1").click();
      await expectText(output, /Attempt 1OK <b>1<\/b>\n100%\n$/);
      await expectUsableInEveryLook(page);
      await expectRows(page, "twice", /exit code 7/);
    });

    it("follows running output, except while the reader has scrolled up", async () => {
      const parts = ["seq 60", untilExists("/tmp/1"), "seq 61 90", untilExists("/tmp/2")];
      const command = shell([...parts, "seq 91 120", untilExists("/tmp/3")].join("; "));
      const id = await run("chatty", `command: ${command}`, "running");
      const page = await open(`jobs/default/${id}`);
      const box = page.locator("pre.terminal");
      const hiddenBelow = (): Promise<number> =>
        box.evaluate((one) => one.scrollHeight - one.scrollTop - one.clientHeight);
      const containers = await world.docker.listContainers();
      const container = containers.find(({ Command }) => Command.includes(parts.join("; ")));
      const proceed = async (step: number): Promise<void> => {
        const Cmd = ["touch", `/tmp/${step}`];
        const exec = await world.docker.getContainer(container?.Id ?? "").exec({ Cmd });
        await exec.start({ Detach: true });
      };
      await expectText(box, /\n60\n/);
      expect(await hiddenBelow()).toBeLessThan(2);
      await proceed(1);
      await expectText(box, /\n90\n/);
      expect(await hiddenBelow()).toBeLessThan(2);
      await box.press("Home");
      await expect.poll(() => box.evaluate((one) => one.scrollTop)).toBe(0);
      await proceed(2);
      await expectText(box, /\n120\n/);
      expect(await box.evaluate((one) => one.scrollTop)).toBe(0);
    });

    it("says why a run is queued, in the words of the CLI", async () => {
      const id = await run("huge", 'resources: { cpu: "1000" }', "pending");
      const why = /1 node: 1 lacks cpu/;
      expect((await world.mesh("describe", "job", id)).stdout).toMatch(why);
      const page = await open(`jobs/default/${id}`);
      await expectText(page.getByRole("region", { name: "Why it waits" }), why);
      await expectRows(page, "huge", why);
    });

    it("says that a node is lost, also for the run on it, until it is back", async () => {
      const id = await run("stranded", `command: ${shell(untilExists("/tmp/never"))}`, "running");
      const page = await open("nodes");
      const card = page.locator(".nodes article");
      await expectText(card, /in sync/);
      await node.link.cut();
      await expectText(card, /away.*No heartbeat/s);
      await expectUsableInEveryLook(page);
      await expectRows(page, "stranded", /node lost.*ams sends no|ams sends no.*node lost/s);
      await show(page, `jobs/default/${id}`);
      const details = page.locator(".job-details");
      await expectText(details, /node lost.*Its node ams sends no heartbeat/s);
      expect(await details.textContent()).not.toMatch(/running for|worker/);
      await expectUsableInEveryLook(page);
      await node.link.restore();
      await expectText(details, /running for .* on ams/);
    });
  });
});
