import { mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import * as fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const folder = temporaryFolder();
afterAll(folder.remove);
const cases = join(import.meta.dirname, "../cases/crontabs");
const ON_HOST = ["--on", "host=web"];
const AS_AGENT = [...ON_HOST, "--agent-user"];
/** Imports for the agent's user, unless the options name a user or an image. */
function crontab(stdin: string, ...argv: string[]) {
  const place = argv.some((word) => /^--(?:user|run-as|image)$/.test(word)) ? ON_HOST : AS_AGENT;
  return mesh(["import", "crontab", "-", ...place, ...argv], {
    stdin,
    workingDirectory: folder.path,
  });
}
/** An imported name: its program, its machine and a digest. */
const named = (stem: string) => expect.stringMatching(`^${stem}-web-[0-9a-f]{8}$`);
const manifestsIn = (out: string) => parseManifestsYaml(out);
const first = async (line: string, ...argv: string[]) => {
  const { out, err } = await crontab(line, ...argv);
  const { manifests, diagnostics } = manifestsIn(out);
  expect(diagnostics).toEqual([]);
  return { out, err, manifest: manifests[0] };
};

describe("mesh import crontab", () => {
  it.each(readdirSync(cases))("%s: all of it comes over, and nothing moves", async (name) => {
    const ran = await mesh([
      "import",
      "crontab",
      join(cases, name),
      ...AS_AGENT,
      "--cron",
      "cronie",
      "--count",
      "20",
    ]);
    expect(ran.exitCode).toBe(0);
    expect(ran.err).toContain("CRON START");
    expect(ran.err.split("\n")).toContain("All start times match.");
    const { manifests, diagnostics } = manifestsIn(ran.out);
    // A second manifest for the weekdays has to restrict both day fields.
    expect(diagnostics.filter(({ code }) => code !== "cron.both-day-fields")).toEqual([]);
    const lines = readFileSync(join(cases, name), "utf8").match(/^[-@*\d].*$/gm) ?? [];
    for (const line of lines)
      expect(ran.out.replace(/ +/g, " ")).toContain(line.replace(/\s+/g, " "));
    expect(manifests.length).toBeGreaterThanOrEqual(lines.length);
  });

  it("keeps the clock of the machine, and cron's own rule for its changes", async () => {
    expect((await first("30 2 * * * /opt/report.py --all")).manifest).toMatchObject({
      kind: "CronJob",
      name: named("report"),
      schedule: "30 2 * * *",
      timezone: "Europe/Belgrade",
      missed: "None",
      startingDeadlineSeconds: 60,
      jobTemplate: { command: ["/bin/sh", "-c", "/opt/report.py --all"] },
    });
    const summer = { now: () => Date.parse("2027-03-27T12:00Z"), stdin: "30 2 * * * x" };
    const ran = await mesh(["import", "crontab", "-", ...AS_AGENT, "--count", "1"], summer);
    const start = "Sun 2027-03-28 03:00:00 +02:00";
    expect(ran.err).toContain(`${start}  ${start}  x`);
  });

  it("explains in a comment what changes, for people who read it later", async () => {
    const { out } = await first("MAILTO=joe\n# Who was here?\n@daily last");
    expect(out.split("\n").filter((line) => line.startsWith("#"))).toEqual([
      "# From line 3:",
      "# Who was here?",
      "# @daily last",
      "# - cron mailed its output to joe; here mesh logs shows it,",
      "#   and an alert reports a failure: docs/fleet/alerts.md",
      "# - @daily is converted to 0 0 * * *",
      "# - it runs as the agent's user; under a root agent, without a name and a home",
    ]);
  });

  it("is refused without --on or --image", async () => {
    const ran = await mesh(["import", "crontab", "-"], { stdin: "0 3 1 1 * printenv MESH_ROOT" });
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toMatch(/--image.*--on host=<name>/);
  });

  it("names the files of its machine that an image lacks, not addresses", async () => {
    const stdin = "0 1 * * * dump -o /srv/dump.sql && curl https://example.com/done\n";
    const { err } = await crontab(stdin, "--image", "debian:13", "--no-system");
    expect(err.match(/the image's \S+/g)).toEqual(["the image's /srv/dump.sql,"]);
  });

  it("reports what does the work of flock in an image", async () => {
    const lines = ["flock -n /tmp/a sync", "flock -w 5 /tmp/b next", "ls -n"];
    const stdin = lines.map((line) => `* * * * * ${line}\n`).join("");
    const { out } = await crontab(stdin, "--image", "debian:13", "--cron", "debian");
    expect(out.match(/\w+(?= keeps its runs apart)/g)).toEqual(["Skip", "Queue"]);
  });

  it("starts the run that waited for its flock", async () => {
    const { out } = await crontab(
      "0 1,2 * * * flock /tmp/mail.lock send-mail",
      "--image",
      "a:1",
      "--cron",
      "debian",
    );
    const period = "--from 2037-02-28T23:30Z --through 12h --run-time 70m".split(" ");
    const ran = await mesh(["simulate", "-", "-o", "json", ...period], { stdin: out });
    expect(ran.out.match(/"outcome": ?"create"/g)).toHaveLength(2);
  });

  it("reports which settings are about time, and for whom", async () => {
    const lines = "CRON_TZ=Asia/Tokyo\nTZ=UTC\nRANDOM_DELAY=5\n0 9 * * * a";
    const { err, manifest } = await first(lines, "--cron", "cronie");
    expect(manifest).toMatchObject({
      timezone: "Asia/Tokyo",
      jobTemplate: { environment: { TZ: "UTC" } },
    });
    expect(manifest).not.toHaveProperty("dst");
    expect(err).toContain("note: line 1: cronie reads the lines below in this time zone");
    expect(err).toMatch(/note: line 2: .*command/);
    expect(err).toMatch(/note: line 3: .*delay/);
    expect((await first("0 9 * * * a")).out).not.toMatch(/TZ|delay/);
  });

  it("gives a command the settings above it and its standard input", async () => {
    const { manifest } = await first("HOME=/srv\nLANG=C\n0 9 * * * cat%END%5\\% off");
    expect(manifest).toMatchObject({
      jobTemplate: {
        environment: { HOME: "/srv", LANG: "C" },
        command: ["/bin/sh", "-c", "{\ncat\n} <<'END_'\nEND\n5% off\nEND_\n"],
      },
    });
  });

  it("finds out that lines name a user, or takes it from a flag", async () => {
    const lines = "0 9 * * * root run it\n0 9 * * * www do it";
    expect((await first(lines)).manifest).toMatchObject({ name: named("run-it") });
    expect((await first(lines)).manifest).toMatchObject({ jobTemplate: { user: "root" } });
    expect((await first(lines, "--no-system")).manifest).toMatchObject({ name: named("root-run") });
    expect((await first("0 9 * * * www do it", "--system")).manifest).toMatchObject({
      name: named("do-it"),
    });
  });

  it("gives no line the ids of another user", async () => {
    const lines = "*/10 * * * * www-data /srv/bin/resize\n15 4 * * * root /usr/sbin/rotate-keys";
    const asRoot = ["--run-as", "0:0", "--folder", "/root"];
    expect(await crontab(lines, ...asRoot)).toMatchObject({ exitCode: 2, out: "" });
    const ran = await crontab(lines, ...asRoot, "--user", "root");
    expect(ran.exitCode).toBe(0);
    expect(manifestsIn(ran.out).manifests).toMatchObject([{ name: named("rotate-keys") }]);
    expect(ran.err).toContain("note: line 1: it is a line of www-data, not of root");
  });

  it.each([
    ["--cron vixie", "use one of debian, cronie, busybox, supercronic"],
    ["--user a/b", "is not the name of an account"],
    ["--user joe --agent-user", "cannot be used with"],
    ["--env A", "NAME=VALUE"],
  ])("refuses %s", async (flags, message) => {
    const err = expect.stringContaining(message);
    expect(await crontab("@daily a", ...flags.split(" "))).toEqual({ exitCode: 2, out: "", err });
  });

  it("names what cannot come with its line and a way out, and lets the others come", async () => {
    const ran = await crontab("@reboot mount-all\n0 9 * * * fine\n0 24 * * * never\n0 9 * * *");
    expect(ran.exitCode).toBe(3);
    expect(manifestsIn(ran.out).manifests).toMatchObject([{ name: named("fine") }]);
    expect(ran.err).toContain("at line 1\n");
    expect(ran.err).toContain(
      "start the command from a systemd unit, or leave this line in the crontab",
    );
    expect(ran.err).toContain("--> <stdin>:3:3");
    expect(ran.err).toContain("the line has no command");
    expect(ran.err).toContain("error: left out: line 1, line 3, line 4; all else was imported");
  });

  it("puts all into an image and on the nodes that are asked for", async () => {
    const options = ["--image", "debian:13", "--cron", "debian", "--on", "disk=fast"];
    const { out } = await crontab("0 9 * * * /opt/x", ...options);
    expect(manifestsIn(out).manifests[0]).toMatchObject({
      jobTemplate: {
        image: "debian:13",
        placement: [
          { key: "host", operator: "equals", value: "web" },
          { key: "disk", operator: "equals", value: "fast" },
          { key: "mesh/engine", operator: "not_equals", value: "raw-exec" },
        ],
      },
    });
    expect(out).toContain("# - it runs in debian:13, which must have its programs\n");
    expect(await crontab("", "--on", "web-1")).toMatchObject({ exitCode: 2 });
  });

  it("writes a file for each manifest, and never over one that is there", async () => {
    const lines = "0 9 * * * /opt/a.sh\n0 10 * * * /opt/a.sh";
    const ran = await crontab(lines, "--into", "jobs");
    const [a = ""] = /a-web-[0-9a-f]{8}/.exec(ran.out) ?? [];
    const out = [`${a}-2`, a].map((name) => `jobs/${name}.yaml: cronjob/${name}`).join("\n");
    expect(ran).toMatchObject({ exitCode: 0, out });
    const validated = await mesh(["validate", "--strict", join(folder.path, `jobs/${a}-2.yaml`)]);
    expect(validated.exitCode).toBe(0);
    const again = await crontab(`${lines}\n0 9 * * * new`, "--into", "jobs");
    expect(again.exitCode).toBe(2);
    expect(again.err).toContain(`jobs/${a}-2.yaml, jobs/${a}.yaml exists; nothing was written`);
    expect(readdirSync(join(folder.path, "jobs"))).toHaveLength(2);
  });

  it("leaves nothing half done in a folder that it cannot write all to", async () => {
    const into = join(folder.path, "half");
    mkdirSync(into);
    const [, name] = /^name: (.*)/m.exec((await crontab("0 10 * * * /opt/b.sh")).out) ?? [];
    symlinkSync("gone", join(into, `${name}.yaml`));
    const ran = await crontab("0 9 * * * /opt/a.sh\n0 10 * * * /opt/b.sh", "--into", "half");
    expect(ran).toMatchObject({ exitCode: 1, out: "" });
    expect(ran.err).toMatch(/^error: nothing was written to half: EEXIST/);
    expect(readdirSync(into)).toEqual([`${name}.yaml`]);
  });

  it("gives everything as data with -o json", async () => {
    const ran = await crontab("0 9 * * * a\n@reboot b", "-o", "json", "--count", "1");
    expect(JSON.parse(ran.out)).toMatchObject([
      {
        place: "line 1",
        manifests: [{ name: named("a") }],
        next: [{ there: "2026-10-14T07:00:00Z", here: "2026-10-14T07:00:00Z", name: named("a") }],
      },
      { place: "line 2", manifests: [], faults: [{ code: "crontab.no-equal" }] },
    ]);
    expect(JSON.parse(ran.err).error.code).toBe("import.left-out");
  });

  it("an empty crontab is no success", async () => {
    expect(await crontab("# nothing\n")).toMatchObject({ exitCode: 2, out: "" });
  });

  it("any text: what comes out are valid manifests without control characters", async () => {
    const pieces = fc.constantFrom(
      "0 9 * * * ",
      "*/5 * 1 * 1 ",
      "@daily ",
      "A=",
      "PATH=/x",
      "MAILTO=",
      "HOME=\u001b",
      "\n",
      "\n",
      "#",
      "%",
      "\\%",
      "'",
      '"',
      "\u001b[2J",
      "\u202e",
      "\ud800",
      "\u2028",
      "\0",
      "---",
      " ",
      "\t",
      "/opt/x.sh",
      "root ",
      "sudo -u ",
      "&&",
      "|",
      "<<END",
      ": ",
      "- ",
      "é",
      "\r",
    );
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 25 }), async (parts) => {
        const ran = await crontab(parts.join(""), "--count", "1");
        expect([0, 2, 3]).toContain(ran.exitCode);
        // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it is about
        expect(`${ran.out}${ran.err}`).not.toMatch(/[\0-\x08\x0b-\x1f\x7f-\x9f\u202e\u2028]/);
        if (ran.out === "") return;
        const { diagnostics, manifests } = manifestsIn(ran.out);
        expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
        expect(manifests.length).toBe(ran.out.match(/^kind: /gm)?.length);
        expect(ran.err).toContain("All start times match.");
      }),
      { numRuns: 300 },
    );
  });
});
