import { describe, expect, it } from "vitest";
import { importCrontab } from "../src/index.ts";
import { importOptions } from "./sources.ts";

function imported(text: string, options: object = {}) {
  const all = { ...importOptions, timeZone: "UTC", userColumn: false, imageGiven: true };
  return importCrontab(text, { ...all, ...options }).map(({ manifests, warnings = [] }) => ({
    policy: manifests[0]?.kind === "CronJob" ? manifests[0].concurrencyPolicy : "no CronJob",
    canOverlap: warnings.some((warning) => warning.includes("can overlap")),
  }));
}

it.each([
  ["pgrep -x httpd >/dev/null 2>&1 || httpd", "Skip"],
  ["ps aux | grep -q '[h]ttpd' || httpd", "Skip"],
  ["if ! /bin/pidof httpd; then httpd; fi", "Skip"],
  ["pgrep httpd && exit; httpd", "Skip"],
  ["docker ps || alert", undefined],
])("the watchdog %s has the policy %s in an image, and none on a host", (command, policy) => {
  expect(imported(`@daily ${command}`)).toMatchObject([{ policy }]);
  expect(imported(`@daily ${command}`, { imageGiven: false })[0]?.policy).toBeUndefined();
});

describe("flock in an image", () => {
  it.each([
    ["flock -n /tmp/a sync", "Skip"],
    ["/usr/bin/flock -xn /tmp/a -c 'cd /srv; ./sync && ./tidy' >/dev/null 2>&1", "Skip"],
    ["cd /srv && nice -n 19 flock -E 0 --nonblock a.lock sync || true", "Skip"],
    ["flock -w 0 /tmp/a sync", "Skip"],
    [String.raw`flock -n /tmp/a find /srv -exec rm {} \; &>/dev/null &`, "Skip"],
    ["flock --timeout=0 $LOCK sync", "Skip"],
    ["cd /srv && LANG=C flock -n /tmp/a sync", "Skip"],
    ["/usr/bin/time -v any-wrapper -- flock -n /tmp/a sync", "Skip"],
    ["command -v flock || alert", undefined],
    ["/srv/bin/count-flock --all", undefined],
    ["flock /tmp/a sync -n", "Queue"],
    ["nice -n 19 flock -w 30 /tmp/a sync", "Queue"],
    ["echo flock -n /tmp/a", undefined],
  ])("%s has the policy %s", (command, policy) => {
    expect(imported(`LOCK=/tmp/a\n@daily ${command}`)).toEqual([{ policy, canOverlap: false }]);
  });

  it.each([
    "(flock -n 9 || exit 1; sync) 9>/tmp/a",
    "flock -sn /tmp/a sync",
    "flock -n /tmp/a sync & tidy",
    "prepare && flock -n /tmp/a sync",
    "flock -n /tmp/a sync || alert",
    "flock -n /tmp/a flock -n /tmp/b sync",
    "flock -n /tmp/$(hostname) sync",
    "sh -c 'prepare; flock -n /tmp/a sync'",
  ])("%s has a warning instead of a policy", (command) => {
    expect(imported(`@daily ${command}`)).toEqual([{ policy: undefined, canOverlap: true }]);
  });

  it("has a warning where several CronJobs share the lock", () => {
    const lines = ["@daily flock -n /a x", "@hourly flock '//a' y", "@daily flock -n /b z"];
    const found = imported([...lines, "0 0 1 * 1 flock -n /c split"].join("\n"));
    expect(found.map(({ canOverlap }) => canOverlap)).toEqual([true, true, false, true]);
  });

  it.each([
    { imageGiven: false },
    { folders: [{ path: "/srv", target: "/srv", readOnly: false }] },
  ])("needs no policy if the file is the host's: %j", (options) => {
    const found = imported("@daily flock -n /srv/a sync", options);
    expect(found).toEqual([{ policy: undefined, canOverlap: false }]);
  });
});
