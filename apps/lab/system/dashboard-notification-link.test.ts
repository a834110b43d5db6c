import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { startServer } from "@mesh/fleet";
import { AGENT_PROTOCOL, createClient } from "@mesh/protocol";
import { expect, it, onTestFinished } from "vitest";
import { openInbox } from "../../../packages/fleet/test/support/receiver.ts";
import { eventually } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { inChromium, openPage, startBrowser, waitForText } from "./browser.ts";

const OPERATOR = "token-of-the-operator";
const NODE = "token-of-node-attic";
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

/** A reverse proxy that serves `target()` under `/mesh/` only. Returns its address. */
async function openProxy(target: () => string): Promise<string> {
  const proxy = createServer((incoming, response) => {
    const { url = "", method, headers } = incoming;
    if (!url.startsWith("/mesh/")) return void response.writeHead(404).end();
    const outgoing = request(target() + url.slice("/mesh".length), { method, headers }, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
    });
    incoming.pipe(outgoing).on("error", () => response.destroy());
  });
  onTestFinished(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/mesh`;
}

inChromium("the link in a notification", () => {
  it("opens the failed run behind a path prefix, after signing in", async () => {
    const [inbox, dataDir] = [await openInbox(), await temporaryFolder("link")];
    const publicUrl = await openProxy((): string => server.url);
    const server = await startServer({
      dataDir,
      port: 0,
      log: "silent",
      leaseSeconds: 3_600,
      operatorToken: OPERATOR,
      nodeTokens: { attic: NODE },
      notify: [{ url: inbox.url }],
      publicUrl,
    });
    onTestFinished(() => server.stop().then(() => removeFolder(dataDir)));
    const operator = createClient({ baseUrl: server.url, fetch, token: OPERATOR });
    const agent = createClient({ baseUrl: server.url, fetch, token: NODE });
    await agent.register({
      node: "attic",
      labels: {},
      capacity: { cpuMillicores: 4_000, memoryBytes: 8 * 1024 ** 3 },
      engine: { kind: "simulated", version: "1" },
      agentVersion: "0.0.0",
      protocol: AGENT_PROTOCOL,
      zoneData: "2026f",
    });
    await operator.createNamespace("shop");
    const schedule = { name: "backup", schedule: "0 0 29 2 *", jobTemplate: { image } };
    await operator.createCronJob("shop", { kind: "CronJob", ...schedule });
    await operator.triggerCronJob("shop", "backup");
    const taskId = await eventually("the task", async () => {
      const { tasks } = await agent.poll({ node: "attic" });
      return tasks[0]?.taskId;
    });
    const task = { kind: "task", at: Date.now(), taskId } as const;
    const report = { status: "stopped", exitCode: 1 } as const;
    const output = "reading the photos\nFatal: wrong password\n";
    await agent.report({
      node: "attic",
      reports: [
        { ...task, id: "1", report: { status: "running" } },
        { ...task, id: "2", report, output },
      ],
    });
    const { url = "", run = "" } = await eventually("the notification", async () => inbox.got[0]);

    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, url);
    await page.getByLabel(/^Access token/).fill(OPERATOR);
    await page.keyboard.press("Enter");
    await waitForText(page, "reading the photos");
    expect(await page.locator("main").textContent()).toContain(run);
    await waitForText(page, "It failed and was not retried");
  });
});
