import { describe, expect, it } from "vitest";
import { fromCrontab, IN_IMAGE, ON_HOST, outcomesOf, templatesOf, withFolders } from "./sources.ts";

const inImage = { ...IN_IMAGE, ...withFolders("/srv") };

const line = (command: string, options: object, settings = "") =>
  fromCrontab(`${settings}\n0 4 * * * ${command}`, { userColumn: false, ...options });
const outcomeOf = (...given: Parameters<typeof line>) => outcomesOf(line(...given)).join();
const entrypointOf = (...given: Parameters<typeof line>) =>
  templatesOf(line(...given))[0]?.entrypoint?.join(" ");

const whose = (folder: string) => `<--accept|--folder> ${folder}`;
const HOME = `--env HOME=/home/<user> ${whose("/home/<user>")}`;

/** Lines that only their host can run as they are, by what an import into an image asks for. */
const NEED_HOST = {
  "--accept host": [
    "echo /srv/a | at now + 5 minutes",
    "/usr/bin/systemd-run /srv/a",
    "screen -dmS a /srv/a",
    "sudo docker run --rm -d a",
    "docker compose up --detach",
    "systemctl start --no-block a",
    "pkill -HUP a",
    "curl -fsS http://localhost/cron",
    // Without the server's socket, the pipe succeeds and replaces the dump with an empty one.
    "mysqldump shop | gzip >/srv/shop.gz",
  ],
  "--accept guard": [
    "if [ -x /srv/a ]; then /srv/a; fi",
    "/usr/bin/test -f /srv/a || exit 0; /srv/a",
    "command -v a >/dev/null && a || true",
    "mountpoint -q /srv/a || exit 0; /srv/b",
  ],
  "--accept systemd": ["[ ! -d /run/systemd/system ] && /srv/a"],
  "--accept guard --accept systemd": ["test -e /run/systemd/system || /srv/a"],
  [HOME]: [
    "tar czf a.tgz /srv",
    "tar cf all /srv",
    "/srv/a >log",
    "./a",
    "bin/a",
    "cd site && make",
    "/srv/a ~/b",
    '/srv/a "$HOME"',
    "/srv/a --out=b.csv",
    "touch done",
    "wget -q https://example.org/a",
    "curl -sO https://example.org/a",
    "/srv/a >b; cd /srv/c",
  ],
  [whose("/tmp/b")]: ["/srv/a -o/tmp/b"],
  [whose("/etc")]: ["/srv/a /srv/../etc", "tar czf /srv/a.tgz /srv/../etc"],
  [whose("/var/log")]: ["/srv/a >/var/log/a.log 2>&1 && /srv/b &>/dev/null"],
  [whose("/photos")]: ["cd /srv && tar czf a.tgz ../photos"],
  "--accept /": ["tar czf /srv/a.tgz -C / etc"],
};

describe("a line that needs its machine", () => {
  const rows = Object.entries(NEED_HOST).flatMap(([asked, all]) => all.map((one) => [one, asked]));

  it.each(rows)("%s is converted for its host, and in an image needs %s", (command = "", asked) => {
    expect(outcomeOf(command, ON_HOST)).toBe("converted");
    expect(outcomeOf(command, inImage)).toBe(asked);
  });

  it.each([
    ["tar czf /srv/a.tgz $SRC", "SRC=/etc", whose("/etc")],
    [`echo data >\${DEST}/out`, "DEST=/tmp", whose("/tmp")],
    ["tar czf $DEST/a.tgz /srv/b", "DEST=/srv", "converted"],
    ["tar czf a.tgz b", "HOME=/home/joe", whose("/home/joe")],
    ["tar czf a.tgz b", "HOME=/srv", "converted"],
  ])("%s after %s in an image: %s", (command, settings, outcome) => {
    expect(outcomeOf(command, inImage, settings)).toBe(outcome);
  });

  it.each([
    ["pkill a", { accept: ["host"] }, "converted"],
    ["pkill a", { accept: ["guard"] }, "--accept host"],
    ["/srv/a /var/cache/a", { accept: ["/var/cache"] }, "converted"],
    ["/srv/a /var/cache2", { accept: ["/var/cache"] }, whose("/var/cache2")],
    ["./a", { user: "root" }, `--env HOME=/root ${whose("/root")}`],
    ["./a", { cron: "supercronic" }, "converted"],
  ])("%s with %j in an image: %s", (command, options, outcome) => {
    expect(outcomeOf(command, { ...inImage, ...options })).toBe(outcome);
  });

  it("has a note for a difference that is accepted", () => {
    const [entry] = line("pkill a", { ...inImage, accept: ["host"] });
    expect(entry?.notes).toContainEqual(expect.stringMatching(/^accepted: it uses a service/));
  });
});

describe("a line that runs anywhere", () => {
  it.each([
    "curl -fsS 'https://example.org/a?b=1&c=2' >/dev/null",
    "wget -q -O /dev/null https://example.org/a",
    "cd /srv && ./a >log",
    "/usr/bin/php /srv/artisan test at night",
    "find /srv -mtime +7 -delete",
    "find /srv -name '*.gz' -delete",
    "tar czf /srv/a-$(hostname).tgz -C /srv/a .",
    "mysqldump -h db.example.org shop | gzip >/srv/shop.gz",
    "echo hello",
    // These guards fail the run if they do not hold.
    "test -x /srv/a && /srv/a",
    "[ -d /srv/a ] && /srv/b",
    "command -v a >/dev/null && a",
    "which a && a",
    "bash -c '[[ -x /srv/a ]] && /srv/a'",
    "mountpoint -q /srv/a && /srv/b",
  ])("%s is converted for its host and for an image", (command) => {
    for (const options of [ON_HOST, inImage]) expect(outcomeOf(command, options)).toBe("converted");
  });

  it.each([
    "nohup /a >/dev/null 2>&1 &",
    "/a & /b",
    "/a&",
    "setsid -f /a",
    "setsid /srv/a",
    "(/a &)",
  ])("%s lasts as long as its background work", (command) => {
    for (const options of [ON_HOST, inImage])
      expect(templatesOf(line(command, options))).toMatchObject([{ waitForBackground: true }]);
  });
});

describe("a line in an image", () => {
  it("does not run with another name in its paths if its user is not given", () => {
    const command = "/srv/a /srv/$LOGNAME";
    expect(outcomeOf(command, inImage) + entrypointOf(command, inImage)).toContain("--user");
  });

  it.each([
    ["/srv/a $(date)", true],
    ["/srv/a $(date -u)", false],
    ["/srv/a", false],
  ])("%s has its machine's zone, and checks for zone data: %s", (command, isChecked) => {
    const options = { ...inImage, timeZone: "Asia/Tokyo" };
    const environment = { TZ: "Asia/Tokyo" };
    expect(templatesOf(line(command, options))).toMatchObject([{ environment }]);
    expect(entrypointOf(command, options)?.includes("tzdata")).toBe(isChecked);
  });
});

it.each(["docker ", "nice -c ", "sudo /a/", "; ", "$(", "a."])(
  "a long line of %j is too long to check for an image",
  (word) => {
    const command = `a ${word.repeat(4000)}`;
    expect(outcomeOf(command, ON_HOST)).toBe("converted");
    expect(outcomeOf(command, inImage)).toContain("--accept length");
  },
);
