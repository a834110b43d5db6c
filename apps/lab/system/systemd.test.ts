import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { connectMachines, importMachineImage, type Machine, startMachine } from "../src/machine.ts";
import { eventually, needProgram } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import {
  enableTls,
  type Guide,
  installAgent,
  installPrograms,
  installServer,
  OPERATOR_TOKEN,
  SERVER_NAME,
} from "./installation.ts";
import { installPodman, installUserUnit, podmanMounts, podmanPrefix } from "./podman-machine.ts";
import { services, untilExists } from "./scenario.ts";

const socket = services.MESH_TEST_DOCKER_SOCKET;
const archive = process.env.MESH_TEST_SYSTEMD_ROOT;

const IMAGE = "docker.io/library/busybox:1.36";
const AUTHORITY = "/etc/mesh/ca.pem";
const OPERATOR = {
  MESH_SERVER: `https://${SERVER_NAME}:7373`,
  MESH_TOKEN: OPERATOR_TOKEN,
  NODE_EXTRA_CA_CERTS: AUTHORITY,
};

const cleanups: (() => Promise<void>)[] = [];
let guide: Guide;
/** Runs the server and a node. */
let web1: Machine;
let web2: Machine;
let joinToken: string;

const operate = (script: string): Promise<string> => web1.run(script, OPERATOR);
const until = (script: string): Promise<string> =>
  eventually(script, () => operate(script), { everyMs: 1000 });

async function untilReady(node: string, isReady: boolean): Promise<void> {
  const probe = async (): Promise<true | undefined> => {
    const { ready } = JSON.parse(await operate(`mesh describe node ${node} -o json`));
    return ready === isReady || undefined;
  };
  await eventually(`${node} to have ready ${isReady}`, probe, { everyMs: 1000 });
}

/** Replaces the offers in the agent's file, and waits until the restarted agent offers `folder`. */
async function offer(machine: Machine, lines: string, folder: string): Promise<void> {
  const edit = `
    sed -i '/^offers:/,$d' /etc/mesh/agent.yaml
    echo "$POLICY" >>/etc/mesh/agent.yaml
    systemctl restart mesh-agent`;
  await machine.run(edit, { POLICY: lines });
  const node = (await machine.run("hostname")).trim();
  await until(`mesh describe node ${node} | grep -w ${folder}`);
}

async function bootMachines(prefix: string): Promise<void> {
  const image = await importMachineImage(socket as string, archive as string);
  cleanups.push(image.stop);
  const busybox = await needProgram("busybox", "busybox-static");
  const mounts = { "/usr/local": prefix, "/opt/image/bin/busybox": busybox, ...podmanMounts };
  const boot = async (hostname: string): Promise<Machine> => {
    const machine = await startMachine(image, { hostname, mounts });
    cleanups.push(machine.stop);
    await machine.run(`
      useradd --create-home --uid 1000 joe
      cd /opt/image
      for name in $(bin/busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done
      tar c . | docker import - ${IMAGE}`);
    return machine;
  };
  web1 = await boot("web-1");
  web2 = await boot("web-2");
  await connect();
}

async function connect(): Promise<void> {
  for (const machine of [web1, web2])
    await machine.run(`echo 192.0.2.1 ${SERVER_NAME} >>/etc/hosts`);
  await connectMachines([
    { machine: web1, address: "192.0.2.1" },
    { machine: web2, address: "192.0.2.2" },
  ]);
}

async function installFleet(): Promise<void> {
  await installServer(web1, guide);
  const [, check = ""] = guide("Start the server");
  await until(check.replace("…", OPERATOR_TOKEN));
  const authority = await enableTls(web1, guide);
  for (const machine of [web1, web2]) await machine.write(AUTHORITY, authority);
  joinToken = /MESH_JOIN_TOKEN=(\S+)/.exec(await until("mesh node token"))?.[1] ?? "";
  for (const [node, machine] of Object.entries({ "web-1": web1, "web-2": web2 })) {
    await machine.write("/etc/mesh/agent.env", `NODE_EXTRA_CA_CERTS=${AUTHORITY}\n`);
    await installAgent(machine, guide("Add a node"), (config) =>
      config.replace("web-1", node).replace("TOKEN", joinToken),
    );
  }
  for (const node of ["web-1", "web-2"]) await untilReady(node, true);
}

async function printJournals(): Promise<void> {
  for (const machine of [web1, web2]) {
    console.error(await machine?.run("journalctl | sed -n /mesh-/p | tail -n 40"));
  }
}

describe.skipIf(socket === undefined || archive === undefined)("a fleet under systemd", () => {
  beforeAll(async () => {
    const folder = await temporaryFolder("systemd");
    cleanups.push(() => removeFolder(folder));
    const installed = await installPrograms(folder);
    guide = installed.guide;
    await bootMachines(installed.prefix);
    await installFleet().catch(async (error: unknown) => {
      await printJournals();
      throw error;
    });
  });

  beforeEach(({ onTestFailed }) => onTestFailed(printJournals));

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  it("starts from the guide's commands, and no unit crashes or has a faulty line", async () => {
    expect(await web1.run("ss -Hltn sport = :7373")).toContain("0.0.0.0:7373");
    const restarts = "systemctl show --value --property=NRestarts";
    expect(await web1.run(`${restarts} mesh-server`)).toBe("0\n");
    for (const machine of [web1, web2]) {
      expect(await machine.run(`${restarts} mesh-agent`)).toBe("0\n");
    }
    const units = "/usr/local/lib/node_modules/@mesh/agent/docs/operate/*.service";
    expect(await web1.run(`systemd-analyze verify ${units} 2>&1`)).toBe("");
  });

  it("gives a container its secret, its claim, and folders in /home and /tmp", async () => {
    await web1.run(`
      install -d -m 700 -o joe /home/joe/notes /tmp/outbox
      echo note >/home/joe/notes/today`);
    const policy = `offers:
      folders:
        notes: {path: /home/joe/notes, uid: 1000}
        outbox: {path: /tmp/outbox, writable: true}`;
    await offer(web1, policy, "outbox");
    const folders = "--folder notes:/notes:ro --folder outbox:/outbox";
    await operate(`mesh run ${folders} ${IMAGE} -- cp /notes/today /outbox`);
    expect(await web1.run("cat /tmp/outbox/today")).toBe("note\n");

    await operate("printf hunter2 | mesh secret set password");
    const copy = "cp /run/secrets/password /data && wc -c </data/password";
    const run = `mesh run --secret password -v data:/data ${IMAGE} -- sh -c '${copy}'`;
    expect(await operate(run)).toBe("7\n");
  });

  it("lets a raw-exec Job use /home and /tmp, also across a restart of its agent", async () => {
    await web2.write("/etc/mesh/agent-joe.env", `NODE_EXTRA_CA_CERTS=${AUTHORITY}\n`);
    await installAgent(web2, guide("Add a node without containers"), (config) =>
      config.replaceAll("web-1", "web-2").replace("TOKEN", joinToken),
    );
    await untilReady("web-2-joe", true);
    const work = `id -un >>/tmp/draft; ${untilExists("/tmp/go")}; mv /tmp/draft /home/joe/report`;
    await web1.write("/root/crontab", `0 3 29 2 * ${work}\n`);
    await operate("mesh import crontab crontab --on host=web-2 --agent-user >report.yaml");
    const name = /^name: (.+)$/m.exec(await operate("cat report.yaml"))?.[1];
    await operate(`mesh apply -f report.yaml; mesh trigger ${name} --id a`);
    await eventually("the Job's start", () => web2.run("test -s /tmp/draft"), { everyMs: 500 });
    await web2.run("systemctl restart mesh-agent-raw-exec@joe; touch /tmp/go");
    await operate(`mesh trigger ${name} --id a --wait`);
    expect(await web2.run("cat /home/joe/report")).toBe("joe\n");
  });

  it("archives a host folder from an imported crontab while another engine is down", async () => {
    const [crontab = "", importLine = "", , apply = ""] = guide(
      "Back up a host folder",
      "import-hosts.md",
    );
    await web1.write("/root/backup.cron", crontab);
    const printed = await operate(`exec 2>&1; ${importLine}`);
    const policy = /^offers:.*/ms.exec(printed)?.[0] ?? printed;
    // Both nodes offer the folders, so that only the engine decides between them.
    for (const machine of [web1, web2]) {
      await machine.run(`
        install -d -m 700 -o joe /srv/photos /var/backups/photos
        hostname >/srv/photos/cat.jpg`);
      await offer(machine, policy, "srv-photos");
    }
    // Otherwise the socket unit would start the engine for the agent's next request.
    await web2.run("systemctl stop docker.socket docker");
    await untilReady("web-2", false);

    await operate(apply);
    const unpack = "ls /var/backups/photos/*.tgz | tail -n 1 | xargs tar xzOf";
    expect(await web1.run(unpack)).toBe("web-1\n");
    expect(await web2.run("ls /var/backups/photos")).toBe("");
    expect(await operate("! mesh status --check")).toMatch(/web-2 has been unable to run work/);

    await web2.run("systemctl start docker");
    await untilReady("web-2", true);
  });

  it("serves on 0.0.0.0 under a unit that forbids listing the network interfaces", async () => {
    await web1.run(`
      sed -i '/^RestrictAddressFamilies=/s/ AF_NETLINK//' /etc/systemd/system/mesh-server.service
      systemctl daemon-reload
      systemctl restart mesh-server`);
    await until("mesh version --with-server");
    expect(await web1.run("systemctl show --value --property=NRestarts mesh-server")).toBe("0\n");
  });

  describe.skipIf(podmanPrefix === undefined)("on Podman", () => {
    beforeAll(async () => {
      await installPodman(web2, "/opt/image", IMAGE);
      await web2.run(guide("Prepare Podman").join("\n"));
      const settings = "MESH_ENGINE_SOCKET=/run/podman/podman.sock";
      await web2.run(`echo ${settings} >>/etc/mesh/agent.env; systemctl restart mesh-agent`);
      await until("mesh describe node web-2 | grep podman");
    });

    /** Starts a Job that prints its stop signal and exits with 0, and returns its container's id. */
    async function startPolite(name: string): Promise<string> {
      const script = `trap "echo TERM; exit 0" TERM; touch /dev/shm/up; ${untilExists("/dev/shm/done")}`;
      const options = `--detach --name ${name} --retries 0 --on mesh/engine=podman`;
      await operate(`mesh run ${options} ${IMAGE} -- sh -c '${script}'`);
      const find = `id=$(podman ps -qf name=${name}); podman exec $id test -e /dev/shm/up; echo $id`;
      return (await eventually(name, () => web2.run(find), { everyMs: 500 })).trim();
    }

    const finish = (id: string) => web2.run(`podman exec --detach ${id} touch /dev/shm/done`);

    const outcomeOf = (name: string): Promise<string> =>
      eventually(`the end of ${name}`, async () => {
        const { job, tasks } = JSON.parse(await operate(`mesh describe job ${name} -o json`)).state;
        return job.completedAt && `${job.status} ${tasks[0].exitCode}`;
      });

    const STOPPED_GENTLY = ["failed 143", "TERM\n"];
    const outputOf = (name: string): Promise<string> => until(`mesh logs ${name} | grep TERM`);

    it("fails a Job that a restart of Podman's unit stops, but not the next one", async () => {
      await startPolite("upgraded");
      await web2.run("systemctl restart podman.service podman-restart");
      expect([await outcomeOf("upgraded"), await outputOf("upgraded")]).toEqual(STOPPED_GENTLY);
      await finish(await startPolite("next"));
      expect(await outcomeOf("next")).toBe("succeeded 0");
    });

    it("fails a Job that Podman's user unit stops at root's logout", async () => {
      await installUserUnit(web2);
      await startPolite("logout");
      await web2.run(`
        systemctl start user@0
        XDG_RUNTIME_DIR=/run/user/0 systemctl --user start podman-restart
        systemctl stop user@0`);
      expect([await outcomeOf("logout"), await outputOf("logout")]).toEqual(STOPPED_GENTLY);
    });

    it("tells a finished Job from a stopped one after the agent was down", async () => {
      const id = await startPolite("finished");
      await startPolite("stopped");
      await web2.run("systemctl stop mesh-agent");
      await finish(id);
      await web2.run(
        `podman wait ${id}; systemctl restart podman-restart; systemctl start mesh-agent`,
      );
      expect(await outcomeOf("finished")).toBe("succeeded 0");
      expect([await outcomeOf("stopped"), await outputOf("stopped")]).toEqual(STOPPED_GENTLY);
    });

    /** The slow unit would delay the stop of an agent that had systemd's default dependencies. */
    async function rebootDuring(name: string, manager: string): Promise<string[]> {
      await web2.run(`
        sed -i '/^cgroup_manager/s/".*"/"${manager}"/' /etc/podman.conf
        systemctl restart podman.service podman-restart
        systemd-run --remain-after-exit -p After=multi-user.target -p 'ExecStop=sleep 5' true`);
      await startPolite(name);
      await web2.reboot();
      await connect();
      return [await outcomeOf(name), await outputOf(name)];
    }

    const MANAGERS = ["systemd", "cgroupfs"];

    it.each(MANAGERS)("signals and fails a Job at a reboot, with %s cgroups", async (manager) => {
      expect(await rebootDuring(manager, manager)).toEqual(STOPPED_GENTLY);
    });

    describe("with the image in imagesWithoutInit", () => {
      beforeAll(async () => {
        await web2.run(`
          printf '\\nimagesWithoutInit: [busybox]\\n' >>/etc/mesh/agent.yaml
          systemctl restart mesh-agent`);
      });

      it("runs a Job as process 1", async () => {
        const options = "--detach --name first --retries 0 --on mesh/engine=podman";
        await operate(`mesh run ${options} ${IMAGE} -- sh -c 'trap "kill 0" EXIT; test $$ = 1'`);
        expect(await outcomeOf("first")).toBe("succeeded 0");
      });

      it.each(MANAGERS)("signals and fails a Job at a reboot, with %s cgroups", async (manager) => {
        const failed = expect.stringMatching(/^failed/);
        expect(await rebootDuring(`listed-${manager}`, manager)).toEqual([failed, "TERM\n"]);
      });
    });
  });
});
