import { describe, expect, it } from "vitest";
import { importCrontab } from "../src/index.ts";
import { importOptions } from "./sources.ts";

const onHost = { placement: [{ key: "host", operator: "equals", value: "a" }] } as const;
const folders = [{ path: "/srv", target: "/srv", readOnly: false }];
const inImage = { imageGiven: true, folders };

function warnings(command: string, options: object = onHost, settings = ""): string {
  const all = { ...importOptions, timeZone: "UTC", userColumn: false, ...options };
  return importCrontab(`${settings}\n0 4 * * * ${command}`, all)
    .flatMap((entry) => entry.warnings ?? [])
    .join("\n");
}

const CAUSES = {
  "in the background": ["nohup /a >/dev/null 2>&1 &", "/a & /b", "/a&", "setsid -f /a", "(/a &)"],
  "another service": [
    "echo /a | at now + 5 minutes",
    "/usr/bin/systemd-run /a",
    "screen -dmS a /a",
    "sudo docker run --rm -d a",
    "docker compose up --detach",
  ],
  "has a guard": [
    "if [ -x /a ]; then /a; fi",
    "test -x /a && /a",
    "/usr/bin/test -f /a || exit 0; /a",
    "[ -d /a ] && /b",
    "command -v a >/dev/null && a",
    "which a && a",
    "bash -c '[[ -x /a ]] && /a'",
    "mountpoint -q /a && /b",
  ],
  "tests for systemd": ["[ ! -d /run/systemd/system ] && /a", "test -e /run/systemd/system || /a"],
  "relative paths": [
    "tar czf a.tgz /etc",
    "tar cf all /etc",
    "/a >log",
    "./a",
    "bin/a",
    "cd site && make",
    "/a ~/b",
    '/a "$HOME"',
    "/a --out=b.csv",
    "touch done",
    "wget -q https://example.org/a",
    "curl -sO https://example.org/a",
    "/a >b; cd /c",
  ],
  "with --user": ["/a /srv/$LOGNAME", "/a $(whoami)"],
  "both backslashes": [String.raw`echo a.b | sed 's/\\./-/'`],
  "left it empty": ["/a $USER"],
};

describe("the warnings about a crontab line", () => {
  const rows = Object.entries(CAUSES).flatMap(([text, lines]) => lines.map((one) => [one, text]));

  it.each(rows)("%s: %s", (command = "", text = "") => {
    expect(warnings(command)).toContain(text);
  });

  it.each([
    "/a >/var/log/a.log 2>&1 && /b &>/dev/null",
    "curl -fsS 'https://example.org/a?b=1&c=2' >/dev/null",
    "wget -q -O /dev/null https://example.org/a",
    "cd /srv && ./a >log",
    "/usr/bin/php /srv/artisan test at night",
    "find /srv -mtime +7 -delete",
    "find /srv -name '*.gz' -delete",
    "echo hello",
  ])("%s has none on its host", (command) => {
    expect(warnings(command)).toBe("");
  });

  it.each([
    ["/srv/a", {}, "any node may run it"],
    ["/a", { ...onHost, user: "joe" }, "cron ran it as joe"],
    ["joe /a", { ...onHost, userColumn: true }, "cron ran it as joe"],
    ["joe /a\n@daily ann /a", { userColumn: true, runAs: { uid: 1, gid: 1 } }, "several users"],
    ["root /a", { ...onHost, userColumn: true }, "--run-as 0:0 and --folder /root"],
    ["root /a", { user: "joe", userColumn: undefined }, "--system"],
    ["/srv/a &", onHost, "start a daemon with setsid"],
    ["setsid /srv/a", inImage, "nothing outlives a container"],
    ["pgrep -x a || /srv/a", inImage, "only its own container"],
    ["/srv/a >b", inImage, "lead into the image"],
    ["/srv/a -o/tmp/b", inImage, "no --folder covers /tmp/b"],
    ["/srv/a /srv/../etc", inImage, "no --folder covers /etc"],
    ["/srv/a $(date)", inImage, "time of the image"],
  ])("%s with %j: %s", (command, options, text) => {
    expect(warnings(command, options)).toContain(text);
  });

  it.each(["eval /a", "trap /a EXIT", "grep a /b"])("%s names no user", (command) => {
    expect(warnings(command, { ...onHost, userColumn: undefined })).toBe("");
  });

  it("has none once the user, the ids and the folders are known", () => {
    const known = { user: "joe", runAs: { uid: 1, gid: 1 }, folders };
    expect(warnings("tar czf $LOGNAME.tgz /srv/a", known)).toBe("");
    expect(warnings("tar czf a.tgz b", { ...known, ...inImage }, "HOME=/srv")).toBe("");
    expect(warnings("tar czf /srv/a-$(hostname).tgz -C /srv/a .", inImage)).toBe("");
  });

  it.each(["docker ", "nice -c ", "sudo /a/", "; ", "$(", "a."])(
    "a long line of %j ends",
    (word) => {
      expect(typeof warnings(`a ${word.repeat(5000)}`)).toBe("string");
    },
  );
});

it.each([
  ["tar czf /srv/a.tgz $SRC", "SRC=/etc", "/etc"],
  [`echo data >\${DEST}/out`, "DEST=/tmp", "/tmp/out"],
  ["tar czf /srv/a.tgz -C / etc", "", "/"],
  ["cd /srv && tar czf a.tgz ../photos", "", "../photos"],
  ["tar czf /srv/a.tgz /srv/../etc", "", "/etc"],
])("in an image, %s after %j reaches outside its folders", (command, settings, path) => {
  expect(warnings(command, inImage, settings)).toContain(`no --folder covers ${path}:`);
});

it("a setting that names a mounted folder is covered", () => {
  expect(warnings("tar czf $DEST/a.tgz /srv/b", inImage, "DEST=/srv")).not.toContain("covers");
});
