import type { CronJobManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const WORDS: Readonly<Record<string, string>> = { name: "joe", user: "joe" };

/** The CronJobs after a refused import is run again as advised, with these of its choices. */
async function follow(flags: string, stdin: string, choices = ""): Promise<CronJobManifest[]> {
  const argv = ["import", "crontab", "-", "--tz", "UTC", ...flags.split(" ")];
  const { err, exitCode } = await mesh(argv, { stdin });
  expect(exitCode).toBe(2);
  const last = err.split("\n").at(-1) ?? "";
  const advice = [...last.matchAll(/(?:again with|matter, add) ([^;]+)/g)].map(([, one]) => one);
  const chosen = choices.split(" ");
  const filled = advice.join(" ").replace(/<(.+?)>/g, (_, key: string) => {
    const options = key.split("|");
    return WORDS[key] ?? options.find((one) => chosen.includes(one.split(" ")[0] ?? "")) ?? key;
  });
  const second = await mesh([...argv, ...filled.split(" "), "-o", "json"], { stdin });
  expect(second.exitCode, `${filled}\n${second.err}`).toBe(0);
  return JSON.parse(second.out).flatMap((entry: { manifests: unknown[] }) => entry.manifests);
}

const IMAGE = "--image shop:1";
const DEBIAN = `${IMAGE} --cron debian`;
const mountsOf = ([first]: readonly CronJobManifest[]) =>
  first?.jobTemplate.hostFolders?.map(({ target, readOnly }) => target + (readOnly ? ":ro" : ""));

describe("the advice for a crontab", () => {
  it("leads to its user", async () => {
    expect(await follow("--on host=a", "@daily [ -d /usr ] && date; true")).toMatchObject([
      { jobTemplate: { user: "joe", environment: { LOGNAME: "joe" } } },
    ]);
  });

  it.each(["debian", "cronie", "busybox", "supercronic"])(
    "leaves the code of an image of %s in place",
    async (cron) => {
      const line = "*/5 * * * * cd /app && python manage.py send_digests";
      const manifests = await follow(IMAGE, line, `${cron} --accept`);
      const policy = /debian|cronie/.test(cron) ? undefined : "Skip";
      expect([mountsOf(manifests), manifests[0]?.concurrencyPolicy]).toEqual([undefined, policy]);
    },
  );

  it.each(["cd /app && a", "/app/a >>/app/a.log", "a /etc/a.conf", "a ~/b", "flock /app/a b; c"])(
    "never names only a mount for %s",
    async (command) => {
      const argv = `import crontab - ${DEBIAN}`.split(" ");
      const { err } = await mesh(argv, { stdin: `@daily ${command}` });
      expect(
        err
          .split("\n")
          .at(-1)
          ?.replace(/<--accept.*?>/g, ""),
      ).toMatch(/^help: (?!.*--folder)/);
    },
  );

  it.each([
    ["@daily /bin/a /srv/b >>/var/log/a.log", ["/srv/b", "/var/log"]],
    ["@daily /bin/a /etc/a.conf", ["/etc/a.conf:ro"]],
    ["@daily ./a", ["/home/joe"]],
    ["@daily flock /var/lock/a x\n@hourly flock /var/lock/a y", ["/var/lock"]],
  ])("mounts the host's folders of %j on request", async (text, mounts) => {
    expect(mountsOf(await follow(DEBIAN, text, "--folder"))).toEqual(mounts);
  });

  it.each([
    ["debian", "UTC"],
    ["cronie", "Asia/Tokyo"],
  ])("gives a line below CRON_TZ the zone of %s", async (cron, timezone) => {
    const text = "CRON_TZ=Asia/Tokyo\n@daily a";
    expect(await follow("--on host=a --user joe", text, cron)).toMatchObject([{ timezone }]);
  });

  it("gives both day fields of BusyBox a CronJob that skips", async () => {
    expect(await follow(`${IMAGE} --cron busybox`, "0 3 */10 * 1 a")).toMatchObject([
      { schedule: "0 3 10-31/10 * *", concurrencyPolicy: "Skip" },
      { schedule: expect.stringMatching(/ 1$/), concurrencyPolicy: "Skip" },
    ]);
  });
});
