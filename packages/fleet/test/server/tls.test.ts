import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { isStartError, startServer } from "../../src/index.ts";
import { temporaryFolder } from "../support/harness.ts";

/** A certificate for localhost and its authority, whose own key was thrown away. */
const file = (name: string): string => fileURLToPath(new URL(`cases/${name}`, import.meta.url));
const tls = { certificate: file("server.pem"), key: file("server.key") };

/** What a program of its own gets: it reads its authorities only when it starts. */
async function ask(url: string, environment: Record<string, string>): Promise<string> {
  const program = `fetch(process.argv[1]).then(({ status }) => status, ({ cause }) => cause.code)
    .then(console.log)`;
  const ran = promisify(execFile)(process.execPath, ["-e", program, url], { env: environment });
  return (await ran).stdout.trim();
}

it("with a certificate it speaks TLS, to whoever trusts its authority", async () => {
  const server = await startServer({
    dataDir: temporaryFolder(),
    dev: true,
    port: 0,
    log: "silent",
    tls,
  });
  try {
    expect(server.url).toBe(`https://127.0.0.1:${server.port}`);
    const health = `${server.url}/v1/health`;
    const trusting = { NODE_EXTRA_CA_CERTS: file("certificate-authority.pem") };
    expect(await ask(health, trusting)).toBe("200");
    expect(await ask(health, {})).toBe("UNABLE_TO_VERIFY_LEAF_SIGNATURE");
    expect(await ask(health.replace("https:", "http:"), trusting)).not.toBe("200");
  } finally {
    await server.stop();
  }
});

it("reads a key in UTF-16 with its mark, and refuses one without", async () => {
  const key = join(temporaryFolder(), "server.key");
  const pem = readFileSync(tls.key, "utf8").replaceAll("\n", "\r\n");
  const config = { dataDir: temporaryFolder(), dev: true, port: 0, log: "silent" } as const;
  const start = () => startServer({ ...config, tls: { ...tls, key } });
  writeFileSync(key, pem, "utf16le");
  await expect(start()).rejects.toThrow(`${key} is not text`);
  writeFileSync(key, `\ufeff${pem}`, "utf16le");
  const server = await start();
  await server.stop();
  expect(server.url).toMatch(/^https:/);
});

it.each([
  ["a file that is not there", { ...tls, key: "/nowhere" }, "cannot read /nowhere"],
  ["a key that is none", { ...tls, key: tls.certificate }, "cannot be used"],
])("%s is reported at startup", async (_, files, text) => {
  const config = { dataDir: temporaryFolder(), dev: true, port: 0, log: "silent" } as const;
  const error = await startServer({ ...config, tls: files }).catch((caught: unknown) => caught);
  expect(isStartError(error)).toBe(true);
  expect((error as Error).message).toContain(text);
});
