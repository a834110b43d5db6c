import { expect, it } from "vitest";
import { signatureHeaders } from "../../src/webhooks/signature.ts";
import { NOON, startBench } from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

it("a test reaches every receiver once, formatted and signed, whatever its filters", async () => {
  const [good, bad] = [await openInbox(), await openInbox()];
  bad.status = 404;
  const secret = `whsec_${Buffer.alloc(32, 1).toString("base64")}`;
  const bench = await startBench({
    settings: { publicUrl: "https://example.org/mesh" },
    notify: [
      { url: good.url, headers: {}, secret, on: ["failed"], namespaces: ["shop"] },
      { url: bad.url, headers: {}, format: "slack" },
    ],
  });
  expect((await bench.mesh.testNotification()).receivers).toEqual([
    { receiver: new URL(good.url).host, format: "json", isDelivered: true },
    {
      receiver: new URL(bad.url).host,
      format: "slack",
      isDelivered: false,
      reason: "it returned HTTP 404",
    },
  ]);
  await bench.advance(60_000);
  const attempt = { id: good.got[0]?.id ?? "", sentAt: NOON, body: good.bodies[0] ?? "" };
  const headers = signatureHeaders([secret], attempt);
  const url = "https://example.org/mesh/#/schedules";
  expect(good.got).toMatchObject([{ type: "test", url, headers }]);
  expect(bad.got).toMatchObject([{ blocks: [{ type: "section" }, { type: "section" }] }]);
});
