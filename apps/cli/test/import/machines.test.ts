import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";
import { startTestServer, type TestServer } from "../support/server.ts";

let server: TestServer;
let namespace = "n";
beforeAll(async () => {
  server = await startTestServer();
});
afterAll(() => server.stop());
beforeEach(async () => {
  namespace += "x";
  await server.client.createNamespace(namespace);
});

const workingDirectory = join(import.meta.dirname, "../released-imports");
/** What a release printed for the files in that folder. */
const printedBy = (release: string): { args: string; manifests: object[] }[] =>
  readFileSync(join(workingDirectory, `${release}.jsonl`), "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
const released = printedBy("0.5.0");
const documents = (manifests: object[]) =>
  manifests.map((one) => JSON.stringify(one)).join("\n---\n");

async function imported(args: string, stdin = "") {
  const choice = args.startsWith("compose") ? ["--accept", "new-container"] : [];
  const ran = await mesh(["import", ...args.split(" "), ...choice, "--tz", "UTC"], {
    stdin,
    workingDirectory,
  });
  expect(ran.exitCode, ran.err).toBe(0);
  return ran.out;
}
const onHost = (text: string, host = "web") =>
  imported(`crontab - --on host=${host} --agent-user`, text);
const run = (line: string, text: string) =>
  server.mesh(["-n", namespace, ...line.split(" "), "-f", "-"], text);
const stored = async () =>
  (await server.client.cronJobs(namespace)).map(({ schedule: { uid: id, spec }, jobTemplate }) => ({
    id,
    name: spec.name,
    schedule: spec.schedule,
    command: jobTemplate.command?.at(-1),
    secrets: jobTemplate.secrets?.map(({ name }) => name),
  }));

it("a second crontab of a machine, and another machine, replace nothing", async () => {
  for (const [site, host] of [
    ["shop", "web"],
    ["wiki", "web"],
    ["shop", "db"],
    ["shop", "web"],
  ]) {
    const text = `TOKEN=hunter2hunter2\n0 4 * * * www-data php /var/www/${site}/cron.php\n`;
    await run("apply", await onHost(text, host));
  }
  const all = await stored();
  expect(all.map(({ command }) => command?.split("/")[3]).sort()).toEqual(["shop", "shop", "wiki"]);
  expect(new Set(all.flatMap(({ secrets }) => secrets)).size).toBe(3);
});

it("two Compose projects keep their jobs of one name, also beside an earlier import", async () => {
  const shop = readFileSync(join(workingDirectory, "compose.yaml"), "utf8");
  await run(
    "apply",
    documents(released.find(({ args }) => args === "compose compose.yaml")?.manifests ?? []),
  );
  for (const text of [shop.replaceAll("shop", "wiki"), shop])
    await run("apply", await imported("compose -", text));
  const all = await server.client.cronJobs(namespace);
  expect(all).toHaveLength(4);
  expect(all.find(({ schedule }) => schedule.spec.name === "backup")?.jobTemplate.image).toContain(
    "shop",
  );
});

it("an edit of a line's time moves its CronJob, and says so", async () => {
  await run("apply", await onHost("0 4 * * * tidy"));
  const [before] = await stored();
  const { err } = await run("apply", await onHost("0 5 * * * tidy"));
  expect(err).toContain("moves from 0 4 * * * to 0 5 * * *");
  expect(await stored()).toEqual([{ ...before, schedule: "0 5 * * *" }]);
});

it("an edit of a line's command names the CronJob that it may replace", async () => {
  await run("apply", await onHost("0 4 * * * tidy --all"));
  const [before] = await stored();
  const { err } = await run("apply", await onHost("0 4 * * * tidy --old"));
  expect(err).toContain(`mesh delete cronjob ${before?.name}`);
});

it("a line that is imported again with its user stays one CronJob", async () => {
  await run("apply", await onHost("0 4 * * * ./tidy"));
  const before = await stored();
  for (const minute of [0, 5])
    await run(
      "apply",
      await imported("crontab - --on host=web --user joe", `${minute} 4 * * * ./tidy`),
    );
  expect(await stored()).toEqual([{ ...before[0], schedule: "5 4 * * *" }]);
});

it.each(released)("the CronJobs of 0.5.0's $args keep their names", async ({ args, manifests }) => {
  await run("apply", documents(manifests));
  const identities = async () =>
    (await stored()).map(({ id, name, schedule }) => [id, name, schedule]);
  const before = await identities();
  expect(before).toHaveLength(manifests.length);
  const needs = args.includes("--image")
    ? " --folder /var/www"
    : args.includes("--on")
      ? ""
      : " --on host=web";
  const again = await imported(
    args + needs + (/^crontab(?!.*--image)/.test(args) ? " --agent-user" : ""),
  );
  expect((await run("apply", again)).exitCode).toBe(0);
  expect(await identities()).toEqual(before);
  expect((await run("diff", again)).exitCode).toBe(0);
  await run("apply --prune --owner web", again);
  expect(await identities()).toEqual(before);
  await run("delete", again);
  expect(await stored()).toEqual([]);
});

it.each(
  printedBy("0.6.0-crontabs").flatMap((one) =>
    (one.args.startsWith("crontab user") ? [" --agent-user", " --user joe"] : [""]).map((more) => ({
      ...one,
      more,
    })),
  ),
)(
  "the CronJobs of 0.6.0's $args keep their names with $more",
  async ({ args, manifests, more }) => {
    await run("apply", documents(manifests));
    const identities = async () =>
      (await stored()).map(({ id, name, command }) => [id, name, command]);
    const before = await identities();
    expect(before).toHaveLength(manifests.length);
    expect((await run("apply", await imported(args + more))).exitCode).toBe(0);
    expect(await identities()).toEqual(before);
  },
);

it("an earlier import keeps its secret until the new one is set, and its name after an edit", async () => {
  const [first] = released[0]?.manifests ?? [];
  await run("apply", JSON.stringify(first));
  const [before] = await stored();
  const again = await onHost("PGPASSWORD=hunter2hunter2\n30 2 1 1 * /opt/backup.sh\n");
  await run("apply", again);
  expect(await stored()).toEqual([before]);
  const [, name = ""] = /^name: (.*)/m.exec(again) ?? [];
  await server.client.setSecret(namespace, name, { PGPASSWORD: "new" });
  for (const script of ["a.sh", "b.sh"]) await run("apply", again.replaceAll("backup.sh", script));
  expect(await stored()).toEqual([{ ...before, command: "/opt/b.sh", secrets: [name] }]);
});

it("an earlier import and its successor in one apply are refused", async () => {
  const old = JSON.stringify(released[0]?.manifests[2]);
  await run("apply", old);
  const again = await onHost("0 4 1 1 * php /var/www/shop/cron.php");
  expect((await run("apply", `${old}\n---\n${again}`)).err).toContain("two imports of one job");
  expect(await stored()).toHaveLength(1);
});
