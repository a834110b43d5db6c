import type { HandlerContext } from "@mesh/scheduler";
import { afterAll, beforeAll, expect, it } from "vitest";
import { expectUsableInEveryLook, inChromium, waitForText } from "./browser.ts";
import { type DashboardService, startDashboardService } from "./dashboard-service.ts";
import { button, gate, POLL, sharedBrowser } from "./job-pages.ts";

async function agent({ step, receive }: HandlerContext): Promise<void> {
  for (let turn = 1; turn <= 120; turn += 1) {
    await step("model", () => turn, { key: `${turn}` });
    if (turn === 70) await step("search", () => Promise.reject(new Error("busy"))).catch(() => {});
  }
  await receive("reply", { timeoutSeconds: 3600 });
}

async function writer({ step, emit }: HandlerContext): Promise<void> {
  await step("model", async () => {
    for (let word = 1; word <= 2_000; word += 1) await emit(`word${word} `);
    for (const token of ["<img src=x> open-", "sesame", { done: true }]) await emit(token);
    await lastToken.opened;
    await emit("The end.");
  });
}

const lastToken = gate();

inChromium("the page of a long Job", () => {
  const openUrl = sharedBrowser();
  let service: DashboardService;
  beforeAll(async () => {
    service = await startDashboardService({ work: { agent, writer } });
    await service.scheduler.enqueue({ work: "agent", id: "a" });
  });
  afterAll(() => service?.stop());

  it("leads to any step and to a failed one, and follows the newest", async () => {
    const { page } = await openUrl(`${service.url}#/jobs/default/a`);
    const steps = page.getByRole("region", { name: "Completed steps" });
    const expectTop = () => expect.poll(() => steps.locator("li").first().textContent(), POLL);
    await waitForText(page, "71–120 of 120");
    await expectTop().toContain("120. model 120");
    await expectUsableInEveryLook(page);
    await button(steps, "Older").click();
    await expectTop().toContain("70. model 70");
    await page.getByLabel("Go to step number").fill("55");
    await page.keyboard.press("Enter");
    await expectTop().toContain("55. model 55");
    await button(page, "after step 70").click();
    await expectTop().toContain("70. model 70");
    await page.goBack();
    await expectTop().toContain("55. model 55");
    await button(steps, "Newest").click();
    await service.scheduler.send("a", "reply", "yes");
    await expectTop().toContain("121. reply message received");
  });

  it("follows the end of a stream, as masked text", async () => {
    await service.scheduler.enqueue({
      work: "writer",
      id: "w",
      input: { password: "open-sesame" },
    });
    const { page, errors } = await openUrl(`${service.url}#/jobs/default/w`);
    const box = page.getByRole("region", { name: "Stream" }).locator("pre");
    const expectText = () => expect.poll(() => box.textContent(), POLL);
    await expectText().toMatch(/^… earlier .*word2000 <img src=x> \[redacted\]\n{"done":true}\n$/s);
    lastToken.open();
    await expectText().toMatch(/\nThe end\.$/);
    await expectUsableInEveryLook(page);
    expect(errors).toEqual([]);
  });
});
