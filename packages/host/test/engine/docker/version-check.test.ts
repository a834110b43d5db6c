import { expect, it, onTestFinished, vi } from "vitest";
import { createVersionCheck } from "../../../src/engine/docker/version-check.ts";
import { countingRegistry, LOGIN } from "../../support/counting-registry.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

/** Replaces `fetch`, and returns the URLs that it gets. */
function stubFetch(respond: (signal: AbortSignal) => Promise<Response>): string[] {
  const urls: string[] = [];
  vi.stubGlobal("fetch", (url: unknown, { signal }: { signal: AbortSignal }) => {
    urls.push(String(url));
    return respond(signal);
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  return urls;
}

it.each(["Basic", "Bearer"] as const)("compares digests behind a %s login", async (scheme) => {
  const registry = await countingRegistry(scheme);
  const check = createVersionCheck(virtualClock(0));
  const local = [`${registry.address}/acme/app@${registry.push("1")}`];
  expect(await check(registry.image, local, undefined)).toBe(false);
  expect(await check(registry.image, local, { ...LOGIN, password: "wrong" })).toBe(false);
  expect(await check(registry.image, local, LOGIN)).toBe(true);
  registry.push("2");
  expect(await check(registry.image, local, LOGIN)).toBe(false);
  expect(registry.takeMethods()).toEqual(["HEAD", "HEAD"]);
});

it("asks Docker Hub for a short name, unless the copy is from elsewhere", async () => {
  const headers = { "docker-content-digest": DIGEST };
  const urls = stubFetch(async () => new Response(null, { headers }));
  const check = createVersionCheck(virtualClock(0));
  expect(await check("busybox", [`localhost/busybox@${DIGEST}`], undefined)).toBe(false);
  expect(await check("busybox", [`docker.io/library/busybox@${DIGEST}`], undefined)).toBe(true);
  expect(urls).toEqual(["https://registry-1.docker.io/v2/library/busybox/manifests/latest"]);
});

it("sends no password to a realm without TLS", async () => {
  const headers = { "www-authenticate": 'Bearer realm="http://auth.invalid/token"' };
  const urls = stubFetch(async () => new Response(null, { status: 401, headers }));
  const check = createVersionCheck(virtualClock(0));
  expect(await check("r.invalid/a", [`r.invalid/a@${DIGEST}`], LOGIN)).toBe(false);
  expect(urls.filter((url) => url.includes("auth.invalid"))).toEqual([]);
});

it("gives up on a registry that does not respond, and asks again later", async () => {
  const urls = stubFetch(
    (signal) => new Promise((_, reject) => signal.addEventListener("abort", reject)),
  );
  const clock = virtualClock(0);
  const check = createVersionCheck(clock);
  const counts: number[] = [];
  for (const pauseMs of [5_000, 600_000, 5_000]) {
    const checking = check("r.invalid/a", [`r.invalid/a@${DIGEST}`], undefined);
    await clock.advance(pauseMs);
    expect(await checking).toBe(false);
    counts.push(urls.length);
  }
  expect(counts).toEqual([1, 1, 2]);
});
