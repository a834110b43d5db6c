import { mkdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { inChromium, openPage, says, startBrowser, WIDE } from "./browser.ts";
import { startPageService } from "./page-service.ts";
import { MORNING, shopWork, writeShop } from "./shop.ts";

// The pictures of the documentation; `npm run screenshots` says where they go.

const PICTURES = {
  "schedules.png": { at: "", text: "did not run 14 times" },
  "run.png": { at: "#/jobs/default/invoices-202612170200", text: "3 attempts" },
};
const MOST_BYTES = 150_000;

inChromium("the pictures of the documentation", () => {
  it("can be made again, and are small", async () => {
    const kept = process.env.MESH_PICTURES;
    const folder = kept ?? (await temporaryFolder("pictures"));
    if (kept === undefined) onTestFinished(() => removeFolder(folder));
    await mkdir(folder, { recursive: true });
    const service = await startPageService({
      seed: writeShop,
      startsAt: MORNING,
      work: shopWork,
    });
    onTestFinished(service.stop);
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    for (const [name, { at, text }] of Object.entries(PICTURES)) {
      const { page } = await openPage(browser, `${service.url}${at}`, { now: service.now() });
      await says(page, text);
      await says(page, "live");
      await page.locator(".strip i.failed, .attempts i.failed").first().waitFor();
      await page.setViewportSize({ width: WIDE, height: 400 });
      const path = join(folder, name);
      await page.screenshot({ path, fullPage: true });
      expect((await stat(path)).size).toBeLessThan(MOST_BYTES);
    }
  });
});
