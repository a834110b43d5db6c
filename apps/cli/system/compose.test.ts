// Compares imported values with those of the real Docker Compose, which needs no engine for that.
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CronJobManifest } from "@mesh/declaration";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { describe, expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "../test/support/mesh.ts";

// `. .ci/tools && provide_compose` sets this.
const { MESH_TEST_COMPOSE: compose = "" } = process.env;
const bin = join(import.meta.dirname, "../bin/mesh.js");
const IMPORT = "mesh import compose compose.yaml --accept new-container";

const JOB = {
  "ofelia.enabled": "true",
  "ofelia.job-exec.report.schedule": "0 0 3 * * *",
  "ofelia.job-exec.report.command": "report $$HOME",
};

const project = (app: object, others: object = {}, top: object = {}) => ({
  services: { ofelia: { image: "mcuadros/ofelia" }, app: { labels: JOB, ...app }, ...others },
  ...top,
});

/** Writes a project, and returns a function that runs a shell command in its folder. */
function shellIn(files: Readonly<Record<string, string | object>>) {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const programs = {
    "../bin/mesh": `#!/bin/sh\nexec "${process.execPath}" "${bin}" "$@"`,
    "../plugin/docker": `#!/bin/sh\nshift\nexec "${compose}" "$@"`,
  };
  for (const [name, content] of Object.entries({ ...files, ...programs })) {
    const [file, isText] = [join(path, "shop", name), typeof content === "string"];
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, isText ? content : JSON.stringify(content), { mode: 0o755 });
  }
  return (command: string, composeFolder: string = `${path}/plugin`) => {
    const env = { PATH: `${path}/bin:${composeFolder}`, HOME: path };
    const cwd = join(path, "shop");
    const ran = spawnSync("/bin/sh", ["-c", command], { cwd, env, encoding: "utf8" });
    const cronJobs = () => parseManifestsYaml(ran.stdout).manifests as CronJobManifest[];
    return { ...ran, cronJobs };
  };
}

const withEnvFile = (text: string) => ({
  "compose.yaml": project({ image: "app:1", env_file: "app.env" }),
  "app.env": text,
});

describe.skipIf(compose === "")("with Docker Compose", () => {
  it.each([
    [
      "# in values",
      withEnvFile("CHANNEL=#alerts\nMANUAL=https://example.com/a#b\nNOTE=a # comment\n"),
      { CHANNEL: "#alerts", MANUAL: "https://example.com/a#b", NOTE: "a" },
    ],
    [
      "quotes and dollars",
      withEnvFile(`A='$b $$c # d'\nB="x\\ny \\"z\\""\nC=it's\nD=\${C}!\nE=$$5`),
      { A: "$b $$c # d", B: 'x\ny "z"', C: "it's", D: "it's!", E: "$5" },
    ],
    ["CRLF and export", withEnvFile('export A=1\r\n\r\nB="2" \r\n'), { A: "1", B: "2" }],
    [
      "defaults",
      {
        "compose.yaml": project({
          image: `app:\${TAG:-3}`,
          environment: [`A=\${EMPTY:-b}`, `B=\${EMPTY-b}`, `C=\${NO:-\${SET}}`, "SET", "UNSET"],
          deploy: { resources: { limits: { memory: "1g" } } },
        }),
        ".env": "EMPTY=\nSET=s",
      },
      { A: "b", B: "", C: "s", SET: "s" },
    ],
    [
      "an override file",
      {
        "compose.yaml": project({ image: "app:1", environment: { A: "1", TARGET: "staging" } }),
        "compose.override.yaml": {
          services: { app: { image: "app:2", environment: ["TARGET=live"] } },
        },
      },
      { A: "1", TARGET: "live" },
    ],
    [
      "extends and a label file",
      {
        "compose.yaml": project({ extends: { file: "base/c.yaml", service: "base" } }),
        "base/c.yaml": { services: { base: { image: "base:1", env_file: "a", label_file: "a" } } },
        "base/a": "A=base",
      },
      { A: "base" },
    ],
    [
      "include",
      {
        "compose.yaml": { include: ["part/compose.yaml"] },
        "part/compose.yaml": project({ image: "app:$TAG", environment: { A: "$TAG" } }),
        "part/.env": "TAG=7",
      },
      { A: "7" },
    ],
  ])("a project with %s has Compose's values", (_, files, environment) => {
    const shell = shellIn(files);
    const { image, environment: real } = JSON.parse(
      shell("docker compose config --format json").stdout.replaceAll("$$", "$"),
    ).services.app;
    expect(real).toMatchObject(environment);
    const direct = shell(IMPORT);
    expect(direct.status, direct.stderr).toBe(0);
    const [{ jobTemplate } = { jobTemplate: undefined }] = direct.cronJobs();
    expect(jobTemplate).toMatchObject({ image, command: ["report", "$HOME"] });
    expect(jobTemplate?.environment).toEqual(environment);

    // Without Compose, the printed command gives the same manifests.
    const refused = shell(IMPORT, "/nonexistent");
    expect([refused.status, refused.stdout]).toEqual([2, ""]);
    const advice = /config: (.*)/.exec(refused.stderr)?.[1];
    expect(shell(`${advice} --accept new-container`).stdout).toBe(direct.stdout);
  });

  it("the standalone program serves too, and .env gives the time zone", () => {
    const ofelia = { image: "mcuadros/ofelia", environment: ["TZ"] };
    const files = {
      "compose.yaml": project({ image: "a:1" }, { ofelia }),
      ".env": "TZ=Asia/Tokyo",
    };
    const ran = shellIn(files)(IMPORT, dirname(compose));
    expect(ran.cronJobs()).toMatchObject([{ timezone: "Asia/Tokyo" }]);
  });

  it("an INI file finds a service of any profile", () => {
    const shell = shellIn({
      "compose.yaml": project({ image: "app:$TAG", labels: {}, profiles: ["tools"] }),
      "a.ini": '[job-exec "a"]\nschedule = @daily\ncontainer = app\ncommand = a',
    });
    const ran = shell(
      "mesh import ofelia a.ini --compose compose.yaml --env TAG=4 --accept new-container",
    );
    expect(ran.cronJobs()).toMatchObject([{ jobTemplate: { image: "app:4" } }]);
  });

  it.each([
    [{ image: "app:1", environment: ["A=$V"] }, { environment: { A: "v" } }],
    [{ image: "app:1", env_file: "app.env" }, { environment: { A: "v" } }],
    [{ image: `app:\${V:?}` }, { image: "app:v" }],
    [{ image: "app:1", volumes: ["/srv/$V:/a"] }, { hostFolders: [{ name: "srv-v" }] }],
  ])("an unset variable in %j is asked for", (app, jobTemplate) => {
    const shell = shellIn({ "compose.yaml": project(app), "app.env": "A=$V" });
    const first = shell(IMPORT);
    expect([first.status, first.stdout]).toEqual([2, ""]);
    const advice = /run the command again with (.*)/.exec(first.stderr)?.[1];
    const second = shell(`${IMPORT} ${advice?.replace("<value>", "v")}`);
    expect(second.cronJobs()).toMatchObject([{ jobTemplate }]);
  });

  it("an unset variable that no job uses is no obstacle", () => {
    const mail = { image: "mail:1", environment: ["RELAY=$RELAY"], ports: ["$PORT:25"] };
    expect(shellIn({ "compose.yaml": project({ image: "a:1" }, { mail }) })(IMPORT).status).toBe(0);
  });

  it.each([
    ["DB_PASSWORD=hunter2#x", 0],
    ["DB_PASSWORD=ab$hunter2", 0],
    ['DB_PASSWORD="hunter2', 2],
    ["hunter2 is it!", 2],
    ["DB_PASSWORD=${hunter2", 2],
  ])("the password in %s is not printed", (line, exitCode) => {
    const { status, stdout, stderr, cronJobs } = shellIn(withEnvFile(line))(IMPORT);
    expect(stdout + stderr).not.toContain("hunter2");
    expect(status).toBe(exitCode);
    if (status !== 0) expect(stderr).toContain("app.env");
    else expect(cronJobs()).toMatchObject([{ jobTemplate: { secrets: [{ env: "DB_PASSWORD" }] } }]);
  });
});
