import {
  appendFileSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  symlinkSync,
} from "node:fs";
import { delimiter, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import type { ContainerSpec, Engine, Printed } from "../src/engine/engine.ts";
import { containerName, type Owner, writeLabels } from "../src/engine/labels.ts";
import { systemClock } from "../src/runtime/clock.ts";
import { backgroundContract } from "../test/contracts/background.ts";
import { POLL, untilPrinted } from "../test/support/shell-programs.ts";
import { IMAGE, startPodman } from "./podman-service.ts";

const { MESH_TEST_PODMAN } = process.env;
const programs = (MESH_TEST_PODMAN || "Podman").split(delimiter);
const forever = new AbortController().signal;
const HOST = "podman-test-host";
const WITHOUT_INIT = "localhost/without-init";

/** Prints each signal that it gets, and exits with 0 a second after the first. */
const POLITE = `for name in TERM USR1; do trap "echo $name; left=20" $name; done
  echo ready; while [ "$left" != 0 ]; do sleep 0.05; left=\${left:+$((left - 1))}; done`;
const PROMPT = `trap "echo TERM; exit 0" TERM; echo ready; sleep 600 & wait`;
const NOTICE =
  "mesh-init: the container was stopped, so the program's exit code 0 is not a success";
const FINISHED = { code: 0, isInterrupted: false };
const STOPPED = { code: 143, output: ["ready", "TERM", NOTICE] };

let service: Awaited<ReturnType<typeof startPodman>>;
const connect = (imagesWithoutInit: string[] | "all" = [WITHOUT_INIT]): Engine =>
  dockerEngine({
    ...service.found,
    clock: systemClock(),
    host: HOST,
    accountsFolder: join(service.folder, "accounts"),
    imagesWithoutInit,
  });

type Options = Partial<ContainerSpec> & { isService?: boolean };
let count = 0;
/** Creates and starts a container with separate adapters, as across a restart of the agent. */
async function start({ isService, ...more }: Options) {
  const name = `c${++count}`;
  const owner: Owner = isService
    ? { kind: "service", module: "m", container: name, hash: "0" }
    : { kind: "task", taskId: name };
  const id = await connect().create({
    name: containerName(HOST, owner),
    labels: writeLabels(HOST, owner),
    image: IMAGE,
    environment: {},
    hostname: "ams",
    uid: 1000,
    gid: 1000,
    mounts: [],
    memoryBytes: "none",
    cpuMillicores: "none",
    pids: 64,
    ...more,
  });
  await connect().start(id);
  return id;
}

async function run(script: string, more: Options = {}) {
  const id = await start({ command: ["/bin/sh", "-c", script], ...more });
  await untilPrinted(connect(), id);
  return id;
}

/** The order of stdout and stderr in the log varies, so the init's lines are sorted last. */
async function endOf(id: string) {
  const engine = connect();
  const state = await engine.wait(id, forever);
  const isInterrupted = await engine.wasInterrupted?.(id);
  const code = state.phase === "exited" && state.exit.kind === "code" && state.exit.exitCode;
  const lines = (await engine.outputTail(id, 1000)).split("\n").filter((line) => line !== "");
  const output = lines.toSorted((a, b) => Number(a === NOTICE) - Number(b === NOTICE));
  return { code, isInterrupted, output };
}

/** The agent does not read a file whose owner is not the socket's. */
function hideLogFiles() {
  chownSync(service.found.socketPath, 1, 0);
  onTestFinished(() => chownSync(service.found.socketPath, 0, 0));
}

describe.skipIf(!MESH_TEST_PODMAN).each(programs)("%s", (program) => {
  beforeAll(async () => {
    service = await startPodman(program);
    return service.stop;
  });

  backgroundContract(() => ({ engine: connect(), image: IMAGE }));

  it("a Job that waits for its background gets SIGTERM, whatever its image's stop signal", async () => {
    const image = await service.imageWith(["STOPSIGNAL SIGINT"]);
    const id = await run(PROMPT, { image, waitForBackground: true });
    await connect().stop(id, 600);
    expect(await endOf(id)).toMatchObject({ code: 143, output: ["ready", "TERM"] });
  });

  it("a Job that waits for its background stops an idle daemon instead", async () => {
    const daemon = `printf gpg-agent >/proc/self/comm; trap "echo TERM; exit" TERM
      mkfifo /dev/shm/idle; read -r _ <>/dev/shm/idle`;
    const id = await run(`(${daemon}) & echo ready`, { waitForBackground: true });
    expect(await endOf(id)).toMatchObject({ code: 0, output: ["ready", "TERM"] });
  });

  it.each([0, 3])("a program that finishes keeps its exit code %i", async (code) => {
    const id = await run(`echo ready; exit ${code}`);
    expect(await endOf(id)).toEqual({ code, isInterrupted: false, output: ["ready"] });
  });

  it("a container gets its host name, and its secret variables unchanged", async () => {
    const TOKEN = ` a="b" '$HOME'\n\\n=é `;
    const script = 'echo "$(hostname) $(printf %s "$TOKEN" | base64)"';
    const id = await start({ command: ["/bin/sh", "-c", script], secretEnvironment: { TOKEN } });
    expect((await endOf(id)).output).toEqual([`ams ${Buffer.from(TOKEN).toString("base64")}`]);
  });

  it.each(["file", "API"])("a growing log is read whole from the %s", async (source) => {
    if (source === "API") hideLogFiles();
    const id = await run("echo ready; sleep 1; for i in $(seq 20); do seq 5000; sleep 0.1; done");
    const parts: Buffer[] = [];
    await connect().follow(id, ({ bytes }) => parts.push(bytes), { signal: forever });
    const lines = parts.join("").split("\n").slice(1, -1);
    const firstWrong = lines.findIndex((line, index) => line !== String((index % 5000) + 1));
    expect([lines.length, firstWrong]).toEqual([100_000, -1]);
  });

  it("records that are written in two halves are read whole from the API", async () => {
    hideLogFiles();
    const id = await run("echo ready; exec sleep 600");
    const path = (await service.podman("inspect", "-f{{.HostConfig.LogConfig.Path}}", id)).trim();
    const parts: Buffer[] = [];
    const reading = connect().follow(id, ({ bytes }) => parts.push(bytes), { signal: forever });
    for (let i = 0; i < 5; i += 1) {
      appendFileSync(path, `${new Date().toISOString().replace("Z", "000000Z")} stdout F two`);
      await setTimeout(400);
      appendFileSync(path, " halves\n");
    }
    await service.podman("kill", id);
    await reading;
    expect(parts.join("")).toBe(`ready\n${"two halves\n".repeat(5)}`);
  });

  it("the API gives a running container's lines, after those from the file", async () => {
    const id = await run("trap 'echo more' USR1; echo ready; while :; do sleep 0.05; done");
    onTestFinished(() => connect().remove(id));
    const readUntil = async (text: string, from?: string) => {
      const [all, stop] = [[] as Printed[], new AbortController()];
      const reading = connect().follow(id, (one) => all.push(one), { from, signal: stop.signal });
      await expect.poll(() => all.map(({ bytes }) => bytes).join(""), POLL).toBe(text);
      stop.abort();
      await expect(reading).rejects.toThrow("abort");
      return all.at(-1)?.next;
    };
    const position = await readUntil("ready\n");
    await service.podman("kill", "--signal", "USR1", id);
    hideLogFiles();
    await readUntil("more\n", position);
  });

  it("a log that Podman truncates while it is read is whole", async () => {
    const flood = `yes ${"x".repeat(999)} | head -n 120000`;
    const id = await run(`echo ready; sleep 5; ${flood}; printf end`);
    let length = 0;
    const take = ({ bytes }: { bytes: Buffer }) => {
      length += bytes.length;
    };
    await connect().follow(id, take, { signal: forever });
    expect(length).toBe(120e6 + "ready\nend".length);
    const printPath = "podman inspect --format {{.HostConfig.LogConfig.Path}}";
    expect(Number(await service.shell(`wc -c <$(${printPath} ${id})`))).toBeLessThan(100e6);
  });

  describe.each([
    ["an agent waits", true],
    ["no agent waits", false],
  ])("while %s", (_, isWaiting) => {
    it.for([
      ["stop", POLITE],
      ["stop", PROMPT],
      ["kill --signal TERM", PROMPT],
      ["stop --service", PROMPT],
    ] as const)(
      "podman %s signals a Job and fails it (%#)",
      async ([command, script], { skip }) => {
        const hasOption = !/^(4\.|5\.[0-7]\.|5\.8\.[01]\b)/.test(service.found.version);
        skip(command.includes("--service") && !hasOption, "Podman's unit uses it since 5.8.2");
        const id = await run(script);
        const ending = isWaiting ? endOf(id) : undefined;
        await service.podman(...command.split(" "), id);
        expect(await (ending ?? endOf(id))).toMatchObject(STOPPED);
      },
    );

    it("the agent's stop sends one signal", async () => {
      const id = await run(POLITE);
      await Promise.all([isWaiting && connect().wait(id, forever), connect().stop(id, 30)]);
      expect(await endOf(id)).toMatchObject(STOPPED);
    });
  });

  it.each(["ConmonPid", "Pid"])(
    "a signal to its %s, as from systemd, fails a Job",
    async (field) => {
      const id = await run(PROMPT);
      await service.shell(`kill $(podman inspect --format {{.State.${field}}} ${id})`);
      expect(await endOf(id)).toMatchObject(STOPPED);
    },
  );

  it.for([[], ["STOPSIGNAL SIGTERM"]])(
    "a signal that is no stop leaves the exit code (%j)",
    async (changes) => {
      const id = await run(POLITE, { image: await service.imageWith(changes) });
      await service.podman("kill", "--signal", "USR1", id);
      expect(await endOf(id)).toEqual({ ...FINISHED, output: ["ready", "USR1"] });
    },
  );

  it("a stop sends the image's own signal", async () => {
    const id = await run(POLITE, { image: await service.imageWith(["STOPSIGNAL SIGUSR1"]) });
    await service.podman("stop", id);
    expect(await endOf(id)).toMatchObject({ code: 138, output: ["ready", "USR1", NOTICE] });
  });

  it("a Job that podman rm --force removes has no exit code 0", async () => {
    const id = await run(PROMPT);
    const [end] = await Promise.all([
      connect().wait(id, forever),
      service.podman("rm", "--force", id),
    ]);
    expect(end).toMatchObject({ phase: "exited" });
    expect(end).not.toMatchObject({ exit: { exitCode: 0 } });
  });

  it("a Job that podman restart has started again is signalled and fails again", async () => {
    const id = await run(POLITE);
    await service.podman("restart", id);
    await expect.poll(() => connect().outputTail(id, 1000), POLL).toMatch(/TERM.*ready/s);
    await service.podman("stop", id);
    const output = ["ready", "TERM", "ready", "TERM", NOTICE, NOTICE];
    expect(await endOf(id)).toMatchObject({ code: 143, output });
  });

  it("a second start leaves a running Job as it is", async () => {
    const id = await run(PROMPT);
    await connect().start(id);
    await service.podman("stop", id);
    expect(await endOf(id)).toMatchObject(STOPPED);
  });

  it("a service is process 1", async () => {
    const id = await run(`echo $$; ${PROMPT}`, { isService: true });
    await service.podman("stop", id);
    expect(await endOf(id)).toMatchObject({ code: 0, output: ["1", "ready", "TERM"] });
  });

  describe("an image that is listed in imagesWithoutInit", () => {
    const image = `${WITHOUT_INIT}:1`;
    beforeAll(async () => void (await service.podman("tag", IMAGE, image)));

    it("runs a Job as process 1", async () => {
      expect(await endOf(await run("echo $$", { image }))).toEqual({ ...FINISHED, output: ["1"] });
    });

    it.each([0, 3])("keeps the exit code %i of a script that signals its group", async (code) => {
      const id = await run(`trap "kill 0" EXIT; sleep 600 & echo ready; exit ${code}`, { image });
      expect(await endOf(id)).toEqual({ code, isInterrupted: false, output: ["ready"] });
    });

    it.each(["stop", "kill --signal TERM"])(
      "shows podman %s since version 4.7",
      async (command) => {
        const isInterrupted = !/^4\.[0-6]\./.test(service.found.version);
        const id = await run(PROMPT, { image });
        await service.podman(...command.split(" "), id);
        expect(await endOf(id)).toEqual({ code: 0, isInterrupted, output: ["ready", "TERM"] });
      },
    );

    it.each([[["absent"]], [["/bin"]], [[]]])("never starts the command %j", async (command) => {
      await expect(start({ image, command })).rejects.toMatchObject({ code: "neverStarted" });
    });
  });

  it("a Job runs the command line that Podman gives a service", async () => {
    const echo = (word: string) => ["/bin/sh", "-c", `echo ${word} "$0" "$@"`];
    const changes = [`ENTRYPOINT ${JSON.stringify(echo("image"))}`, 'CMD ["default"]'];
    const image = await service.imageWith(changes);
    const cases: [Options, string][] = [
      [{}, "image default"],
      [{ command: ["a  b", "", "c"] }, "image a  b  c"],
      [{ entrypoint: echo("own") }, "own /bin/sh"],
      [{ entrypoint: echo("own"), command: ["a"] }, "own a"],
      [{ entrypoint: [], command: echo("alone") }, "alone /bin/sh"],
    ];
    for (const [options, line] of cases) {
      for (const isService of [true, false]) {
        const id = await start({ image, isService, ...options });
        expect(await endOf(id)).toEqual({ ...FINISHED, output: [line] });
      }
    }
  });

  it.each([
    [["absent"], 'cannot run "absent": No such file or directory'],
    [["/bin"], 'cannot run "/bin": Permission denied'],
    [[], "no command: give the Job one, or use an image that has one"],
  ])("the command %j never starts", async (command, message) => {
    const state = await connect().wait(await start({ command }), forever);
    expect(state).toMatchObject({ exit: { kind: "neverStarted", message } });
  });

  it("a script that calls an unknown command has started", async () => {
    expect(await endOf(await run("absent"))).toMatchObject({ code: 127 });
  });

  it.each([true, false])(
    "the home is writable after a restart (service: %s)",
    async (isService) => {
      const id = await run("echo >$HOME/file && echo writable", { isService });
      await endOf(id);
      await connect().start(id);
      expect(await endOf(id)).toMatchObject({ code: 0, output: ["writable", "writable"] });
    },
  );

  it("an unknown image is the Job's fault", async () => {
    const starting = start({ image: "localhost/absent:1", command: ["sh"] });
    await expect(starting).rejects.toMatchObject({ code: "neverStarted" });
  });

  it("a link in the image does not lead the init's copy into a mount", async () => {
    const source = join(service.folder, "offered");
    mkdirSync(source);
    const image = await service.imageWith([], (root) =>
      symlinkSync("/data/copy", join(root, ".mesh-init")),
    );
    const mounts = [{ source, target: "/data", readOnly: false }];
    const id = await run("echo ready", { image, mounts });
    expect(await endOf(id)).toMatchObject(FINISHED);
    expect([readdirSync(source), existsSync("/data/copy")]).toEqual([[], false]);
  });

  it.each([true, false])("the probe passes and cleans up (init: %s)", async (hasInit) => {
    await connect(hasInit ? [] : "all").probeStart?.();
    expect(await service.podman("ps", "--all")).not.toContain("mesh-probe");
  });

  it("a container that is being stopped still runs", async () => {
    const id = await run("trap '' TERM; echo ready; sleep 600");
    const stopping = service.podman("stop", "--time", "600", id);
    const status = () => service.podman("inspect", "--format", "{{.State.Status}}", id);
    await expect.poll(status, POLL).toContain("stopping");
    expect(await connect().inspect(id)).toMatchObject({ phase: "running" });
    await Promise.all([service.podman("kill", id), stopping]);
  });

  it("a power failure interrupts running containers, but not a finished one", async () => {
    const [running, finished] = [await run(POLITE), await run("echo ready; sleep 0.5")];
    const restarted = await run(PROMPT);
    await service.podman("restart", restarted);
    await service.podman("wait", finished);
    await service.crash();
    expect(await endOf(running)).toMatchObject({ code: 0, isInterrupted: true });
    expect(await endOf(restarted)).toMatchObject({ code: 0, isInterrupted: true });
    expect(await endOf(finished)).toMatchObject(FINISHED);
  });
});

describe.skipIf(!MESH_TEST_PODMAN).each(programs)("%s with other defaults", (program) => {
  it.each([
    'init = true\ninit_path = "/usr/bin/tini-static"',
    'pidns = "host"',
    'utsns = "host"',
    "read_only = true",
  ])("tells a stopped Job from a finished one with %j", async (defaults) => {
    service = await startPodman(program, defaults);
    onTestFinished(service.stop);
    expect(await endOf(await run("echo ready"))).toMatchObject(FINISHED);
    const id = await run(PROMPT);
    await service.podman("stop", id);
    expect(await endOf(id)).toMatchObject(STOPPED);
  });
});
