// What the import does around Docker Compose. system/compose.test.ts runs the real program.
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CronJobManifest } from "@mesh/declaration";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { withStoredNames } from "@mesh/importers";
import { describe, expect, it, onTestFinished } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const cronJobsIn = (out: string) => parseManifestsYaml(out).manifests as CronJobManifest[];

function composeFile(service: object = {}, labels: object = {}, daemon: object = {}): string {
  const own = Object.entries({ schedule: "0 0 3 * * *", command: "logrotate /a.conf", ...labels });
  const all = own.map(([key, value]) => `ofelia.job-exec.tidy.${key}=${value}`);
  const app = { image: "app:1", labels: ["ofelia.enabled=true", ...all], ...service };
  return JSON.stringify({ services: { ofelia: { image: "mcuadros/ofelia", ...daemon }, app } });
}

/** A folder with these files, in which `bin` is the only source of programs. */
function folderWith(files: Readonly<Record<string, string>>) {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text, { mode: 0o755 });
  }
  const env = { PATH: join(path, "bin") };
  const run = (command: string, given: object = {}) =>
    mesh(["import", ...command.split(" ")], { workingDirectory: path, env, ...given });
  return { path, env, run };
}

describe("without Docker Compose", () => {
  it.each([
    ["variables", { "shop/compose.yaml": composeFile({ image: "app:$TAG" }) }],
    ["env_file", { "shop/compose.yaml": composeFile({ env_file: "a.env" }) }],
    ["extends", { "shop/compose.yaml": composeFile({ extends: "base" }) }],
    ["several documents", { "shop/compose.yaml": `${composeFile()}\n---\nname: a` }],
    ["compose.override.yaml", { "shop/compose.override.yaml": "" }],
    ["docker-compose.override.yml", { "shop/docker-compose.override.yml": "" }],
    ["COMPOSE_FILE", { "shop/.env": "COMPOSE_FILE=compose.yaml:more.yaml" }],
  ])("a project with %s is refused, with the command to pipe", async (need, files) => {
    const { run } = folderWith({ "shop/compose.yaml": composeFile(), "a.ini": "", ...files });
    const config = "(cd shop && docker compose --profile '*' config)";
    for (const [command, piped] of [
      ["compose shop/compose.yaml", "compose -"],
      ["ofelia a.ini --compose shop/compose.yaml", "ofelia a.ini --compose -"],
    ] as const) {
      const { exitCode, out, err } = await run(command);
      expect([exitCode, out]).toEqual([2, ""]);
      expect(err).toContain(`(${need})`);
      expect(err).toContain(`${config} | mesh import ${piped}`);
    }
  });

  it.each([
    ["compose.yaml", { ".env": "UNUSED=1" }],
    ["other.yaml", { "compose.override.yaml": "" }],
  ])("the plain file %s is imported beside %j", async (name, files) => {
    const { run } = folderWith({ [name]: composeFile({}, { command: "echo $$A" }), ...files });
    const { out } = await run(`compose ${name} --accept new-container`);
    expect(cronJobsIn(out)).toMatchObject([{ jobTemplate: { command: ["echo", "$A"] } }]);
  });
});

describe.skipIf(process.platform === "win32")("with a stand-in for docker", () => {
  it("Compose runs in the project's folder, with the user's TZ and --env", async () => {
    const resolved = composeFile({ environment: { SEEN: "%s" } });
    const { run, path } = folderWith({
      "shop/a b.yaml": composeFile({ image: "$IMAGE" }),
      "bin/docker": `#!/bin/sh\nprintf '${resolved}' "$*|$PWD|\${TZ-unset}|$IMAGE"`,
    });
    const argv = ["import", "compose", "shop/a b.yaml", "--accept=new-container", "--env=IMAGE=a"];
    const env = { PATH: join(path, "bin"), TZ: "UTC" };
    const { out } = await mesh(argv, { workingDirectory: path, env });
    expect(cronJobsIn(out)[0]?.jobTemplate.environment?.SEEN).toMatch(
      /^compose -f a b.yaml --profile \* config --format json\|.*\/shop\|unset\|a$/,
    );
    expect((await run("compose -", { stdin: composeFile({ image: "$A" }) })).err).toContain(
      "its folder is not known",
    );
  });

  it("the advice for a job-exec runs it in its container", async () => {
    const { run, env } = folderWith({
      "shop/compose.yaml": composeFile(),
      "bin/docker": '#!/bin/sh\necho "$@"',
    });
    const first = await run("compose shop/compose.yaml");
    expect([first.exitCode, first.out]).toEqual([2, ""]);
    const advice = /run the command again with (.*)/.exec(first.err)?.[1]?.replace("<name>", "a");
    const [cronJob] = cronJobsIn((await run(`compose shop/compose.yaml ${advice}`)).out);
    const [program = "", ...args] = cronJob?.jobTemplate.command ?? [];
    expect(execFileSync(program, args, { env, encoding: "utf8" })).toBe(
      "exec --user root shop-app-1 logrotate /a.conf\n",
    );
  });
});

describe("the options that an import asks for give the manifest what was missing", () => {
  const ANSWERS: Readonly<Record<string, string>> = {
    name: "shop",
    zone: "Asia/Tokyo",
    "0.3|0.4": "0.4",
    path: "/srv/data",
    "uid:gid": "7:8",
  };
  const named = (text: string) => text.replace("{", '{"name":"shop",');

  it.each([
    ["its project", composeFile(), { jobTemplate: { networks: ["shop-default"] } }],
    ["its zone", named(composeFile({}, {}, { build: "." })), { timezone: "Asia/Tokyo" }],
    ["its version", named(composeFile({}, { schedule: "0 4 * * *" })), { schedule: "0 4 * * *" }],
    [
      "a folder and a user",
      named(composeFile({ volumes: ["./data:/data"] }, {}, { image: "netresearch/ofelia" })),
      { jobTemplate: { hostFolders: [{ name: "srv-data", target: "/data" }], user: "uid-7-8" } },
    ],
  ])("%s", async (_, stdin, manifest) => {
    const argv = ["import", "compose", "-", "--accept", "new-container"];
    const first = await mesh(argv, { stdin });
    expect([first.exitCode, first.out]).toEqual([2, ""]);
    const [, advice = ""] = /run the command again with (.*)/.exec(first.err) ?? [];
    const options = advice.replace(/<(.+?)>/g, (_, key: string) => ANSWERS[key] ?? "").split(" ");
    const { out } = await mesh([...argv, ...options], { stdin });
    expect(cronJobsIn(out)).toMatchObject([manifest]);
  });
});

describe("the --accept that an import offers gives a new container", () => {
  it.each([
    ["a job-exec", composeFile()],
    ["a job-local", composeFile().replaceAll("job-exec", "job-local")],
    ["a profile", composeFile({ profiles: ["a"] })],
    ["a device", composeFile({ devices: ["/dev/sda"] })],
    ["a volume of one container", composeFile({ volumes: ["/scratch"] })],
    ["the host's network", composeFile({ network_mode: "host" })],
    ["an unknown label", composeFile({}, { colour: "red" })],
    ["a filter", composeFile({}, {}, { command: "daemon --docker --docker-filter=a" })],
  ])("for %s", async (_, text) => {
    const { run } = folderWith({ "shop/compose.yaml": text });
    const first = await run("compose shop/compose.yaml");
    expect([first.exitCode, first.out]).toEqual([2, ""]);
    const advice = first.err.match(/--accept [^\s;]+/g)?.join(" ");
    const { exitCode, out } = await run(`compose shop/compose.yaml ${advice}`);
    expect([exitCode, cronJobsIn(out)]).toMatchObject([
      0,
      [
        {
          schedule: "0 3 * * *",
          jobTemplate: { entrypoint: [], command: ["logrotate", "/a.conf"] },
        },
      ],
    ]);
  });
});

describe("CronJobs that 0.6.0 imported keep their names", () => {
  const read = (name: string) =>
    readFileSync(join(import.meta.dirname, "../cases/imported-0.6.0", name), "utf8");

  it.each([
    ["anywhere.yaml", "--accept new-container"],
    ["anywhere.yaml", "--via-docker --on host=a --accept new-container"],
    ["on-host.yaml", "--accept new-container --on host=a"],
    ["on-host.yaml", "--via-docker --on host=a --accept new-container"],
  ])("those of %s, with %s", async (file, options) => {
    const stored = cronJobsIn(read(file));
    const imported = async (name: string) => {
      const stdin = read("compose.yaml").replace("name: shop", `name: ${name}`);
      return cronJobsIn((await mesh(`import compose - ${options}`.split(" "), { stdin })).out);
    };
    const apply = (given: readonly CronJobManifest[], known: readonly CronJobManifest[]) =>
      withStoredNames(given, known, () => true).manifests;
    const namesOf = (all: readonly CronJobManifest[]) => all.map(({ name }) => name);
    const once = apply(await imported("shop"), stored);
    expect(namesOf(once)).toEqual(namesOf(stored));
    expect(apply(await imported("shop"), once)).toEqual(once);
    const other = await imported("wiki");
    expect(namesOf(apply(other, stored))).toEqual(namesOf(other));
  });
});
