import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer, request } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createClient, type Fetch, isApiError, isLinkError, LinkError } from "../src/index.ts";

const folder = mkdtempSync(join(tmpdir(), "mesh-tls-"));
const servers: Server[] = [];
const respondOk: RequestListener = (_, response) => response.end('{"status":"ok"}');

afterAll(() => {
  for (const server of servers) server.close();
  rmSync(folder, { recursive: true, force: true });
});

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

/** A server with a certificate of its own; the files are made with openssl. */
async function withCertificate(name: string, options: { names: string; days: number }) {
  const [key, pem] = [join(folder, `${name}.key`), join(folder, `${name}.pem`)];
  const openssl = (...args: string[]) => execFileSync("openssl", args, { stdio: "pipe" });
  openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key);
  openssl("req", "-new", "-key", key, "-subj", "/CN=mesh", "-out", `${pem}.csr`);
  writeFileSync(`${pem}.ext`, `subjectAltName=${options.names}\n`);
  const sign = ["-signkey", key, "-days", String(options.days), "-extfile", `${pem}.ext`];
  openssl("x509", "-req", "-in", `${pem}.csr`, ...sign, "-out", pem);
  const files = { key: readFileSync(key), cert: readFileSync(pem) };
  return { port: await listen(createTlsServer(files, respondOk)), ca: files.cert };
}

/** `fetch` as it is in a process that was started with NODE_EXTRA_CA_CERTS. */
function trusting(ca: Buffer): Fetch {
  return (url, { method, headers }) =>
    new Promise((resolve, reject) => {
      const call = request(url, { method, headers, ca, agent: false }, (response) => {
        response.resume();
        resolve({ status: response.statusCode ?? 0, text: async () => '{"status":"ok"}' });
      });
      call.on("error", (cause) => reject(new TypeError("fetch failed", { cause })));
      call.end();
    });
}

async function failureAt(baseUrl: string, by: Fetch = fetch) {
  const error = await createClient({ baseUrl, fetch: by })
    .health()
    .catch((thrown: unknown) => thrown);
  if (!isLinkError(error)) throw new Error(`no LinkError: ${String(error)}`);
  return { code: error.code, text: `${error.message}; ${error.help}` };
}

describe("a server that cannot be reached", () => {
  it("nothing listens there", async () => {
    const port = await listen(createServer());
    await new Promise((resolve) => servers.pop()?.close(resolve));
    const { code, text } = await failureAt(`http://127.0.0.1:${port}`);
    expect(code).toBe("link.refused");
    expect(text).toBe(
      `connection refused at http://127.0.0.1:${port}; ` +
        "start the server there, or set MESH_SERVER to its address",
    );
  });

  it("its name is not known", async () => {
    const { code, text } = await failureAt("http://mesh.invalid:7373");
    expect(code).toBe("link.unknown-name");
    expect(text).toContain("cannot resolve the host name in http://mesh.invalid:7373");
  });

  it("it speaks plain HTTP, and the address says https", async () => {
    const port = await listen(createServer(respondOk));
    const { code, text } = await failureAt(`https://127.0.0.1:${port}`);
    expect(code).toBe("link.no-tls");
    expect(text).toContain("begin the address in MESH_SERVER with http://");
  });

  it("a web server before it says that the port is for TLS", async () => {
    const port = await listen(
      createServer((_, response) => {
        response.writeHead(400).end("Client sent an HTTP request to an HTTPS server.\n");
      }),
    );
    const { code, text } = await failureAt(`http://127.0.0.1:${port}`);
    expect(code).toBe("link.closed");
    expect(text).toContain("with https://");
  });
});

const hasOpenssl = spawnSync("openssl", ["version"]).status === 0;

describe.runIf(hasOpenssl)("a server with TLS (needs openssl)", () => {
  let good: Awaited<ReturnType<typeof withCertificate>>;

  beforeAll(async () => {
    good = await withCertificate("good", { names: "IP:127.0.0.1", days: 2 });
  });

  it("serves a client that trusts its certificate", async () => {
    const by = trusting(good.ca);
    const client = createClient({ baseUrl: `https://127.0.0.1:${good.port}`, fetch: by });
    expect(await client.health()).toEqual({ status: "ok" });
  });

  it("its certificate is not trusted", async () => {
    const { code, text } = await failureAt(`https://127.0.0.1:${good.port}`);
    expect(code).toBe("link.untrusted-certificate");
    expect(text).toContain("is not trusted here; set NODE_EXTRA_CA_CERTS=/path/to/ca.pem");
  });

  it("its certificate is for another name", async () => {
    const other = await withCertificate("other", { names: "DNS:mesh.example.org", days: 2 });
    const by = trusting(other.ca);
    const { code, text } = await failureAt(`https://127.0.0.1:${other.port}`, by);
    expect(code).toBe("link.certificate-name");
    expect(text).toContain("is for another name");
  });

  it("its certificate has expired", async () => {
    const old = await withCertificate("old", { names: "IP:127.0.0.1", days: -1 });
    const { code, text } = await failureAt(`https://127.0.0.1:${old.port}`, trusting(old.ca));
    expect(code).toBe("link.certificate-date");
    expect(text).toContain("renew the server's certificate");
  });

  it("is spoken to in plain HTTP", async () => {
    const { code, text } = await failureAt(`http://127.0.0.1:${good.port}`);
    expect(code).toBe("link.closed");
    expect(text).toContain("begin the address in MESH_SERVER with https://");
  });
});

it("a server that stops while it speaks TLS is not told to speak TLS", () => {
  const closed = Object.assign(new Error("other side closed"), { code: "UND_ERR_SOCKET" });
  const helpAt = (url: string) => new LinkError(url, closed).help;
  expect(helpAt("https://a")).toBe("the server may have stopped or restarted: try again");
  expect(helpAt("http://a")).toContain("https://");
});

describe("a server that asks who calls", () => {
  it.each([
    ["no token", undefined, "none was given", "set MESH_TOKEN to the token"],
    ["a token that it does not know", "old", "rejected the token", "MESH_TOKEN"],
  ])("%s", async (_, token, message, help) => {
    const port = await listen(
      createServer((_request, response) => {
        const error = { code: "auth.token", message: "no", help: "send authorization" };
        response.writeHead(401).end(JSON.stringify({ error }));
      }),
    );
    const client = createClient({ baseUrl: `http://127.0.0.1:${port}`, fetch, token });
    const error = await client.health().catch((thrown: unknown) => thrown);
    if (!isApiError(error)) throw new Error(`no ApiError: ${String(error)}`);
    expect(error.error).toMatchObject({ code: "auth.token" });
    expect(error.message).toContain(message);
    expect(error.error.help).toContain(help);
    const joining = await client.join({ node: "n1", joinToken: "x" }).catch((thrown) => thrown);
    expect(joining.message).toBe("the server rejected the join token");
  });
});
