import { describe, expect, it } from "vitest";
import { offersOf } from "../src/index.ts";
import {
  fromCrontab,
  IN_IMAGE,
  manifestsOf,
  ON_HOST,
  outcomesOf,
  outputOf,
  templatesOf,
  withFolders,
} from "./sources.ts";

const unreserved = { cpu: "1m", memory: "1Mi", limits: { cpu: "none", memory: "none" } };
const line = (command: string, more: object = {}) =>
  fromCrontab(`0 4 * * * ${command}`, { ...ON_HOST, ...more });

describe("the place of a line", () => {
  it("is never left open, since another machine has other files", () => {
    expect(outcomesOf(fromCrontab("0 3 1 1 * printenv MESH_ROOT", {}))).toEqual([
      "--on host=<name>",
    ]);
  });

  const engine = (operator: string) => ({ key: "mesh/engine", operator, value: "raw-exec" });

  it.each([
    [ON_HOST, [...ON_HOST.placement, engine("equals")]],
    [IN_IMAGE, [engine("not_equals")]],
    [{ ...ON_HOST, ...IN_IMAGE }, [...ON_HOST.placement, engine("not_equals")]],
  ])("with %j is %j", (options, placement) => {
    expect(templatesOf(fromCrontab("@daily tidy", options))).toMatchObject([{ placement }]);
  });
});

describe("the process of a line", () => {
  it("leaves waiting to the agent, and has the variables and the umask of cron", () => {
    const command = 'echo "$LOGNAME $USER $SHELL $LANG $TZ"; umask';
    const entries = line(command, { ...IN_IMAGE, user: "joe", timeZone: "Asia/Tokyo" });
    expect(templatesOf(entries)).toMatchObject([{ waitForBackground: true }]);
    expect(outputOf(entries)).toBe("joe joe /bin/sh C.UTF-8 Asia/Tokyo\n0022\n");
  });

  it("has the settings above it, which win over --env", () => {
    const options = { ...ON_HOST, variables: { A: "given", B: "given" } };
    const entries = fromCrontab('A=own\nHOME=/usr\n@daily echo "$A $B $PWD"', options);
    expect(outputOf(entries)).toBe("own given /usr\n");
  });
});

describe("the user column", () => {
  it.each([
    ["postgres vacuumdb -a", "", "vacuumdb -a", "postgres"],
    ["shop /srv/tidy", "/repo/cron.d/shop", "/srv/tidy", "shop"],
    ["shop /srv/tidy\n# m h dom mon dow user command", "", "/srv/tidy", "shop"],
    ["run-parts /etc/periodic", "/etc/crontabs/root", "run-parts /etc/periodic", "root"],
  ])("%j in %j runs %j as %s, without limits", (text, path, script, user) => {
    expect(templatesOf(line(text, { path }))).toMatchObject([
      { command: ["/bin/sh", "-c", script], resources: unreserved, user },
    ]);
  });

  it.each([
    ["shop /srv/bin/tidy", undefined, "<--system|--no-system>"],
    ["shop /srv/tidy", undefined, "<--system|--no-system>"],
    ["shop /srv/tidy", false, "converted"],
    ["shop /srv/tidy", true, "converted"],
    ["/srv/tidy all", true, "--no-system"],
    ["php /srv/tidy", undefined, "converted"],
    ["eval /a", undefined, "converted"],
    ["trap /a EXIT", undefined, "converted"],
    ["grep a /b", undefined, "converted"],
  ])("of %j with --system %s: %s", (text, userColumn, outcome) => {
    expect(outcomesOf(line(text, { userColumn }))).toEqual([outcome]);
  });
});

describe("a crontab with several users", () => {
  const text = "*/10 * * * * www-data /srv/bin/resize\n15 4 * * * root /usr/sbin/rotate-keys";
  const [root, web] = [0, 33].map((id) => ({ uid: id, gid: id }));

  it.each([
    [{}, ["converted", "converted"], { "www-data": {}, root }],
    [{ user: "root" }, ["skipped", "converted"], { root }],
    [{ user: "www-data", runAs: web }, ["converted", "skipped"], { "www-data": web }],
    [{ user: "root", runAs: web }, ["skipped", "converted"], { "uid-33-33": web }],
    [{ user: "joe" }, ["skipped", "skipped"], {}],
    [{ runAs: root }, ["--user <name>", "--user <name>"], {}],
    [{ runAs: web }, ["--user <name>", "--user <name>"], {}],
    [{ user: "www-data", runAs: root }, ["left out", "skipped"], {}],
  ])("with %j is %j, and needs the users %j", (options, outcomes, users) => {
    const entries = fromCrontab(text, { ...ON_HOST, ...options });
    expect(outcomesOf(entries)).toEqual(outcomes);
    expect(offersOf(entries).users).toEqual(users);
    expect(templatesOf(entries).map(({ user }) => user)).toEqual(Object.keys(users));
  });

  it("says whose line it skips", () => {
    expect(line("root /a", { user: "joe" })).toMatchObject([
      { manifests: [], notes: ["it is a line of root, not of joe"] },
    ]);
  });
});

describe("a crontab of one user", () => {
  it.each([
    [{ user: "joe" }, { joe: {} }],
    [{ user: "joe", runAs: { uid: 7, gid: 8 } }, { joe: { uid: 7, gid: 8 } }],
    [{ runAs: { uid: 7, gid: 8 } }, { "uid-7-8": { uid: 7, gid: 8 } }],
    [{ path: "/var/spool/cron/crontabs/ann" }, { ann: {} }],
  ])("with %j runs as the offered user %j", (options, users) => {
    const entries = line("/a", options);
    expect(offersOf(entries).users).toEqual(users);
    expect(templatesOf(entries)).toMatchObject([{ user: Object.keys(users)[0] }]);
  });

  it.each(["/a", "echo hello", "[ -d /usr ] && echo checked; date"])(
    "asks whose line %s is, whatever it runs",
    (command) => {
      expect(outcomesOf(line(command, { agentUser: false }))).toEqual(["--user <name>"]);
    },
  );

  it("runs a line for the agent's user without asking for an offer", () => {
    const entries = line("[ -d /usr ] && echo checked; true");
    expect([outputOf(entries), offersOf(entries).users]).toEqual(["checked\n", {}]);
  });
});

describe("the program that ran a crontab", () => {
  const ASKS = "--cron <debian|cronie|busybox|supercronic>";
  const BACKSLASHES = String.raw`echo a.b | sed 's/\\./-/'`;

  it.each([
    [BACKSLASHES, ASKS],
    ["dump > /backup/$(date +%F).sql", ASKS],
    ["curl https://example.org/a%20b", ASKS],
    [String.raw`dump > /backup/$(date +\%F).sql`, "converted"],
    ["mail joe%Hello", "converted"],
  ])("is not known for %s: %s", (command, outcome) => {
    expect(outcomesOf(line(command))).toEqual([outcome]);
  });

  it.each([
    ["debian", BACKSLASHES, "a-b\n"],
    ["cronie", BACKSLASHES, "a.b\n"],
    ["debian", "cat%a%b", "a\nb\n"],
    ["cronie", "echo 5%off", "5\n"],
    ["busybox", "echo 5%off", "5%off\n"],
    ["supercronic", "echo 5%off", "5%off\n"],
  ])("is %s, so %s prints %j", (cron, command, output) => {
    expect(outputOf(line(command, { cron }))).toBe(output);
  });

  it.each([
    ["# Edit this file to introduce tasks to be run by cron.", "a-b\n"],
    ["# For details see man 4 crontabs", "a.b\n"],
  ])("shows in the header %j", (header, output) => {
    expect(outputOf(fromCrontab(`${header}\n@daily ${BACKSLASHES}`))).toBe(output);
  });

  it.each([
    ["cronie", "Asia/Tokyo"],
    ["debian", "UTC"],
  ])("is %s, so a line below CRON_TZ=Asia/Tokyo runs in %s", (cron, timezone) => {
    const entries = fromCrontab("CRON_TZ=Asia/Tokyo\n0 9 * * * a", { ...ON_HOST, cron });
    expect(manifestsOf(entries)).toMatchObject([{ timezone }]);
  });

  it("is asked for below CRON_TZ", () => {
    const entries = fromCrontab("0 8 * * * a\nCRON_TZ=Asia/Tokyo\n0 9 * * * a");
    expect(outcomesOf(entries)).toEqual(["converted", "skipped", ASKS]);
  });

  it.each([
    ["@daily /a", {}, ASKS],
    ["@daily root /a", {}, "converted"],
    ["@daily /a", { path: "/etc/crontabs/root" }, "converted"],
    ["@daily /a", withFolders("/srv"), ASKS],
  ])("of %j with %j in an image: %s", (text, options, outcome) => {
    const entries = fromCrontab(text, { ...IN_IMAGE, cron: undefined, ...options });
    expect(outcomesOf(entries)).toEqual([outcome]);
  });

  it.each([
    ["cronie", "[joe]\n"],
    ["debian", "[]\n"],
  ])("is %s, so [$USER] is %j", (cron, output) => {
    expect(outputOf(line('echo "[$USER]"', { ...IN_IMAGE, user: "joe", cron }))).toBe(output);
  });
});

it.each([
  "bash -lc 'cd /srv && A=b bundle exec tidy'",
  "/usr/bin/flock -n /tmp/a -c 'cd /srv; ./tidy.sh'",
  "su - shop -c 'cd /srv && poetry run python tidy.py'",
  "cd /srv >/dev/null 2>&1 && tidy",
])("%s is named after its work and its machine", (command) => {
  const name = expect.stringMatching(/^tidy-a-[0-9a-f]{8}$/);
  expect(manifestsOf(line(command))).toMatchObject([{ name }]);
});
