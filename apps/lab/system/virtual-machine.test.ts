import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type Shell, shellOf } from "../src/machine.ts";
import { eventually, execute, freePort, startService } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { startVirtualMachine } from "../src/virtual-machine.ts";
import { type Guide, installAgent, installPrograms, OPERATOR_TOKEN } from "./installation.ts";

const archive = process.env.MESH_TEST_VIRTUAL_ROOT;

const IMAGE = "docker.io/library/busybox:1.36";
const AS_JOE = "sudo -iu joe XDG_RUNTIME_DIR=/run/user/1000";
const IMPORT_AS_JOE = `${AS_JOE} podman import /opt/image.tar ${IMAGE}`;
const REMOVE_AGENTS = "systemctl stop 'mesh-agent*'; rm -rf /var/lib/mesh /home/joe/mesh*";
const OFFERS = `offers:
  folders:
    labelled: {path: /srv/labelled, writable: true}
    private: {path: /srv/private}
`;

const cleanups: (() => Promise<void>)[] = [];
let guide: Guide;
let machine: Shell;
let operator: Shell;
let serverUrl: string;
let joinToken: string;

const until = (script: string, shell = operator) =>
  eventually(script, () => shell.run(script), { seconds: 180, everyMs: 2000 });

/**
 * Starts the server, and returns a shell with `mesh`. Neither runs in the virtual machine, because
 * each emulated `mesh` would take the only processor from the agent for many seconds.
 */
async function startServer(prefix: string, folder: string): Promise<Shell> {
  const server = await startService({
    command: join(prefix, "bin/mesh-server"),
    arguments: [],
    logFile: join(folder, "server.log"),
    environment: {
      MESH_DATA_DIR: join(folder, "server"),
      MESH_OPERATOR_TOKEN: OPERATOR_TOKEN,
      MESH_PORT: new URL(serverUrl).port,
    },
  });
  cleanups.push(server.stop);
  const PATH = `${prefix}/bin:${process.env.PATH}`;
  return shellOf(async (script, environment) => {
    const env = { PATH, MESH_SERVER: serverUrl, MESH_TOKEN: OPERATOR_TOKEN, ...environment };
    const running = execute("bash", ["-eo", "pipefail", "-c", script], { cwd: folder, env });
    running.child.stdin?.end();
    return (await running).stdout;
  });
}

/** Returns the output of a Job, whether or not it succeeds. Only one node is ready at a time. */
const outputOf = (options: string, SCRIPT: string) =>
  operator.run(
    `timeout 200 mesh run --retries 0 --cpu-limit none ${options} ${IMAGE} -- sh -c "$SCRIPT" || :`,
    { SCRIPT },
  );

/** Follows a section of the guide, and returns a function that takes the node out again. */
async function addNode(section: string, node: string, settings = "") {
  // A section that failed to start leaves its agent, whose restarts would starve the machine.
  await machine.run(REMOVE_AGENTS);
  await installAgent(machine, guide(section), (config) =>
    config
      .replace(/web-1\S*/, node)
      .replace(/https:.*/, serverUrl)
      .replace("TOKEN", joinToken)
      .replace(/^engine:.*/m, (line) => (settings.startsWith("engine:") ? "" : line))
      .concat(settings),
  );
  await until(`mesh describe node ${node} -o json | grep '"ready": *true'`);
  return async () => {
    await operator.run(`mesh cordon ${node}`);
    await machine.run(REMOVE_AGENTS);
  };
}

/**
 * Emulation is too slow to reach the journal's default rate limit, so the limit is lowered. Podman
 * can take longer to start than an agent waits, so its service is kept running.
 */
const PREPARE = `
  mkdir -p /etc/containers/containers.conf.d
  printf '[engine]\\nservice_timeout = 0\\n' >/etc/containers/containers.conf.d/lab.conf
  printf 'RateLimitBurst=200\\n' >>/etc/systemd/journald.conf
  systemctl restart systemd-journald
  useradd --create-home --uid 1000 joe
  install -d -m 777 /srv/labelled /srv/private
  echo hidden >/srv/private/file
  chcon -t container_file_t /srv/labelled
  mkdir -p image/bin image/etc
  cp /bin/busybox image/bin
  chroot image /bin/busybox --install -s /bin
  tar cf /opt/image.tar -C image .`;

/** The tests that every engine must pass. */
function itRunsOrdinaryJobs(node: string, engine = node) {
  it("gives a confined Job its account, home, secret and claim, and all its output", async () => {
    const script = `exec 2>&1; cut -d: -f3 /proc/self/attr/current; whoami; touch ~/file
      cp /run/secrets/password /data; cat /data/password; echo; seq 3000`;
    const lines = (await outputOf(`--secret password -v ${node}:/data`, script)).split("\n");
    expect.soft(lines.slice(0, 4)).toEqual(["container_t", "mesh", "hunter2", "1"]);
    expect(lines.filter((line) => /^\d+$/.test(line))).toHaveLength(3000);
  });

  it("keeps the characters of a long line", async () => {
    const output = await outputOf(
      "",
      "seq 6000 | while read i; do printf 日; done; echo; echo end",
    );
    expect(output).toBe(`${"日".repeat(6000)}\nend\n`);
  });

  it("lets a module read its file and write to its volume", async () => {
    const digest = await machine.run(
      `${engine} image inspect -f '{{index .RepoDigests 0}}' ${IMAGE}`,
    );
    const [etc, data] = [`/etc/mesh/${node}`, `/var/lib/mesh/${node}`];
    const resources = [
      { type: "directory", path: etc },
      { type: "directory", path: data },
      { type: "file", path: `${etc}/file`, content: "setting" },
      {
        type: "container",
        name: `${node}-copy`,
        image: IMAGE.replace(/:.*/, digest.trim().replace(/.*@/, "@")),
        command: ["sh", "-c", 'cp /config/file /data; echo "$(whoami) read $(cat /data/file)"'],
        volumes: [
          { source: etc, target: "/config", readOnly: true },
          { source: data, target: "/data" },
        ],
        "run-once": true,
      },
    ];
    await operator.write("module.json", JSON.stringify({ module: node, version: 1, resources }));
    await operator.run(`mesh apply -f module.json; mesh assign ${node} --node ${node}`);
    const logs = `mesh logs module ${node} --container ${node}-copy | grep ' read '`;
    expect(await until(logs)).toContain("mesh read setting");
  });

  it("leaves the labels of offered folders to the host's owner", async () => {
    const folders = "--folder labelled:/labelled --folder private:/private:ro";
    const output = await outputOf(folders, `echo done >/labelled/${node}; cat /private/file`);
    expect(output).toBe("cat: can't open '/private/file': Permission denied\n");
    expect(await machine.run(`cat /srv/labelled/${node}`)).toBe("done\n");
  });
}

describe.skipIf(archive === undefined)("a node with cgroup v2 and SELinux", () => {
  beforeAll(async () => {
    const folder = await temporaryFolder("virtual");
    cleanups.push(() => removeFolder(folder));
    const installed = await installPrograms(folder);
    guide = installed.guide;
    const sharedPort = await freePort();
    serverUrl = `http://127.0.0.1:${sharedPort}`;
    operator = await startServer(installed.prefix, folder);
    const started = await startVirtualMachine({
      ...installed,
      archive: archive as string,
      folder,
      sharedPort,
    });
    cleanups.push(started.stop);
    machine = started;
    await machine.run(PREPARE);
    joinToken = /MESH_JOIN_TOKEN=(\S+)/.exec(await until("mesh node token"))?.[1] ?? "";
    await operator.run("printf hunter2 | mesh secret set password");
  });

  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => console.error(await machine.run("journalctl -n 20 -u 'mesh-*'"))),
  );

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  describe("on Podman", () => {
    beforeAll(async () => {
      await machine.run(`${guide("Prepare Podman")[0]}podman import /opt/image.tar ${IMAGE}`);
      return addNode("Add a node", "podman", OFFERS);
    });

    itRunsOrdinaryJobs("podman");
  });

  describe("on rootless Podman", () => {
    beforeAll(async () => {
      const remove = await addNode("Add a node on rootless Podman", "rootless", OFFERS);
      await machine.run(IMPORT_AS_JOE);
      return remove;
    });

    itRunsOrdinaryJobs("rootless", `${AS_JOE} podman`);

    it("fails a Job that exits with 0 when its user's systemd stops", async () => {
      const script = 'trap "exit 0" TERM; touch /labelled/up; sleep 600 & wait';
      const options = "--detach --name logout --folder labelled:/labelled";
      await outputOf(options, script);
      await until("test -e /srv/labelled/up", machine);
      await machine.run("systemctl stop user@1000; systemctl start user@1000");
      const ended = "mesh describe job logout -o json >job; grep -q completedAt job; cat job";
      expect(JSON.parse(await until(ended)).state.job.status).toBe("failed");
    });
  });

  describe("on rootless Docker", () => {
    const docker = `${AS_JOE} docker --host unix:///run/user/1000/docker.sock`;
    beforeAll(async () => {
      await machine.run(`
        loginctl enable-linger joe
        systemctl start user@1000
        ${AS_JOE} systemd-run --user --unit docker -p Delegate=yes -p Restart=always \
          /usr/share/docker.io/contrib/dockerd-rootless.sh --iptables=false --ip6tables=false`);
      await until(`${docker} import /opt/image.tar ${IMAGE}`, machine).catch(async (cause) => {
        throw new Error(await machine.run("journalctl -n 40 _UID=1000"), { cause });
      });
      const engine = "engine: {kind: docker, socket: /run/user/1000/docker.sock}";
      return addNode("Add a node on rootless Podman", "rootless-docker", engine);
    });

    afterAll(() => machine.run(`${AS_JOE} systemctl --user stop docker`));

    it("gives a Job its secret and claim, but no capability", async () => {
      const script = `exec 2>&1; touch ~/file; cp /run/secrets/password /data
        grep CapEff /proc/self/status; cat /data/password`;
      const output = await outputOf("--secret password -v rootless-docker:/data", script);
      expect(output).toMatch(/^CapEff:\s+0+\nhunter2\n$/);
      const owner = "find /home/joe/mesh -path '*/rootless-docker/password' -printf %u";
      expect(await machine.run(owner)).toBe("joe");
    });

    it("keeps the uid of a Job that needs no private files", async () => {
      expect(await outputOf("", "id -u; whoami")).toBe("1000\nmesh\n");
    });
  });

  describe("with a root agent on rootless Podman", () => {
    const engine = "engine: {kind: podman, socket: /run/user/1000/podman/podman.sock}";
    beforeAll(async () => {
      await machine.run(`
        loginctl enable-linger joe
        systemctl start user@1000
        ${AS_JOE} systemctl --user start podman.socket
        ${IMPORT_AS_JOE}`);
      return addNode("Add a node", "unmapped", engine);
    });

    it("stops getting Jobs, and says how to fix it", async () => {
      await outputOf("--detach --name unmapped --on mesh/engine=podman", "true");
      const reason = await until("mesh describe node unmapped | grep -A9 'cannot start'");
      expect(reason).toContain("run the agent as its user");
      const { job } = JSON.parse(await operator.run("mesh describe job unmapped -o json")).state;
      expect(job.completedAt).toBeUndefined();
    });
  });

  describe("on Docker with the containerd image store", () => {
    beforeAll(async () => {
      const settings = { "selinux-enabled": true, features: { "containerd-snapshotter": true } };
      await machine.write("/etc/docker/daemon.json", JSON.stringify(settings));
      // Without this label, containers cannot run the programs of images in that store.
      const label = "context=system_u:object_r:container_file_t:s0";
      await machine.run(`
        mount -m -t tmpfs -o size=100m,${label} images /var/lib/containerd
        systemctl start containerd docker
        docker import /opt/image.tar ${IMAGE}`);
      return addNode("Add a node", "snapshots", OFFERS);
    });

    itRunsOrdinaryJobs("snapshots", "docker");

    it("notices that containerd's disk is full", async () => {
      await machine.run("! cat /dev/zero >/var/lib/containerd/filler");
      const reason = await until("mesh describe node snapshots | grep 'is full'");
      expect(reason).toContain("/var/lib/containerd");
    });
  });

  describe("under raw-exec", () => {
    beforeAll(() => addNode("Add a node without containers", "raw"));

    it("stops a process in a new session before the Job has ended", async () => {
      // The fleet still has the container nodes of the other sections.
      const options = "--detach --name daemon --on mesh/engine=raw-exec";
      await outputOf(options, "setsid -f sleep 601 >&- 2>&-; sleep 602");
      await until("pgrep -xf 'sleep 601'", machine);
      await operator.run("mesh cancel daemon; mesh drain raw");
      expect(await machine.run("pgrep -cxf 'sleep 60[12]' || :")).toBe("0\n");
    });
  });
});
