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

const crontab = "PGPASSWORD=hunter2hunter2\n30 2 1 1 * /opt/backup.sh\n";
const ofelia =
  '[job-run "backup"]\nschedule = @daily\nimage = a:1\nenvironment = TOKEN=hunter2hunter2\n';
const imported = async (host: string, stdin = crontab, importer = "crontab") =>
  (await mesh(["import", importer, "-", "--on", `host=${host}`], { stdin })).out;
/** The output of release 531be66c, which differs only in its names. */
const released = async (host: string) =>
  (await imported(host)).replace(/name: backup-.*/g, "name: backup");
const run = (line: string, text: string) =>
  server.mesh(["-n", namespace, ...line.split(" "), "-f", "-"], text);
const stored = async () =>
  (await server.client.cronJobs(namespace)).map(({ schedule, jobTemplate }) =>
    [schedule.spec.name, jobTemplate.placement?.[0]?.value, jobTemplate.secrets?.[0]?.name].join(
      " ",
    ),
  );
const WEB = "backup-web-zn7ii";
const DB = "backup-db-fuytq";

it.each([
  ["crontab", crontab],
  ["ofelia", ofelia],
])("two machines keep their own schedules and secrets: %s", async (importer, text) => {
  for (const host of ["web", "db", "web"]) await run("apply", await imported(host, text, importer));
  expect(await stored()).toEqual([`${DB} db ${DB}`, `${WEB} web ${WEB}`]);
});

it("names differ although they are cut, or have the same words", async () => {
  const long = "a".repeat(50);
  const cases = [
    ["b-c", "a"],
    ["c", "a-b"],
    ["B_c", "a"],
    [`${long}1`, long],
    [`${long}2`, long],
    ["c", `${long}\n0 1 * * * /${long}`],
  ] as const;
  const names: string[] = [];
  for (const [host, program] of cases) {
    names.push(
      ...((await imported(host, `0 0 * * * /${program}\n`)).match(/(?<=^name: ).*/gm) ?? []),
    );
  }
  expect(new Set(names).size).toBe(7);
  for (const name of names) expect(name).toMatch(/^[a-z][a-z0-9-]{0,39}$/);
});

it("the advice for a password in a command names a secret of that machine", async () => {
  const stdin = "0 0 * * * sync --password=hunter2hunter2\n";
  const { out, err } = await mesh(["import", "crontab", "-", "--on", "host=web"], { stdin });
  for (const text of [out, err]) expect(text).toContain("mesh secret set password-web-");
});

it("an earlier import keeps its name, and its secret until the new one is set", async () => {
  await run("apply", await released("web"));
  await server.client.setSecret(namespace, "backup", { PGPASSWORD: "old" });
  const [web, db] = [await imported("web"), await imported("db")];
  await run("apply", db);
  expect((await run("diff", web)).exitCode).toBe(0);
  expect((await run("create", web)).exitCode).toBe(1);
  for (const note of ['\n  it now belongs to the owner "web", which can prune it', ""]) {
    expect((await run("apply --prune --owner web", web)).out).toBe(
      `cronjob/backup unchanged${note}`,
    );
  }
  expect(await stored()).toEqual(["backup web backup", `${DB} db ${DB}`]);
  await server.client.setSecret(namespace, WEB, { PGPASSWORD: "new" });
  await run("apply", web);
  expect(await stored()).toEqual([`backup web ${WEB}`, `${DB} db ${DB}`]);
  await run("delete", web);
  expect(await stored()).toEqual([`${DB} db ${DB}`]);
});

it("what would double an earlier import is refused", async () => {
  const [old, web] = [await released("web"), await imported("web")];
  expect((await run("apply", `${old}\n---\n${web}`)).err).toContain("two imports of one job");
  await run("apply", old);
  const moved = await run("apply", web.replace("value: web", "value: www"));
  expect(moved.err).toContain("name it backup in the file");
  expect(await stored()).toEqual(["backup web backup"]);
});

it("a namesake that selects no nodes stays, with a warning", async () => {
  await run("apply", (await mesh(["import", "crontab", "-"], { stdin: crontab })).out);
  expect((await run("apply", await imported("web"))).err).toContain("mesh delete cronjob backup");
  expect(await stored()).toHaveLength(2);
});
