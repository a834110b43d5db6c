import { once } from "node:events";
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { parseEnv } from "node:util";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { type CommandResult, eventually, startWorld, type World } from "../src/index.ts";
import { meshCommand } from "../src/program.ts";
import { execute } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { readGuide } from "./installation.ts";
import { services } from "./scenario.ts";

// Follows the backup in docs/fleet/restic.md. Only the host's paths and the receiver's address
// are replaced. The tests run in order, and each continues from the one before.

const socket = services.MESH_TEST_DOCKER_SOCKET;
const debian = process.env.MESH_TEST_BACKUP_ROOT;

const PASSWORD = "correct horse $battery 'staple'";
const WRONG_PASSWORD = "Tr0ub4dor&3";

interface Alert {
  readonly type: string;
  readonly schedule: string;
  readonly run?: string;
  readonly message: string;
  readonly output?: string;
  readonly url?: string;
}

const alerts: Alert[] = [];
let receiver: Server;
let root: string;
let world: World;
let publicUrl: string | undefined;

/** Returns the code blocks of a section, with the host's paths moved below `root`. */
function guide(heading: string): readonly string[] {
  const blocks = readGuide()(heading, "restic.md");
  return blocks.map((code) => code.replace(/(?<= )\/(srv|mnt|var)\//g, `${root}$&`));
}

/** Runs the operator's commands in Bash, and stops at the first that fails. */
async function shell(script: string, input?: string): Promise<CommandResult> {
  const functions = `sudo() { "$@"; }; mesh() { "${process.execPath}" "${meshCommand}" "$@"; }`;
  const env = { ...process.env, ...world.operator, DOCKER_HOST: `unix://${socket}`, NO_COLOR: "1" };
  const running = execute("bash", ["-ec", `${functions}\n${script}`], { cwd: root, env });
  running.child.stdin?.end(input);
  return running.then(
    (printed) => ({ code: 0, ...printed }),
    ({ code, stdout, stderr }: CommandResult) => ({ code, stdout, stderr }),
  );
}

async function operate(script: string, input?: string): Promise<string> {
  const { code, stdout, stderr } = await shell(script, input);
  if (code !== 0) throw new Error(`${script}\nexit ${code}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs commands that call the guide's function `restic_job`. */
function withResticJob(script: string): Promise<string> {
  const [, define = ""] = guide("Create the repository");
  return operate(define.replace(/^restic_job init$/m, () => script));
}

async function startReceiver(): Promise<string> {
  receiver = createServer(async (request, response) => {
    alerts.push((await json(request)) as Alert);
    response.end();
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/mesh`;
}

async function prepareHost(): Promise<void> {
  const [dockerfile = "", commands = "", offers = ""] = guide("Prepare the host");
  mkdirSync(join(root, "image"));
  writeFileSync(join(root, "image/Dockerfile"), dockerfile);
  await operate(`
    docker import "${debian}" ${/^FROM (.+)$/m.exec(dockerfile)?.[1]}
    (cd image; ${commands})
    install -d -m 700 -o 1000 -g 1000 srv/photos`);
  await world.addNode("ams", parse(offers));
}

function savePhoto(name: string, content: string): Promise<string> {
  return operate(`install -m 600 -o 1000 -g 1000 <(cat) srv/photos/${name}`, content);
}

/**
 * Runs a backup that fails, and returns its exit code and its alert. It runs under a name of its
 * own, because a schedule sends at most one alert a minute.
 */
async function failedBackup(name: string): Promise<{ code: number; alert: Alert }> {
  const manifest = readFileSync(join(root, "photo-backup.yaml"), "utf8");
  await world.apply(manifest.replace("name: photo-backup", `name: ${name}`));
  const { code } = await shell(`mesh trigger ${name} --wait`);
  const alert = await eventually("the alert", async () =>
    alerts.find(({ type, schedule }) => type === "failed" && schedule === name),
  );
  return { code, alert };
}

describe.skipIf(socket === undefined || debian === undefined)("the guide's backup", () => {
  beforeAll(async () => {
    root = await temporaryFolder("backup");
    const address = await startReceiver();
    const [settings = ""] = guide("Get an alert when it fails");
    const environment = parseEnv(settings.replace(/https:\/\/hooks\S+/, address));
    publicUrl = environment.MESH_PUBLIC_URL;
    world = await startWorld(services, { environment: environment as Record<string, string> });
    await prepareHost();
    const [setPassword = "", initialize = ""] = guide("Create the repository");
    await operate(setPassword, `${PASSWORD}\n`);
    await operate(initialize);
  });

  afterAll(async () => {
    await world?.stop();
    receiver?.close();
    await removeFolder(root);
  });

  it("sends a test notification", async () => {
    const [, sendTest = ""] = guide("Get an alert when it fails");
    await operate(sendTest);
    expect(alerts.map(({ type }) => type)).toEqual(["test"]);
  });

  it("reads every file the first time, and only changed files the second time", async () => {
    const [manifest = "", apply = "", printed = ""] = guide("Schedule the backup");
    // The schedule must not add a run of its own if the test happens to run at night.
    writeFileSync(join(root, "photo-backup.yaml"), `${manifest}startAt: 2100-01-01T00:00Z\n`);
    for (const name of ["cat", "dog", "owl"]) await savePhoto(`${name}.jpg`, name);
    const first = await operate(apply);
    expect(first).toMatch(/Files: +3 new, +0 changed, +0 unmodified/);

    await savePhoto("dog.jpg", "an older dog");
    await savePhoto("fox.jpg", "fox");
    const second = await operate("mesh trigger photo-backup --wait");
    const parent = /snapshot (\w+) saved/.exec(first)?.[1];
    expect(second).toMatch(/Files: +1 new, +1 changed, +2 unmodified/);
    expect(second).toContain(printed.replace(/(?<=snapshot )\w+/, `${parent}`));
    // `forget` applies its policy to each host name separately, so both must be in one group.
    expect(second).toContain("keep 2 snapshots");
    expect(await operate("ls var/cache/restic/*/snapshots/*/* | wc -l")).toBe("2\n");
  });

  it("restores the files", async () => {
    const [restore = ""] = guide("Restore");
    expect(await withResticJob(restore)).toContain("2 snapshots");
    await operate("diff -r srv/photos srv/restored/photos");
    expect(readFileSync(join(root, "srv/restored/photos/dog.jpg"), "utf8")).toBe("an older dog");
  });

  it("leaves no lock when it is cancelled", async () => {
    const locks = () => readdirSync(join(root, "mnt/backup/photos/locks"));
    // Restic reads this sparse file until it is cancelled.
    await operate("truncate -s 500G srv/photos/film.mov");
    onTestFinished(async () => {
      await operate("truncate -s 0 srv/photos/film.mov; rm srv/photos/film.mov");
    });
    const [run] = /photo-backup-t\w+/.exec(await operate("mesh trigger photo-backup 2>&1")) ?? [];
    await eventually("the lock", async () => locks().find((name) => /^\w{64}$/.test(name)));
    await operate(`mesh cancel ${run}`);
    await eventually("the stop", async () => {
      const [attempt] = await world.client.tasks("default", { job: run });
      return attempt?.task.actualStatus === "removed" || undefined;
    });
    expect(locks()).toEqual([]);
  });

  it("alerts with the name of an unreadable file, and a link to the run", async () => {
    chmodSync(join(root, "srv/photos/owl.jpg"), 0);
    const { code, alert } = await failedBackup("unreadable");
    expect(code).toBe(3);
    const [, , printed = ""] = guide("Get an alert when it fails");
    const sent = `${alert.message}\n${alert.url}\n`;
    const run = /photo-backup-\d+/g;
    expect(sent).toBe(printed.replace(run, `${alert.run}`).replace("photo-backup", "unreadable"));
    expect(sent).toContain("/photos/owl.jpg: permission denied");
    expect(alert.output).not.toContain("Applying Policy");
  });

  it("alerts about a wrong password, with a link to the run", async () => {
    const [setPassword = ""] = guide("Create the repository");
    await operate(setPassword, WRONG_PASSWORD);
    const { code, alert } = await failedBackup("locked-out");
    expect(code).toBe(12);
    expect(alert.message).toContain("wrong password or no key found");
    expect(alert.url).toBe(`${publicUrl}/#/jobs/default/${alert.run}`);
  });

  it("shows neither password in any view, log or alert", async () => {
    const { client, folder } = world;
    const names = (await client.tasks("default")).map(({ jobName }) => jobName);
    expect(names).toHaveLength(8);
    const views = await operate(`exec 2>&1
      for form in text json; do
        mesh status -o $form
        mesh describe cronjob photo-backup -o $form
        mesh describe job ${alerts.at(-1)?.run} -o $form
      done
      mesh secret list
      cat "${folder}"/*.log`);
    const responses = await Promise.all([
      client.tasks("default"),
      client.node("ams"),
      client.events({ after: 0, limit: 500 }),
      ...names.map((name) => client.job("default", name)),
    ]);
    const logs = await operate(names.map((name) => `mesh logs job ${name}`).join("\n"));
    const shown = views + logs + JSON.stringify([responses, alerts]);
    expect(views).toContain("RESTIC_PASSWORD");
    expect(shown).not.toContain("correct horse");
    expect(shown).not.toContain("Tr0ub4dor");
  });
});
