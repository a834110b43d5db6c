import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { ServerConfig } from "@mesh/fleet";
import { describe, expect, it, onTestFinished } from "vitest";
import { openInbox } from "../../../../packages/fleet/test/support/receiver.ts";
import { startTestServer } from "../support/server.ts";

async function notifyTest(config: Partial<ServerConfig>, ...options: string[]) {
  const server = await startTestServer(config);
  onTestFinished(server.stop);
  return server.mesh(["notify", "test", ...options]);
}

describe("mesh notify test", () => {
  it("succeeds when every receiver accepts", async () => {
    const { url, got } = await openInbox();
    const out = expect.stringMatching(/^127\.0\.0\.1:\d+ \(json\) delivered\s*$/);
    expect(await notifyTest({ notify: [{ url }] })).toMatchObject({ exitCode: 0, out });
    expect(got).toMatchObject([{ type: "test" }]);
  });

  it.each(["text", "json"])("fails with each result as %s, without a URL's path", async (form) => {
    const [good, bad] = [await openInbox(), await openInbox()];
    bad.status = 403;
    const notify = [{ url: bad.url }, { url: good.url }];
    const { exitCode, out, err } = await notifyTest({ notify }, "-o", form);
    expect(exitCode).toBe(1);
    expect(out).toMatch(/it returned HTTP 403.*delivered/is);
    expect(err).toMatch(/1 of 2 receivers.*MESH_NOTIFY_URL/s);
    expect(out + err).not.toMatch(/hook|key=/);
  });

  it.each([
    ["OK", 0, "heartbeat delivered"],
    ["OK (not found)", 1, "heartbeat failed: the monitor has no check with this address"],
  ])("tries the heartbeat, whose monitor answers %s", async (answer, exitCode, line) => {
    const monitor = createServer((_, response) => response.end(answer));
    onTestFinished(() => void monitor.close().closeAllConnections());
    await once(monitor.listen(0, "127.0.0.1"), "listening");
    const heartbeatUrl = `http://127.0.0.1:${(monitor.address() as AddressInfo).port}/`;
    const result = await notifyTest({ notify: [{ url: (await openInbox()).url }], heartbeatUrl });
    expect(result).toMatchObject({ exitCode, out: expect.stringContaining(line) });
  });

  it("fails and names the variable if there is no receiver", async () => {
    const err = expect.stringContaining("help: set MESH_NOTIFY_URL");
    expect(await notifyTest({})).toMatchObject({ exitCode: 1, err });
  });
});
