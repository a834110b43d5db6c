// Compares imported lines with the real BusyBox crond. Debian builds that only statically, so
// libfaketime cannot move its clock: instead, one crond runs for each sampled time, in a time zone
// whose offset turns the next real minute into that time.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { engineZones, timetable } from "@mesh/cron";
import type { CronJobManifest } from "@mesh/declaration";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { mesh, temporaryFolder } from "../test/support/mesh.ts";

const MINUTE = 60_000;
const DAYS = Array.from({ length: 45 }, (_, day) => Date.UTC(2027, 0, 1 + day, 3));
// Each crond also sees the minute after its sample, which no schedule below matches.
const SAMPLES = [...DAYS, ...[20, 30, 60, 180].map((late) => (DAYS[3] ?? 0) + late * MINUTE)];
const ONE_FIELD = ["*/2 * *", "*/7 * *", "1-31/2 * *", "* * */2", "* * fri-sun", "10 feb *"];
const BOTH = ["*/1 * 1", "*/2 * 1", "5 * */3", "*/5 * */2", "5 * 0-6", "5 * */1", "1-31 * 1"];
// A macro such as `@hourly` crashes the crond of Debian 12.
const SCHEDULES = [...ONE_FIELD, ...BOTH]
  .map((days) => `0 3 ${days}`)
  .concat("*/20 */3 * * *", "30 3-5 4 1 *", "0 3 * */2 *");
const SHOW = 'echo "$0 [$TARGET] [$CRON_TZ] [$TZ] $LOGNAME $HOME $PWD $PATH" 5%';
const SETTINGS = "TARGET=live\nCRON_TZ=Asia/Tokyo\nHOME=/usr\nPATH=/bin\nSHELL=/bin/bash";

describe.skipIf(process.getuid?.() !== 0)("a line that is imported with --cron busybox", () => {
  const { path: root, remove } = temporaryFolder();
  const read = (name: string) =>
    fs.existsSync(join(root, name)) ? fs.readFileSync(join(root, name), "utf8") : "";
  const timed = (file: string) =>
    SCHEDULES.map((schedule, at) => `${schedule} echo ${at} >>${root}/${file}\n`).join("");
  const watched = [
    `* * * * * echo >>${root}/minutes`,
    `* * * * * echo >>${root}/slow; sleep 90`,
    `${SETTINGS}\n* * * * * ${SHOW} >${root}/shown\n`,
  ].join("\n");
  let daemons: ChildProcess | undefined;

  /** The command that starts a crond whose clock is ahead of UTC by this many seconds. */
  function crond(name: string, crontab: string, offset?: number): string {
    const folder = join(root, `${name}.d`);
    fs.mkdirSync(folder);
    fs.writeFileSync(join(folder, "root"), crontab);
    if (offset !== undefined) fs.writeFileSync(`${folder}.zone`, fixedZone(offset));
    const zone = offset === undefined ? "" : `TZ=:${folder}.zone`;
    return `${zone} busybox crond -f -L ${folder}.log -c ${folder} &`;
  }

  beforeAll(async () => {
    await vi.waitUntil(() => Date.now() % MINUTE < 45_000, MINUTE);
    const next = Math.ceil(Date.now() / MINUTE) * MINUTE;
    const script = [
      "mount -t tmpfs none /run || exit",
      crond("watched", watched),
      ...SAMPLES.map((at) => crond(`${at}`, timed(`${at}`), (at - next) / 1000)),
      "wait",
    ].join("\n");
    // The namespaces keep crond's files out of the machine's /run, and end its lines with it.
    const words = ["--mount", "--pid", "--kill-child", "sh", "-c", script];
    daemons = spawn("unshare", words, { env: { PATH: "/usr/bin:/bin" }, stdio: "ignore" });
    await vi.waitUntil(() => read("minutes").length === 2, 150_000);
  }, 240_000);

  afterAll(() => {
    daemons?.kill("SIGKILL");
    remove();
  });

  async function imported(stdin: string): Promise<readonly CronJobManifest[][]> {
    const accepted = "--accept overlap --accept path";
    const flags = `--cron busybox --on host=a --user root --tz UTC ${accepted} -o json`;
    const { out, exitCode } = await mesh(["import", "crontab", "-", ...flags.split(" ")], {
      stdin,
    });
    expect(exitCode).toBe(0);
    return JSON.parse(out).map((entry: { manifests: CronJobManifest[] }) => entry.manifests);
  }

  it("starts when BusyBox starts it", async () => {
    const zones = engineZones();
    const here = (await imported(timed("unused"))).map((manifests) =>
      SAMPLES.filter((at) =>
        manifests.some((one) => timetable(one, { zones }).between(at - 1000, at, 1).length > 0),
      ),
    );
    const there = SCHEDULES.map((_, line) =>
      SAMPLES.filter((at) => read(`${at}`).split("\n").includes(`${line}`)),
    );
    const shown = (starts: readonly number[][]) =>
      starts.map((all, line) => [SCHEDULES[line], all.map((at) => new Date(at).toISOString())]);
    expect(shown(here)).toEqual(shown(there));
  });

  it("gets the settings that BusyBox gives it", async () => {
    const [[manifest] = []] = await imported(`${SETTINGS}\n* * * * * ${SHOW}`);
    const { entrypoint = [], command = [], environment } = manifest?.jobTemplate ?? {};
    const [program = "", ...words] = [...entrypoint, ...command];
    const env = { PATH: "/agent", HOME: root, ...environment };
    const shown = execFileSync(program, words, { env, encoding: "utf8", stdio: ["ignore"] });
    expect(shown.replace(":/agent", "")).toBe(read("shown"));
    expect(manifest?.timezone).toBe("UTC");
  });

  it("is skipped while it still runs, as under BusyBox", async () => {
    const [, [slow] = []] = await imported(watched);
    const period = "--from 2037-02-28T23:30:30Z --through 2m --run-time 90s".split(" ");
    const stdin = JSON.stringify(slow);
    const { out } = await mesh(["simulate", "-", "-o", "json", ...period], { stdin });
    expect(read("watched.d.log")).toContain("process already running");
    expect(out.match(/"outcome": ?"create"/g)).toHaveLength(read("slow").length);
  });
});

/** A TZif file of version 1 with one offset, which can be far larger than in a `TZ` rule. */
function fixedZone(offsetSeconds: number): Buffer {
  const file = Buffer.alloc(54);
  file.write("TZif");
  file.writeInt32BE(1, 36);
  file.writeInt32BE(4, 40);
  file.writeInt32BE(offsetSeconds, 44);
  file.write("FAR", 50);
  return file;
}
