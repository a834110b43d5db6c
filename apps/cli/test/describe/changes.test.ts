import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { mesh, noon, refusingFetch } from "../support/mesh.ts";
import { registerNode, startTestServer, type TestServer, virtualClock } from "../support/server.ts";

const clock = virtualClock(noon);
let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ now: clock.now });
});
afterAll(() => server.stop());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const job = (name: string, more = "") => `name: ${name}\nimage: ${image}\n${more}`;
const cronJob = (name: string, schedule: string, more = "") =>
  `name: ${name}\nschedule: "${schedule}"\n${more}jobTemplate: {image: "${image}"}\n`;
const file = (path: string, text: string): string => {
  mkdirSync(join(server.folder, path, ".."), { recursive: true });
  writeFileSync(join(server.folder, path), text);
  return path;
};
const apply = (text: string, ...more: string[]) => server.mesh(["apply", "-f", "-", ...more], text);
const diff = (text: string, ...more: string[]) => server.mesh(["diff", "-f", "-", ...more], text);

describe("mesh apply reports what changes", () => {
  it("a CronJob: old and new values and times, and what is passed over (D2a)", async () => {
    await apply(cronJob("report", "0 * * * *", "suspended: true\n"));
    clock.goTo(noon + 2.5 * 3_600_000);
    const edited = cronJob("report", "30 3 * * *", "timezone: Europe/Belgrade\nsuspended: false\n");
    const lines = [
      "  schedule   0 * * * * -> 30 3 * * *",
      "  timezone   UTC -> Europe/Belgrade",
      "  suspended  true -> false",
      "  DUE BEFORE (UTC)  DUE NOW (Europe/Belgrade)",
      "  -                 Wed 2026-10-14 03:30:00 +02:00",
      "  -                 Thu 2026-10-15 03:30:00 +02:00",
      "  -                 Fri 2026-10-16 03:30:00 +02:00",
      "  the change applies only to future occurrences",
      "  2 occurrences from 2026-10-13T13:00:00Z to 2026-10-13T14:00:00Z will not run",
    ];
    const tried = await apply(edited, "--dry-run");
    expect(tried.out.split("\n")).toEqual([
      "cronjob/report would be updated",
      ...lines,
      "This was a dry run: nothing on the server has changed.",
    ]);
    expect((await server.client.cronJob("default", "report")).schedule.spec.timezone).toBe("UTC");
    expect((await apply(edited)).out.split("\n")).toEqual(["cronjob/report updated", ...lines]);
    expect((await apply(edited)).out).toBe("cronjob/report unchanged");
  });

  it("a module: what a node does with each resource, and which nodes have it", async () => {
    const module = (content: string, more = "") => `module: web
version: 1
resources:
  - {type: directory, path: /var/lib/mesh/web}
  - {type: file, path: /etc/mesh/web/a, content: "${content}"}
  - {type: container, name: seed, image: "${image}", run-once: true, command: ["${content}"]}
${more}`;
    await apply(module("x", "  - {type: directory, path: /etc/mesh/web}\n"));
    const ran = await apply(module("y\\nz\\n"), "--dry-run");
    expect(ran.out.split("\n").slice(0, -1)).toEqual([
      "module/web would be updated",
      "  directory /etc/mesh/web is removed; the data in it stays",
      "  file /etc/mesh/web/a is updated",
      "    content",
      "      -x",
      "      +y",
      "      +z",
      "  container seed runs once again",
      '    command  ["x"] -> ["y\\nz\\n"]',
      "  not assigned to a node; run: mesh assign web --node NODE",
    ]);
  });

  it("a secret that is not there yet: a warning, with the command that sets it", async () => {
    const ran = await apply(job("needy", "secrets: [{name: token}]\n"), "--dry-run");
    expect(ran.out).toContain("warning: secret token with key value does not exist in namespace");
    expect(ran.out).toContain("mesh secret set token value -n default");
  });

  it("data with -o json", async () => {
    await apply(cronJob("data", "0 9 * * *"));
    const ran = await apply(cronJob("data", "0 10 * * *"), "--dry-run", "-o", "json");
    const tens = [14, 15, 16].map((day) => Date.UTC(2026, 9, day, 10));
    expect(JSON.parse(ran.out)).toEqual([
      {
        name: "cronjob/data",
        outcome: "updated",
        dryRun: true,
        changes: [{ path: ["schedule"], before: "0 9 * * *", after: "0 10 * * *" }],
        next: { before: tens.map((at) => at - 3_600_000), after: tens },
      },
    ]);
  });
});

it("diff and apply name the running services that a changed file does not restart", async () => {
  const root = "/etc/mesh/site";
  const mounting = (name: string, source: string, more = {}) => ({
    type: "container",
    name,
    image,
    volumes: [{ source, target: "/in" }],
    ...more,
  });
  const version = (content: string) => {
    const changed = { environment: { REVISION: content } };
    const resources = [
      { type: "directory", path: root },
      mounting("early", root, changed),
      { type: "file", path: `${root}/app.conf`, content },
      mounting("web", root),
      mounting("single", `${root}/app.conf`),
      mounting("restarted", root, changed),
      mounting("elsewhere", `${root}/app`),
      mounting("nightly", root, { schedule: "0 3 * * *" }),
    ];
    return JSON.stringify({ module: "site", version: 1, resources });
  };
  const named = ({ out }: { out: string }) => out.match(/(?<=service )\w+(?= is not restarted)/g);
  await apply(version("1"));
  expect(named(await diff(version("2")))).toBeNull();
  await registerNode(server.client, "site-1");
  await server.client.assignModule("site", "site-1");
  for (const command of [diff, apply]) {
    const ran = await command(version("2"));
    expect(named(ran)).toEqual(["early", "web"]);
    expect(ran.out).toContain(`service single restarts for the change of ${root}/app.conf`);
    expect(ran.out).toContain("mount the file instead of its directory");
  }
});

describe("several things, one by one", () => {
  it("a refusal keeps no other from being applied, and the exit code is 1", async () => {
    await apply(job("taken"));
    const all = [job("before"), job("taken", "backoffLimit: 1\n"), job("behind")].join("---\n");
    const ran = await apply(all);
    expect(ran).toMatchObject({ exitCode: 1, out: "job/before created\njob/behind created" });
    expect(ran.err).toContain("error: job/taken: Job taken is still active with a different spec");
    expect(ran.err.split("\n").at(-1)).toBe("error: 1 of 3 could not be applied");
    const data = JSON.parse((await apply(all, "-o", "json")).out);
    expect(data.map(({ outcome }: { outcome: string }) => outcome)).toEqual([
      "unchanged",
      "refused",
      "unchanged",
    ]);
  });

  it("a server that has gone: what was not tried is named", async () => {
    let calls = 0;
    const failing: typeof fetch = async (...request) => {
      calls += 1;
      if (calls === 2) throw new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } });
      return fetch(...request);
    };
    const argv = ["apply", "-f", "-", "--server", server.url];
    const stdin = ["gone-1", "gone-2", "gone-3", "gone-4"].map((name) => job(name)).join("---\n");
    const ran = await mesh(argv, { stdin, fetch: failing });
    expect(ran).toMatchObject({ exitCode: 1, out: "job/gone-1 created" });
    expect(ran.err).toMatch(
      /^stopped at job\/gone-2; not tried: job\/gone-3, job\/gone-4\nerror: /,
    );
    expect(calls).toBe(2);
  });

  it("mesh delete counts the runs of a CronJob that it cancels", async () => {
    await apply(cronJob("busy", "0 9 * * *"));
    await server.mesh(["trigger", "busy"]);
    const { out } = await server.mesh(["delete", "cronjob", "busy"]);
    expect(out).toBe("cronjob/busy deleted\n  1 waiting run is cancelled");
  });

  it("mesh delete: each name is reported, and one that is not there stops no other", async () => {
    for (const name of ["del-a", "del-b"]) await apply(cronJob(name, "0 9 * * *"));
    const argv = ["delete", "cronjob", "del-a", "del-x", "del-b"];
    const ran = await server.mesh(argv);
    expect(ran).toMatchObject({ exitCode: 1, out: "cronjob/del-a deleted\ncronjob/del-b deleted" });
    expect(ran.err).toContain(
      "error: there is no CronJob default/del-x\nhelp: did you mean del-b?",
    );
    expect(await server.mesh([...argv, "--ignore-not-found"])).toMatchObject({
      exitCode: 0,
      err: "",
    });
  });
});

describe("mesh diff", () => {
  it("0 where nothing differs, 1 with the lines that do, 2 where it cannot compare", async () => {
    const text = cronJob("same", "0 9 * * *");
    expect((await diff(text)).exitCode).toBe(1);
    await apply(text);
    const respelled = cronJob("same", "00 9 * * *", "timezone: UTC\nmissed: All\n");
    expect(await diff(respelled)).toEqual({ exitCode: 0, out: "", err: "" });
    const ran = await diff(cronJob("same", "00 9 * * *", "missed: Latest\n"));
    expect(ran).toMatchObject({ exitCode: 1, err: "" });
    expect(ran.out.split("\n")).toEqual([
      "--- cronjob/same on the server",
      "+++ cronjob/same in <stdin>",
      "@@ -1,6 +1,6 @@",
      " kind: CronJob",
      " name: same",
      " schedule: 00 9 * * *",
      "-missed: All",
      "+missed: Latest",
      " jobTemplate:",
      `   image: ${image}`,
    ]);
    expect((await diff(text, "-n", "nowhere")).exitCode).toBe(2);
    expect((await diff("name: UPPER\n")).exitCode).toBe(2);
    const gone = await mesh(["diff", "-f", "-", "--server", "http://gone.test"], {
      stdin: text,
      fetch: refusingFetch,
    });
    expect(gone.exitCode).toBe(2);
  });
});

describe("a folder of manifests", () => {
  it("all in the order of their names, with those below", async () => {
    file("many/b.yml", job("f-b"));
    file("many/a.yaml", job("f-a"));
    file("many/c.json", JSON.stringify({ name: "f-c", image }));
    file("many/notes.txt", "no manifest");
    file("many/aa/d.yaml", cronJob("f-d", "0 9 * * *"));
    const names = async (...argv: string[]) =>
      (await server.mesh(argv)).out.match(/(?<=^|: )\w+\/f-\w/gm);
    const all = ["job/f-a", "cronjob/f-d", "job/f-b", "job/f-c"];
    expect(await names("validate", "many")).toEqual(all);
    expect(await names("apply", "-f", "many")).toEqual(all);
    expect(await names("apply", "-R", "-f", "many")).toEqual(all);
    expect((await server.mesh(["diff", "-f", "many/"])).exitCode).toBe(0);
    expect((await server.mesh(["simulate", "many"])).out).toMatch(/^f-d {2}/);
    expect(await names("delete", "-f", "many")).toEqual(all);
  });

  it("one without manifests reports it", async () => {
    file("bare/readme.md", "");
    const bare = await server.mesh(["validate", "bare"]);
    expect(bare.err).toBe("error: bare has no file *.yaml, *.yml or *.json");
  });

  it("the same object in two files is an error that names both locations", async () => {
    file("twice/a.yaml", job("double"));
    file("twice/b.yaml", `# again\n${job("double")}`);
    const ran = await server.mesh(["apply", "-f", "twice"]);
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain("job/double is given twice: the first is at twice/a.yaml:1:7");
    expect(ran.err).toContain("--> twice/b.yaml:2:7");
    expect(ran.err).toContain("nothing was sent");
  });
});
