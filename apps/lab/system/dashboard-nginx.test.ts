import { readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { startServer } from "@mesh/fleet";
import { createClient } from "@mesh/protocol";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { meshCommand, startProgram } from "../src/program.ts";
import { execute, freePort } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { doAction, inChromium, startBrowser, waitForText } from "./browser.ts";
import { OPERATOR_TOKEN, readGuide, SERVER_NAME } from "./installation.ts";
import { startNginx } from "./nginx.ts";

const NODE_TOKEN = "token-of-node-attic";

/** A server behind nginx: with the guide's recipe at `tlsPort`, and a bare one at `plainPort`. */
async function startSite(folder: string) {
  const server = await startServer({
    dataDir: join(folder, "server"),
    port: 0,
    log: "silent",
    operatorToken: OPERATOR_TOKEN,
    nodeTokens: { attic: NODE_TOKEN },
  });
  const certify = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mesh
    -addext subjectAltName=IP:127.0.0.1 -keyout server.key -out server.pem`;
  await execute("openssl", certify.split(/\s+/), { cwd: folder });
  const [tlsPort, plainPort] = [await freePort(), await freePort()];
  const recipe = (readGuide()("Behind nginx")[0] ?? "")
    .replace("listen 443", `listen 127.0.0.1:${tlsPort}`)
    .replaceAll("/etc/mesh", folder)
    .replace("http://127.0.0.1:7373", server.url);
  const bare = `server { listen 127.0.0.1:${plainPort}; location / { proxy_pass ${server.url}; } }`;
  const nginx = await startNginx(folder, plainPort, `${recipe} ${bare}`);
  return {
    tlsPort,
    plainPort,
    operator: createClient({ baseUrl: server.url, fetch, token: OPERATOR_TOKEN }),
    stop: () => nginx.stop().then(server.stop),
  };
}

inChromium("a fleet behind nginx", () => {
  let folder: string;
  let site: Awaited<ReturnType<typeof startSite>>;
  let browser: Browser;
  beforeAll(async () => {
    folder = await temporaryFolder("nginx");
    // Browsers treat loopback as secure, and send it headers that a real name does not get.
    const toLoopback = ["--host-resolver-rules=MAP *.example.org 127.0.0.1", "--no-proxy-server"];
    [site, browser] = await Promise.all([startSite(folder), startBrowser(toLoopback)]);
  });
  afterAll(async () => {
    await Promise.all([browser?.close(), site?.stop()]);
    await removeFolder(folder);
  });
  const urlOf = (scheme: string, host = SERVER_NAME): string =>
    `${scheme}://${host}:${scheme === "https" ? site.tlsPort : site.plainPort}`;

  it.each(["https", "http"])("the dashboard works over %s, for no other site", async (scheme) => {
    const name = `over-${scheme}`;
    const schedule = { name, schedule: "0 0 29 2 *", jobTemplate: { image: "busybox:1.36" } };
    const created = await site.operator.createCronJob("default", { kind: "CronJob", ...schedule });
    expect(created).toHaveProperty("nextAt");
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    onTestFinished(() => page.close());
    await page.goto(`${urlOf(scheme)}/#/schedules/default/${name}`);
    await page.getByLabel(/^Access token/).fill(OPERATOR_TOKEN);
    await page.keyboard.press("Enter");
    await waitForText(page, /^live$/);
    await doAction(page, "Pause");
    expect(await site.operator.cronJob("default", name)).not.toHaveProperty("nextAt");

    await page.route("**/wiki", (route) => route.fulfill({ contentType: "text/html", body: "" }));
    await page.goto(`${urlOf(scheme, "wiki.example.org")}/wiki`);
    const target = `${urlOf(scheme)}/api/schedules/${name}/resume`;
    await page.setContent(`<form method="post" action="${target}"><button>Send</button></form>`);
    await page.getByRole("button").click();
    await waitForText(page, "auth.origin");
  });

  it("`mesh` runs a Job on an agent, and prints its output", async () => {
    const server = urlOf("https", "127.0.0.1");
    const environment = { NODE_EXTRA_CA_CERTS: join(folder, "server.pem") };
    const configFile = join(folder, "agent.yaml");
    const config = { node: "attic", server, token: NODE_TOKEN, engine: { kind: "raw-exec" } };
    await writeFile(configFile, JSON.stringify({ ...config, dataDir: join(folder, "agent") }));
    const logFile = join(folder, "agent.log");
    const agent = await startProgram({ app: "agent", configFile, logFile, environment });
    onTestFinished(agent.stop);
    const env = { ...environment, HOME: folder, MESH_SERVER: server, MESH_TOKEN: OPERATOR_TOKEN };
    const words = [meshCommand, "run", "busybox:1.36", "--", "echo", "through nginx"];
    const { stdout } = await execute(process.execPath, words, { env, timeout: 60_000 });
    expect(stdout).toContain("through nginx");
  });

  it("an agent's largest request reaches the server", async () => {
    const headers = { authorization: `Bearer ${NODE_TOKEN}`, "content-type": "application/json" };
    const options = { method: "POST", headers, ca: await readFile(join(folder, "server.pem")) };
    const body = "{}".padEnd(8 * 1024 ** 2);
    const status = await new Promise((resolve, reject) => {
      request(`${urlOf("https", "127.0.0.1")}/v1/agent/output`, options)
        .on("response", (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end(body);
    });
    // The server has read the body and misses its fields. nginx would respond with 413.
    expect(status).toBe(400);
  });
});
