import * as fs from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startWorld, type World } from "../src/index.ts";
import { startService } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

const ID = 61_500;
const ON_HOST = "--on mesh/engine=raw-exec";

/** Each line leaves one file of this name in its user's home. */
const LINES = {
  archive: "tar cf all.tar -C / etc/passwd && tar tf all.tar >archive",
  identity: 'echo "$LOGNAME $HOME $SHELL $(pwd) $(id -un) $(umask) $(command -v ls)" >~/identity',
  environment: "env | grep -Ev '^(MESH_[A-Z_]*|PATH|OLDPWD)=' | sort >environment",
  mask: "umask >mask",
  input: "cat >input%first%50\\% off",
  nohup: "nohup sh -c 'sleep 2; echo done >nohup' >/dev/null 2>&1 &",
  failed: "sh -c \"sh -c 'sleep 2; echo done >failed' &\" >/dev/null 2>&1 & false",
  script: "./detach.sh",
  guard: "if [ -x /bin/ls ] && command -v tar; then echo ran >guard; fi; [ -x /none ] || true",
};
const LAST_SETTINGS = 'SHELL=/bin/bash\nPATH=/bin\nLOGNAME=other\nGREETING = " hello"';
const LAST_LINE = 'echo "$0 $SHELL $PATH $LOGNAME [$GREETING]" >settings';
/** What the machine gives to cron's session, in the forms that people write. */
const MACHINE = {
  "/etc/environment": [
    "# The proxy",
    'PATH="/opt/bin:/usr/bin:/bin"',
    'TZ="Asia/Tokyo"',
    "export PROXY=http://proxy.example:3128/",
    "QUOTED='two words'",
    'OPTIONS="-Dname=it\'s $HOME `id`"',
    "LANG=POSIX",
    "GREETING=overridden",
  ],
  "/etc/default/locale": ["LANG=C.UTF-8"],
  "/etc/login.defs": ["UMASK\t\t027", "USERGROUPS_ENAB yes"],
  // Auditing is no part of the comparison, and fails in some containers.
  "/etc/pam.d/cron": [
    ...["auth", "account", "session"].map((type) => `${type} required pam_permit.so`),
    "session required pam_env.so",
    "session required pam_env.so envfile=/etc/default/locale",
    "session optional pam_umask.so",
  ],
};
const FILES = [...Object.keys(LINES), "settings"];

type Side = "cron" | "mesh";

/** Shell idioms that are common in crontabs. */
const IDIOMS = {
  silenced: "ls /none >/dev/null 2>&1",
  errorsOnly: "ls /etc/passwd /none 2>&1 >/dev/null",
  bashRedirect: "echo shown &>/dev/null; wait",
  appended: "echo one >>a.log 2>&1; echo two >>a.log 2>&1; cat a.log",
  chain: "cd /etc && ls passwd && false && echo unreachable",
  fallback: "cd /none 2>/dev/null || { echo no folder >&2; exit 4; }",
  ignored: "false || true",
  pipeline: "false | sort",
  brokenPipe: "yes | head -n 2",
  missing: "no-such-program --now",
  notExecutable: "/etc/passwd",
  syntaxError: "echo 'unclosed",
  dated: String.raw`echo dump-$(date -u -d @0 +\%Y-\%m-\%d).sql`,
  unescaped: "date -u -d @0 +%Y",
  backticks: "echo `basename /srv/site.tgz .tgz`",
  backslash: String.raw`echo a.b | sed 's/\./-/'`,
  comment: "echo kept # dropped",
  assignment: `MODE=full sh -c 'echo "$MODE"'`,
  profile: "echo 'export STAGE=live' >env.sh; . ./env.sh; echo $STAGE",
  bash: "bash -o pipefail -c 'false | cat; [[ $? == 1 ]] && echo {a,b}'",
  loop: "for name in /etc/passw[d] /none/*; do echo $name; done",
  cleanUp: "mkdir old; touch -d 2001-01-01 old/a; find old -type f -mtime +7 -print -delete",
  findExec: String.raw`find /etc/passwd -exec basename {} \;`,
  compressed: "echo rows | gzip >dump.gz && zcat dump.gz | xargs echo",
  noInput: "cat; read answer; echo $?; tty",
  lowPriority: "nice -n 19 ionice -c 3 nice",
  locked: "flock -n a.lock flock -n -E 75 a.lock echo twice",
  exitTrap: "trap 'echo cleaned' EXIT; set -e; false; echo unreachable",
  parallel: "(sleep 1; echo late) & echo early; wait",
  background: "(sleep 1; echo late) & exit 3",
  detached: "nohup sleep 1 >/dev/null 2>&1 &",
  daemon: "setsid -f sleep 600 </dev/null >/dev/null 2>&1; sleep 1",
  daemonOfScript: "sh -c 'setsid nohup sleep 600 </dev/null >/dev/null 2>&1 &'",
  daemonThenFailure: "setsid nohup sleep 600 >/dev/null 2>&1 & false",
  toStderr: "echo one; echo two >/dev/stderr; echo three",
  teeStdout: "echo one; echo two | tee /dev/stdout; echo three",
  timedOut: "timeout 1 sh -c 'echo began; sleep 600; true'",
};

/** Cron only mails the output and logs the exit code, so its shell records both, once. */
const RECORDING_SHELL = `#!/bin/sh
mkdir "$IDIOM.record" 2>/dev/null || exit 0
{ (SHELL=/bin/sh exec /bin/sh "$@" 2>&1); echo $? >"$IDIOM.record/code"; } 2>/dev/null |
  cat >"$IDIOM.record/output"
`;

function crontab(schedule: string): string {
  const lines = Object.values(LINES).map((line) => `${schedule} alice ${line}`);
  return ['MAILTO=""', ...lines, LAST_SETTINGS, `${schedule} alice ${LAST_LINE}`, ""].join("\n");
}

onEngine("imported crontab lines", () => {
  let world: World;
  let root: string;
  let cronHome: string;
  let meshHome: string;
  let cron: Awaited<ReturnType<typeof startService>> | undefined;

  beforeAll(async () => {
    world = await startWorld(services);
    root = await temporaryFolder("cron");
    fs.chmodSync(root, 0o755);
    fs.mkdirSync(join(root, "home"));
    const account = `alice:*:${ID}:${ID}::${root}/home:/bin/sh\n`;
    fs.cpSync("/etc", join(root, "etc"), { recursive: true, verbatimSymlinks: true });
    fs.appendFileSync(join(root, "etc/passwd"), account);
    fs.appendFileSync(join(root, "etc/group"), `alice:x:${ID}:\n`);
    for (const [path, lines] of Object.entries(MACHINE)) {
      fs.rmSync(join(root, path), { force: true });
      fs.writeFileSync(join(root, path), `${lines.join("\n")}\n`, { mode: 0o644 });
    }
    [cronHome, meshHome] = [createHome("cron-home"), createHome("mesh-home")];
    cron = await startCron();
    const { offers } = await importLines("0 0 29 2 * alice true\n", asAlice());
    const agent = { engine: { kind: "raw-exec" }, dataDir: join(root, "agent"), offers };
    const capacity = { cpu: "1", memory: "512Mi" };
    await world.addNode("ams", { ...agent, capacity }, asMachine(meshHome));
  });

  afterAll(async () => {
    await cron?.stop();
    for (const { pid } of [...survivors("cron"), ...survivors("mesh")])
      process.kill(pid, "SIGKILL");
    await world?.stop();
    await removeFolder(root);
  });

  function createHome(name: string): string {
    const home = join(root, name);
    fs.mkdirSync(home, { mode: 0o700 });
    const script = "#!/bin/sh\n(sleep 2; echo done >script) >/dev/null 2>&1 &\n";
    fs.writeFileSync(join(home, "detach.sh"), script, { mode: 0o755 });
    fs.chownSync(home, ID, ID);
    return home;
  }

  /** Starts a command in a mount namespace with the settings of the machine, in which `home` is her home. */
  function asMachine(home: string, ...mounts: readonly string[]): readonly string[] {
    const all = [`--bind ${root}/etc /etc`, `--bind ${home} ${root}/home`, ...mounts];
    const script = [...all.map((mount) => `mount ${mount}`), 'exec "$@"'].join(" && ");
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, "sh"];
  }

  function effects(home: string, names: readonly string[] = FILES): Record<string, string> {
    const found = names.filter((name) => fs.existsSync(join(home, name)));
    return Object.fromEntries(found.map((one) => [one, fs.readFileSync(join(home, one), "utf8")]));
  }

  /** Imports and applies the lines, and returns their names and the printed offers. */
  async function importLines(text: string, flags: string) {
    const file = join(root, "imported");
    fs.writeFileSync(file, text);
    const { stdout } = await world.mesh("import", "crontab", file, ...flags.split(" "), "-ojson");
    const entries: { manifests: [{ name: string }]; offers: unknown }[] = JSON.parse(stdout);
    await world.apply(entries.map(({ manifests }) => JSON.stringify(manifests[0])).join("\n---\n"));
    return { names: entries.map(({ manifests }) => manifests[0].name), offers: entries[0]?.offers };
  }

  const trigger = (name = "") => world.mesh("trigger", name, "--wait");

  /** Starts a cron that runs all lines and idioms in its next minute. */
  function startCron() {
    const shell = join(root, "recording-shell");
    fs.writeFileSync(shell, RECORDING_SHELL, { mode: 0o755 });
    const text = crontab("* * * * *") + idioms("* * * * *", "cron", shell);
    fs.writeFileSync(join(root, "crontab"), text, { mode: 0o644 });
    // This cron sees none of the machine's own crontabs.
    const [command = "", ...wrapper] = asMachine(
      cronHome,
      `--bind ${root}/crontab /etc/crontab`,
      ...["/etc/cron.d", "/var/spool/cron", "/run"].map((path) => `-t tmpfs none ${path}`),
    );
    const logFile = join(root, "cron.log");
    const words = [...wrapper, "/usr/sbin/cron", "-f"];
    return startService({ command, arguments: words, logFile });
  }

  function idioms(schedule: string, side: Side, shell: string): string {
    const lines = Object.entries(IDIOMS).map(
      ([name, line]) => `IDIOM=${name}\n${schedule} alice ${line}\n`,
    );
    return `SHELL=${shell}\nPATH=/usr/bin:/bin\nSIDE=${root}/${side}\n${lines.join("")}`;
  }

  /** The processes that the idioms of one side have started, and that still run. */
  function survivors(side: Side) {
    return fs.readdirSync("/proc").flatMap((pid) => {
      try {
        if (!/^\d+$/.test(pid) || fs.statSync(`/proc/${pid}`).uid !== ID) return [];
        const words = (file: string) => fs.readFileSync(`/proc/${pid}/${file}`, "utf8").split("\0");
        const variables = words("environ");
        if (!variables.includes(`SIDE=${root}/${side}`)) return [];
        const idiom = variables.find((one) => one.startsWith("IDIOM="))?.slice("IDIOM=".length);
        return [{ pid: Number(pid), idiom, command: words("cmdline").join(" ").trim() }];
      } catch {
        // It has ended meanwhile.
        return [];
      }
    });
  }

  const left = (side: Side, name: string): readonly string[] =>
    survivors(side).flatMap(({ idiom, command }) => (idiom === name ? [command] : []));

  function underCron(name: string) {
    const { output, code } = effects(join(cronHome, `${name}.record`), ["output", "code"]);
    return { output, code: Number(code), survivors: left("cron", name) };
  }

  const asAlice = () => `--system --cron debian ${ON_HOST} --run-as ${ID}:${ID}`;

  it("have the effects that they have under Debian's cron, by the end of their runs", async () => {
    const { names } = await importLines(crontab("0 0 29 2 *"), asAlice());
    const underMesh: Record<string, string> = {};
    const runs = FILES.map(async (file, index) => {
      expect(await trigger(names[index]), file).toMatchObject({ code: file === "failed" ? 1 : 0 });
      Object.assign(underMesh, effects(meshHome, [file]));
    });
    await Promise.all(runs);
    expect(Object.keys(underMesh).sort()).toEqual(FILES.toSorted());
    await expect.poll(() => effects(cronHome), { timeout: 180_000 }).toEqual(underMesh);
    expect(underMesh.environment).toMatch(/^LANG=C.UTF-8$.*^TZ=Asia\/Tokyo$/ms);
    expect(underMesh.mask).toMatch(/^00[02]7$/m);
  });

  it("have the output, exit code and surviving processes that they have under cron", async () => {
    const { names } = await importLines(idioms("0 0 29 2 *", "mesh", "/bin/sh"), asAlice());
    expect(names).toHaveLength(Object.keys(IDIOMS).length);
    const underMesh: Record<string, ReturnType<typeof underCron>> = {};
    for (const [index, name] of Object.keys(IDIOMS).entries()) {
      const { stdout, code } = await trigger(names[index]);
      underMesh[name] = { output: stdout, code: Number(code), survivors: left("mesh", name) };
    }
    const all = () => Object.fromEntries(Object.keys(IDIOMS).map((one) => [one, underCron(one)]));
    await expect.poll(all, { timeout: 90_000 }).toEqual(underMesh);
  });

  it("do their work if a script looks for a copy of itself", async () => {
    const name = `nightly-${process.pid}.sh`;
    const script = `#!/bin/sh\npgrep -f ${name} >found; grep -vx -e $$ -e $PPID found || echo alone\n`;
    fs.writeFileSync(join(meshHome, name), script, { mode: 0o755 });
    const { names } = await importLines(`0 0 29 2 * alice ./${name} 2>&1\n`, asAlice());
    expect(await trigger(names[0])).toMatchObject({ code: 0, stdout: "alone\n" });
  });

  it("run together, however many they are", async () => {
    const line = "echo >>began; until [ -e go ]; do sleep 1; done";
    const { names } = await importLines(`0 0 29 2 * alice ${line}\n`.repeat(50), asAlice());
    for (const name of names) await world.client.triggerCronJob("default", name);
    const began = () => effects(meshHome, ["began"]).began?.length;
    await expect.poll(began, { timeout: 90_000 }).toBe(50);
    fs.writeFileSync(join(meshHome, "go"), "");
  });

  it("finish their background work in a container, and can clean up when cancelled", async () => {
    const home = createHome("image-home");
    const user = `--cron debian --user alice --run-as ${ID}:${ID}`;
    const flags = `${user} --image ${world.image} --folder ${home}`;
    // The run would never end if it waited for the agent, which gpg leaves behind.
    const helper = "#!/bin/sh\ntrap 'echo stopped >helper; exit' TERM; read -r _ <>fifo\n";
    fs.writeFileSync(join(home, "gpg-agent"), helper, { mode: 0o755 });
    const line = [
      "sh detach.sh; echo $LOGNAME >identity",
      "setsid sh -c 'sleep 4; echo done >session' & mkfifo fifo",
      "setsid ./gpg-agent &",
    ].join("; ");
    const { names, offers } = await importLines(`HOME=${home}\n0 0 29 2 * ${line}\n`, flags);
    await world.addNode("ber", { offers, stopGraceSeconds: 30 });
    expect(await trigger(names[0])).toMatchObject({ code: 0 });
    const expected = {
      script: "done\n",
      session: "done\n",
      helper: "stopped\n",
      identity: "alice\n",
    };
    expect(effects(home, Object.keys(expected))).toEqual(expected);

    const interrupted = "timeout -s INT 1 sleep 60 || { sleep 20 & exit 7; }";
    const timed = await importLines(`HOME=${home}\n0 0 29 2 * ${interrupted}\n`, flags);
    const stdout = "mesh: waiting for the line's background work\n";
    expect(await trigger(timed.names[0])).toMatchObject({ code: 7, stdout });

    const cleanUp = "trap 'echo cleaned >stopped; exit' TERM; touch began; sleep 600 & wait";
    const [name = ""] = (await importLines(`HOME=${home}\n0 0 29 2 * ${cleanUp}\n`, flags)).names;
    await world.mesh("trigger", name);
    const exists = (file: string) => () => fs.existsSync(join(home, file));
    await expect.poll(exists("began"), { timeout: 90_000 }).toBe(true);
    const jobs = await world.client.jobs("default");
    const run = jobs.find(({ state }) => state.job.spec.name.startsWith(name));
    await world.mesh("cancel", run?.state.job.spec.name ?? "");
    await expect.poll(exists("stopped"), { timeout: 90_000 }).toBe(true);
  });
});
