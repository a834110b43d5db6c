import { describe, expect, it } from "vitest";
import { fromCrontab, IN_IMAGE, manifestsOf, ON_HOST, outcomesOf, withFolders } from "./sources.ts";

const inImage = { ...IN_IMAGE, ...withFolders("/srv"), userColumn: false, accept: ["guard"] };

/** The concurrency policy of each line, or what it is left out for. */
function policiesOf(text: string, options: object = inImage): readonly (string | undefined)[] {
  return fromCrontab(text, options).map((entry) => {
    const [manifest] = entry.manifests;
    return manifest?.kind === "CronJob" ? manifest.concurrencyPolicy : outcomesOf([entry])[0];
  });
}

it.each([
  ["pgrep -x httpd >/dev/null 2>&1 || httpd", "Skip"],
  ["ps aux | grep -q '[h]ttpd' || httpd", "Skip"],
  ["if ! /bin/pidof httpd; then httpd; fi", "Skip"],
  ["pgrep httpd && exit; httpd", "Skip"],
  ["docker ps || alert", undefined],
])("the watchdog %s has the policy %s in an image, and none on a host", (command, policy) => {
  expect(policiesOf(`@daily ${command}`)).toEqual([policy]);
  expect(policiesOf(`@daily ${command}`, ON_HOST)).toEqual([undefined]);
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
    ["echo flock -n a", undefined],
  ])("%s has the policy %s", (command, policy) => {
    expect(policiesOf(`LOCK=/tmp/a\n@daily ${command}`)).toEqual([policy]);
  });

  it.each([
    ["flock /tmp/mail.lock send-mail", "Queue", undefined, undefined],
    ["flock -w 600 /tmp/a sync", "Queue", undefined, 600],
    ["flock --wait=90.5 /tmp/a sync", "Queue", undefined, 91],
    ["flock -n /tmp/a sync", "Skip", "None", 60],
  ])("%s waits as long as it did: %s, missed %s, deadline %s", (command, ...expected) => {
    const found = manifestsOf(fromCrontab(`0 1,2 * * * ${command}`, inImage)).map(
      (one) =>
        one.kind === "CronJob" && [one.concurrencyPolicy, one.missed, one.startingDeadlineSeconds],
    );
    expect(found).toEqual([expected]);
  });

  const SHARE = "--folder /tmp --on host=<name>";

  it.each([
    "(flock -n 9 || exit 1; sync) 9>/tmp/a",
    "flock -sn /tmp/a sync",
    "flock -n /tmp/a sync & tidy",
    "prepare && flock -n /tmp/a sync",
    "flock -n /tmp/a sync || alert",
    "flock -n /tmp/a flock -n /tmp/b sync",
    "sh -c 'prepare; flock -n /tmp/a sync'",
  ])("%s is left out until its lock is the host's, since no policy replaces it", (command) => {
    expect(policiesOf(`@daily ${command}`)).toEqual([SHARE]);
    const shared = { ...inImage, ...ON_HOST, ...withFolders("/tmp") };
    expect(policiesOf(`@daily ${command}`, shared)).toEqual([undefined]);
  });

  it("is left out if only the shell knows its file", () => {
    const options = { ...inImage, ...ON_HOST, ...withFolders("/tmp") };
    const found = policiesOf("@daily flock -n /tmp/$(hostname) sync", options);
    expect(found).toEqual(["--accept overlap"]);
  });

  it("is left out where several CronJobs share the lock", () => {
    const lines = [
      "@daily flock -n /tmp/a x",
      "@hourly flock '/tmp//a' y",
      "@daily flock -n /tmp/b z",
      "0 0 1 * 1 flock -n /tmp/c split",
    ];
    expect(policiesOf(lines.join("\n"))).toEqual([SHARE, SHARE, "Skip", SHARE]);
  });

  it.each([ON_HOST, inImage])("needs no policy if the file is the host's: %j", (options) => {
    expect(policiesOf("@daily flock -n /srv/a sync", options)).toEqual([undefined]);
  });
});
