import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Dockerode from "dockerode";
import { afterEach, expect, it } from "vitest";
import { createImagePuller } from "../../../src/engine/docker/image-pull.ts";
import type { RegistryCredentials } from "../../../src/engine/docker/registries.ts";
import { virtualClock } from "../../support/virtual-clock.ts";

const IMAGE = `ghcr.io/acme/kometa@sha256:${"0".repeat(64)}`;
let folder = "";
let server: Server | undefined;

afterEach(() => {
  server?.closeAllConnections();
  server?.close();
  rmSync(folder, { recursive: true, force: true });
});

/** An engine without images, whose response to a pull the test supplies. */
async function engine(
  pull: RequestListener,
  has: RequestListener = absent,
  credentials: RegistryCredentials = {},
) {
  folder = mkdtempSync(join(tmpdir(), "mesh-pull-"));
  const socketPath = join(folder, "socket");
  const asked: string[] = [];
  server = createServer((request, response) => {
    asked.push(request.url ?? "");
    request.resume();
    (request.method === "POST" ? pull : has)(request, response);
  });
  await new Promise<void>((resolve) => server?.listen(socketPath, resolve));
  const clock = virtualClock(0);
  const puller = createImagePuller(
    { docker: new Dockerode({ socketPath }), socketPath, clock },
    credentials,
  );
  const arrived = async (count: number): Promise<void> => {
    while (asked.length < count) await new Promise((resolve) => setImmediate(resolve));
  };
  return { clock, puller, arrived };
}

const absent: RequestListener = (_, response) => {
  response
    .writeHead(404, { "content-type": "application/json" })
    .end('{"message":"no such image"}');
};

it("a pull that is cut in the middle is a failed start", async () => {
  const { puller } = await engine((_, response) => {
    response.writeHead(200, { "content-type": "application/json" });
    response.write('{"status":"Pulling"}\n', () => response.destroy());
  });
  await expect(puller.ensure(IMAGE)).rejects.toThrow(/cannot be pulled/);
});

it("a stalled pull is abandoned, and the next one follows the backoff", async () => {
  const { puller, clock, arrived } = await engine((_, response) => {
    response.writeHead(200, { "content-type": "application/json" });
    response.write('{"status":"Pulling"}\n');
  });
  for (const calls of [2, 4]) {
    const pulled = puller.ensure(IMAGE).catch(String);
    await arrived(calls);
    let end: unknown;
    void pulled.then((value) => {
      end = value;
    });
    for (let tries = 0; tries < 100 && end === undefined; tries += 1) {
      await new Promise((resolve) => setImmediate(resolve));
      await clock.advance(10_000);
    }
    expect(end).toContain("no progress");
    await clock.advance(1000);
  }
});

it("an engine that does not say whether it has the image is not waited for without end", async () => {
  const { puller, clock, arrived } = await engine(absent, () => undefined);
  const asked = puller.ensure(IMAGE).catch((error: unknown) => error);
  await arrived(1);
  await clock.advance(600_000);
  expect(await asked).toMatchObject({ code: "unavailable" });
});

/** The `x-registry-auth` of a pull, where each key has itself as the user's name. */
async function loginSent(image: string, keys: readonly string[]): Promise<Record<string, string>> {
  let header = "";
  const credentials = Object.fromEntries(
    keys.map((key) => [key, { username: key, password: "p" }]),
  );
  const pull: RequestListener = ({ headers }, response) => {
    header = String(headers["x-registry-auth"] ?? "");
    response.end('{"status":"done"}\n');
  };
  await (await engine(pull, absent, credentials)).puller.ensure(image);
  return JSON.parse(Buffer.from(header, "base64").toString() || "{}");
}

it.each([
  "docker.io",
  "Docker.IO",
  "docker.io/",
  "docker.io:443",
  "https://docker.io",
  "index.docker.io",
  "index.docker.io/v1",
  "https://index.docker.io/v1/",
  "https://index.docker.io/v2/",
  "registry-1.docker.io",
  "https://registry-1.docker.io/v2/",
  "registry.hub.docker.com",
  "https://hub.docker.com/",
])("the credentials for %s are those of Docker Hub", async (key) => {
  const expected = { username: key, password: "p", serveraddress: "docker.io" };
  expect(await loginSent("acme/billing:1", ["ghcr.io", key])).toEqual(expected);
});

it.each([
  ["index.docker.io/acme/a", ["docker.io"], "docker.io"],
  ["registry-1.docker.io/acme/a", ["docker.io"], "docker.io"],
  ["index.docker.io/acme/a", ["docker.io", "index.docker.io"], "index.docker.io"],
  ["ghcr.io/acme/a", ["https://ghcr.io/v2/"], "https://ghcr.io/v2/"],
  ["ghcr.io/acme/a", ["ghcr.io", "ghcr.io/acme", "ghcr.io/other"], "ghcr.io/acme"],
  ["ghcr.io/acme2/a", ["ghcr.io/acme"], undefined],
  ["ghcr.io/acme/a", ["docker.io"], undefined],
  ["docker.io.example.org/a", ["docker.io"], undefined],
  ["index.docker.io.example.org/a", ["docker.io"], undefined],
  ["example.org:5000/a", ["example.org"], undefined],
])("%s, with credentials for %j, uses those for %s", async (image, keys, expected) => {
  expect((await loginSent(image, keys)).username).toBe(expected);
});

const refusing =
  (status: number, message: string): RequestListener =>
  (_, response) => {
    const body = status === 200 ? { errorDetail: { message } } : { message };
    response.writeHead(status, { "content-type": "application/json" });
    response.end(`${JSON.stringify(body)}\n`);
  };

it.each([
  [404, "pull access denied for acme/billing, it may require 'docker login'"],
  [403, "denied: requested access to the resource is denied"],
  [500, "unauthorized: authentication required"],
  [500, "toomanyrequests: You have reached your pull rate limit"],
  [200, "reading manifest 1 in docker.io/acme/billing: access is not permitted"],
])("a pull that is refused with %i %j points to the agent's setting", async (status, message) => {
  const { puller } = await engine(refusing(status, message));
  await expect(puller.ensure("acme/billing:1")).rejects.toThrow(
    "; the agent has no credentials for docker.io, so set registryCredentials in its file",
  );
});

it("a refused login points to the agent's setting, without its password", async () => {
  const credentials = { "index.docker.io": { username: "atlas", password: "s3cret" } };
  const { puller } = await engine(refusing(500, "incorrect username"), absent, credentials);
  const text = await puller.ensure("acme/billing:1").catch(String);
  expect(text).toContain("the agent used the credentials for docker.io from registryCredentials");
  expect(text).not.toContain("s3cret");
});

it.each([
  "dial tcp: lookup ghcr.io: no such host",
  "write /var/lib/docker: no space left on device",
])("a pull that fails with %j does not blame the credentials", async (message) => {
  const { puller } = await engine(refusing(500, message));
  expect(await puller.ensure(IMAGE).catch(String)).not.toContain("registryCredentials");
});
