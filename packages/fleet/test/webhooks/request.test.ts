import { createHash } from "node:crypto";
import { once } from "node:events";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import { checkConfig } from "../../src/server/config.ts";
import { endpointsOf, type Receiver } from "../../src/webhooks/receivers.ts";
import { post } from "../../src/webhooks/request.ts";
import { signatureHeaders } from "../../src/webhooks/signature.ts";
import { type Inbox, openInbox } from "../support/receiver.ts";

const secret = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;
const notice = { id: "1", type: "failed", namespace: "n", schedule: "s", message: "m" } as const;

function send({ url }: Inbox, receiver: Partial<Receiver> = {}, limits = {}) {
  const defaults = { stopping: new AbortController().signal, timeoutMs: 600_000 };
  return post(
    { url, headers: {}, ...receiver, format: receiver.format ?? "json" },
    { notice, more: 0 },
    0,
    {
      ...defaults,
      ...limits,
    },
  );
}

function collectGarbage() {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
}

describe("a webhook request", () => {
  it.each([
    ["application/json", "application/json"],
    ["application/json; charset=utf-8", "application/json; charset=utf-8"],
    ["text/plain", "application/json"],
  ])("with Content-Type %s is sent as %s", async (configured, sent) => {
    const inbox = await openInbox();
    await send(inbox, { headers: { "Content-Type": configured, "User-Agent": "ops" } });
    expect(inbox.got[0]?.headers).toMatchObject({ "content-type": sent, "user-agent": "ops" });
  });

  const JSON_TYPE = { "content-type": "application/json" };
  it.each([
    ["discord", "/api", { "retry-after": "2000", "x-ratelimit-reset-after": "2" }, 2_000],
    ["discord", "/api/v6", { "retry-after": "45000", "x-ratelimit-reset-after": "1.5" }, 45_000],
    ["discord", "/api", { "retry-after": "6457", ...JSON_TYPE }, 6_457],
    ["discord", "/api", { "retry-after": "65", "x-ratelimit-reset-after": "64.57" }, 64_570],
    ["discord", "/api", { "retry-after": "600", "content-type": "text/html" }, 600_000],
    ["discord", "/api/v10", { "retry-after": "65", "x-ratelimit-reset-after": "2" }, 65_000],
    ["json", "/api", { "retry-after": "2000", ...JSON_TYPE }, 2_000_000],
  ] as const)("in %s to %s reads %j as %i ms", async (format, api, headers, retryAfterMs) => {
    const inbox = await openInbox();
    inbox.respond = (response) => response.writeHead(429, headers).end();
    const url = new URL(`${api}/webhooks/1/token`, inbox.url).href;
    expect(await send(inbox, { url, format })).toMatchObject({ retryAfterMs });
  });

  it("times out after a garbage collection", async () => {
    const inbox = await openInbox();
    inbox.respond = collectGarbage;
    const failure = await send(inbox, {}, { timeoutMs: 500 });
    expect(failure).toEqual({ reason: "it timed out after 0.5 s" });
  });

  it.each(["json", "teams"] as const)("in %s closes a response that never ends", async (format) => {
    const inbox = await openInbox();
    let closed: Promise<unknown> | undefined;
    inbox.respond = (response) => {
      closed = once(response, "close");
      response.write("1");
      setTimeout(collectGarbage, 200);
    };
    expect(await send(inbox, { format }, { timeoutMs: 2000 })).toBeUndefined();
    await closed;
  });

  it("ends when the server stops", async () => {
    const inbox = await openInbox();
    const stopping = new AbortController();
    inbox.respond = () => stopping.abort();
    expect(await send(inbox, {}, { stopping: stopping.signal })).toBeDefined();
    expect(await send(inbox, {}, { stopping: stopping.signal })).toBeDefined();
    expect(inbox.got).toHaveLength(1);
  });

  it("fails if Teams reports an error with status 200", async () => {
    const inbox = await openInbox();
    inbox.respond = (response) => response.end("Microsoft Teams endpoint returned HTTP error 429");
    expect(await send(inbox, { format: "teams" })).toMatchObject({ status: 429 });
  });

  it("neither follows a redirect nor quotes the response", async () => {
    const inbox = await openInbox();
    inbox.respond = (response) => response.writeHead(307, { location: inbox.url }).end(inbox.url);
    expect(await send(inbox)).toEqual({ reason: "it returned HTTP 307", status: 307 });
  });

  it("reports a network error by its code", async () => {
    const inbox = await openInbox();
    inbox.respond = (response) => response.destroy();
    expect((await send(inbox))?.reason).toMatch(/^the request failed \([A-Z_]+\)$/);
  });

  it("has the signature that standardwebhooks 1.4.2 computes, once per secret", () => {
    const attempt = { id: "a-1", sentAt: 1_791_892_860_999, body: '{"text":"größe ✓"}' };
    const signature = "v1,UOg3C7B26VaU41f4V7/3u+d/XZXxQTGR1k9M/OpAdPw=";
    expect(signatureHeaders([secret, secret], attempt)).toEqual({
      "webhook-id": "a-1",
      "webhook-timestamp": "1791892860",
      "webhook-signature": `${signature} ${signature}`,
    });
  });
});

describe("receiver settings", () => {
  const url = "http://127.0.0.1/private";

  it.each([
    [url, "notify.0: must be an object with a url"],
    [{}, "notify.0.url: is missing"],
    [{ url, format: "irc" }, "notify.0.format: must be one of"],
    [{ url, secret: "private" }, "notify.0.secret: must be whsec_"],
    [{ url, secret: "whsec_privateA" }, "notify.0.secret: must be whsec_"],
    [{ url, secret: [secret, `${secret} private`] }, "notify.0.secret: must be whsec_"],
    [{ url, secret: [] }, "notify.0.secret: must be whsec_"],
    [{ url, secret, headers: { "Webhook-Id": "1" } }, "sets the signature headers"],
    [{ url, headers: { "Content-Length": "1" } }, "managed by the HTTP client"],
  ])("%j is refused without quoting a secret", (receiver, text) => {
    const check = () => checkConfig({ dev: true, dataDir: "data", notify: [receiver as never] });
    expect(check).toThrow(text);
    expect(check).not.toThrow("private");
  });

  it("adding a format or secret keeps the released queue name", () => {
    const [endpoint] = endpointsOf([{ url, on: ["failed"], headers: {}, format: "slack", secret }]);
    const released = createHash("sha256").update(`["${url}",{"on":["failed"]}]`).digest("hex");
    expect([endpoint?.name, endpoint?.wants]).toEqual([released, { on: ["failed"] }]);
  });

  it("distinct receivers have distinct queues and labels, and no label is a whole URL", () => {
    const one = { url, headers: {} };
    const bare = { url: "http://localhost", headers: {} };
    const endpoints = endpointsOf([one, one, { ...one, format: "slack" }, bare]);
    expect(endpoints.map(({ label }) => label)).toEqual(["127.0.0.1", "notify.2", "notify.3"]);
    expect(new Set(endpoints.map(({ name }) => name)).size).toBe(3);
  });
});
