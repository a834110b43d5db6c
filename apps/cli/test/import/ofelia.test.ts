import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { afterAll, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const folder = temporaryFolder();
afterAll(folder.remove);

async function imported(command: string, stdin: string | Buffer) {
  const around = { readStdin: async () => stdin, workingDirectory: folder.path };
  const ran = await mesh(["import", ...command.split(" "), "-"], around);
  return { ...ran, manifests: parseManifestsYaml(ran.out).manifests };
}

describe("five fields", () => {
  const compose = (image: string, schedule: string, flags = "") => {
    const labels = { "ofelia.job-run.a.schedule": schedule, "ofelia.job-run.a.image": "a:1" };
    return imported(`compose${flags}`, JSON.stringify({ services: { ofelia: { image, labels } } }));
  };

  it.each([
    ["mcuadros/ofelia:0.3.22", "", "5 * * * *", /as seconds.*All start times match/s],
    ["mcuadros/ofelia:v0.3.0@sha256:ab", "", "5 * * * *", /if you meant minutes.*version 0.4/],
    ["mcuadros/ofelia", " --ofelia-version 0.3", "5 * * * *", /as seconds/],
    ["mcuadros/ofelia:0.4.0-beta.1", "", "0 5 * * *", /^(?!.*seconds).*All start times match/s],
    ["ghcr.io/netresearch/ofelia:0.3.1", "", "0 5 * * *", /^(?!.*seconds)/s],
    ["mcuadros/ofelia:latest", " --ofelia-version 0.4", "0 5 * * *", /^(?!.*seconds)/s],
  ])("0 5 * * * under %s%s is %s", async (image, flags, schedule, report) => {
    const { manifests, out, err } = await compose(image, "0 5 * * *", flags);
    expect(manifests).toMatchObject([{ schedule }]);
    expect(out + err).toMatch(report);
  });

  it("are left out if the version is not known", async () => {
    const err = expect.stringContaining("--ofelia-version <0.3|0.4>");
    const ran = await compose("mcuadros/ofelia:latest", "0 5 * * *");
    expect(ran).toMatchObject({ exitCode: 2, out: "", err });
  });

  it("have a step of seconds under 0.3, and a note with the other reading", async () => {
    const { manifests, out } = await compose("mcuadros/ofelia:0.3.22", "*/5 * * * *");
    expect(manifests).toMatchObject([{ schedule: "*/5 * * * * *", dialect: "cron-parser" }]);
    expect(out).toContain("if you meant minutes");
  });
});

describe("mesh import ofelia", () => {
  const ini = `; nightly work
[global]
slack-webhook = https://example.org/hook

[job-run "Back up"]
schedule = 0 30 2 * * *
image = tools:1
command = "sh -c 'cd /a; tar czf /b/$HOSTNAME.tgz .'"
volume = /srv/a:/a:ro
volume = /srv/b:/b
environment = A=1
network = shop_default
no-overlap = true
`;
  const backup = {
    name: expect.stringMatching(/^back-up-[0-9a-f]{8}$/),
    schedule: "30 2 * * *",
    concurrencyPolicy: "Skip",
    jobTemplate: {
      command: ["sh", "-c", "cd /a; tar czf /b/$HOSTNAME.tgz ."],
      environment: { A: "1" },
      hostFolders: [{ name: "srv-a", readOnly: true }, { name: "srv-b" }],
      networks: ["shop-default"],
    },
  };

  it.each([
    ["as written", ini],
    ["with a mark and CRLF", `\ufeff${ini.replaceAll("\n", "\r\n")}`],
    ["as UTF-16", Buffer.from(`\ufeff${ini}`, "utf16le")],
    ["indented, without spaces", ini.replaceAll(" = ", "=").replaceAll("\n", " \n\t")],
    ["with no-break spaces", ini.replaceAll(" = ", "\u00a0=\u00a0")],
    ["in capitals", ini.replace("job-run", "Job-Run").replace("schedule", "Schedule")],
    ["with comments", ini.replace("* * *", "* * * ; at night").replace('up"]', 'up"] # a')],
    ["with a bare flag", ini.replace(" = true\n", "")],
    ["with a continued line", ini.replace("tar czf", "tar \\\nczf")],
    ["in two sections", ini.replace("image", '[job-run "Back up"]\nimage')],
  ])("reads a file %s", async (_, text) => {
    const { manifests, err, exitCode } = await imported("ofelia --tz UTC", text);
    expect([exitCode, manifests]).toMatchObject([0, [backup]]);
    expect(err).toContain("    shop-default: shop_default");
  });

  it("names the global settings, which it does not import", async () => {
    const { err } = await imported("ofelia --tz UTC", ini);
    expect(err).toContain("[global] is not imported: slack-webhook");
  });

  it.each([
    ["command = a; b", 0, "; starts a comment in the command of line 14"],
    ['command = sh -c "a b"', 0, "the quotes in line 14 are kept"],
    ["dir = /a", 0, "cd /a || exit"],
    ["colour = red", 2, "colour has no equivalent for a job-run"],
    ['command = "a', 2, "line 14 has an unclosed quote"],
    ["image: b", 2, "line 14 is not a setting"],
    ["[job-run \u201cb\u201d\nimage = b", 3, "line 14 is not a section header"],
    ["[job-run]", 3, "line 14 has a job without a name"],
    ['[job-exec "b"]\nschedule=@daily\ncommand=b\ncontainer=db', 3, "with --compose"],
  ])("reports %j", async (line, exitCode, text) => {
    const ran = await imported("ofelia --tz UTC", ini + line);
    expect([ran.exitCode, ran.out + ran.err]).toEqual([exitCode, expect.stringContaining(text)]);
  });

  it("takes containers, the time zone and the version from --compose", async () => {
    const ofelia = { image: "mcuadros/ofelia:0.3.9", environment: { TZ: "Asia/Tokyo" } };
    const file = { name: "shop", services: { ofelia, db: { image: "db:1" } } };
    writeFileSync(join(folder.path, "c.yaml"), JSON.stringify(file));
    const job = '[job-exec "dump"]\nschedule = 0 0 3 * *\ncontainer = shop-db-1\ncommand = dump';
    expect(
      (await imported("ofelia --compose c.yaml --accept new-container", job)).manifests,
    ).toMatchObject([
      {
        schedule: "0 3 * * *",
        timezone: "Asia/Tokyo",
        jobTemplate: { image: "db:1", networks: ["shop-default"] },
      },
    ]);
    const alone = "ofelia --image db:2 --tz UTC --ofelia-version 0.3 --accept new-container";
    expect(await imported(alone, job)).toMatchObject({ exitCode: 2, out: "" });
    expect((await imported(`${alone} --accept container`, job)).manifests).toMatchObject([
      { jobTemplate: { image: "db:2", entrypoint: [], command: ["dump"] } },
    ]);
  });
});

describe("another format is refused by its name", () => {
  it.each([
    ["a systemd timer", "# a.timer\r\n[Unit]\r\nDescription=a\r\n[Timer]\r\nOnCalendar=daily"],
    ["a systemd unit", "[Service]\nExecStart=/a"],
    ["a Nomad job", 'variable "a" {}\njob "a" {\n  periodic {\n    cron = "@daily"\n  }\n}'],
    ["a Nomad job", '{"Job": {"ID": "a", "Periodic": {"Spec": "@daily"}}}'],
    ["a GitHub Actions workflow", "name: a\n'on':\n  schedule:\n    - cron: 0 0 * * *\njobs: {}"],
    ["a Vercel configuration", '{\n  "crons": [{"path": "/a", "schedule": "0 0 * * *"}]\n}'],
  ])("%s", async (name, text) => {
    for (const command of ["crontab", "compose", "ofelia", "kubernetes"]) {
      const err = expect.stringContaining(`is ${name}, which Mesh cannot import`);
      expect(await imported(command, text)).toMatchObject({ exitCode: 2, out: "", err });
    }
  });

  it("the file of another importer names that one", async () => {
    expect((await imported("compose", '[job-run "a"]')).err).toContain("use mesh import ofelia");
    expect((await imported("crontab", "services:\n  a: {}")).err).toContain("mesh import compose");
  });
});
