import { randomUUID } from "node:crypto";
import { eventually, execute, needProgram, type Stoppable } from "./service-process.ts";

// A machine is a container with systemd as PID 1 and a Docker Engine of its own.

export interface Shell {
  /** Runs a Bash script as root and returns its standard output. Throws if a command fails. */
  readonly run: (script: string, environment?: Readonly<Record<string, string>>) => Promise<string>;
  /** Writes a file, and creates its folder. */
  readonly write: (path: string, text: string) => Promise<void>;
}

export interface Machine extends Shell, Stoppable {
  /** Shuts down in order and boots again, without its cable and its entries in /etc/hosts. */
  readonly reboot: () => Promise<void>;
  /** The process id of its systemd, as this process sees it. */
  readonly pid: () => number;
}

/** A root file system that was imported into the lab's engine. */
export interface MachineImage extends Stoppable {
  readonly socket: string;
  readonly name: string;
}

/** These would change or wait for the kernel, devices and clock that the container shares. */
const MASKED_UNITS = [
  "console-getty.service",
  "dev-hugepages.mount",
  "getty.target",
  "proc-sys-fs-binfmt_misc.automount",
  "proc-sys-fs-binfmt_misc.mount",
  "sys-fs-fuse-connections.mount",
  "sys-kernel-config.mount",
  "sys-kernel-debug.mount",
  "sys-kernel-tracing.mount",
  "systemd-binfmt.service",
  "systemd-journald-audit.socket",
  "systemd-logind.service",
  "systemd-modules-load.service",
  "systemd-pstore.service",
  "systemd-random-seed.service",
  "systemd-remount-fs.service",
  "systemd-sysctl.service",
  "systemd-timesyncd.service",
  "systemd-udevd.service",
  "timers.target",
];

/**
 * The engine mounts the cgroups and /proc/sys read-only. What becomes writable here belongs to the
 * container's own cgroup and network namespaces. Mounts are shared, as on a real machine.
 */
const BOOT = `
for unit in ${MASKED_UNITS.join(" ")}; do ln -sf /dev/null /etc/systemd/system/$unit; done
echo "127.0.1.1 $(hostname)" >>/etc/hosts
mkdir -p /etc/docker
echo '{"iptables": false}' >/etc/docker/daemon.json
for path in $(findmnt -Rnlo TARGET /sys/fs/cgroup); do mount -o remount,bind,rw "$path"; done
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,rw /proc/sys/net
mount --make-rshared /
exec /lib/systemd/systemd
`;

/** Imports the archive that `provide_systemd_root` in `.ci/tools` builds. */
export async function importMachineImage(socket: string, archive: string): Promise<MachineImage> {
  const name = `mesh-lab-machine:${randomUUID()}`;
  await docker(socket, ["import", archive, name]);
  return { socket, name, stop: async () => void (await docker(socket, ["rmi", "-f", name])) };
}

/**
 * Boots a machine that has this process's Node.js and no network. `mounts` maps paths in the
 * machine to paths here, which it can only read.
 */
export async function startMachine(
  { socket, name }: MachineImage,
  options: { readonly hostname: string; readonly mounts: Readonly<Record<string, string>> },
): Promise<Machine> {
  const mounts = Object.entries({ "/usr/bin/node": process.execPath, ...options.mounts });
  const created = await docker(socket, [
    "create",
    `--hostname=${options.hostname}`,
    "--network=none",
    "--cgroupns=private",
    // Not privileged: it gets no devices, and cannot load modules or set the clock.
    ...["SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE"].map((capability) => `--cap-add=${capability}`),
    // The default profiles forbid the mounts and keyrings that systemd and runc need.
    "--security-opt=apparmor=unconfined",
    "--security-opt=seccomp=unconfined",
    "--env=container=docker",
    "--tmpfs=/run:exec,mode=755",
    // One overlay file system cannot be the upper layer of another.
    "--volume=/var/lib/docker",
    ...mounts.map(([target, source]) => `--volume=${source}:${target}:ro`),
    name,
    "sh",
    "-ec",
    BOOT,
  ]);
  const id = created.trim();
  const stop = async (): Promise<void> => void (await docker(socket, ["rm", "-fv", id]));
  const run: Machine["run"] = (script, environment = {}) => {
    const variables = Object.entries(environment).map(([key, value]) => `--env=${key}=${value}`);
    const shell = ["bash", "-eo", "pipefail", "-c", script];
    return docker(socket, ["exec", "--workdir=/root", ...variables, id, ...shell]);
  };
  let pid = 0;
  const boot = async (): Promise<void> => {
    await docker(socket, ["start", id]);
    const isUp = "systemctl is-active multi-user.target; systemctl is-active docker";
    await eventually(`${options.hostname} to boot`, () => run(isUp), { everyMs: 500 });
    pid = Number(await docker(socket, ["inspect", "--format={{.State.Pid}}", id]));
  };
  const reboot = async (): Promise<void> => {
    // This signal asks systemd to power off.
    await docker(socket, ["kill", "--signal=SIGRTMIN+4", id]);
    await docker(socket, ["wait", id]);
    await boot();
  };
  try {
    await boot();
    return { ...shellOf(run), reboot, pid: () => pid, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

export function shellOf(run: Shell["run"]): Shell {
  const script = 'mkdir -p "$(dirname "$FILE")"; printf %s "$TEXT" >"$FILE"';
  return { run, write: async (FILE, TEXT) => void (await run(script, { FILE, TEXT })) };
}

/** Joins two machines with a virtual cable, of which neither end is in this process's network. */
export async function connectMachines(
  ends: readonly [first: CableEnd, second: CableEnd],
): Promise<void> {
  const [first, second] = ends.map(({ machine }) => String(machine.pid())) as [string, string];
  const peer = ["peer", "name", "lan0", "netns", second];
  const ip = await needProgram("ip", "iproute2");
  await execute(ip, ["link", "add", "lan0", "netns", first, "type", "veth", ...peer]);
  for (const { machine, address } of ends) {
    await machine.run(`ip address add ${address}/24 dev lan0; ip link set lan0 up`);
  }
}

interface CableEnd {
  readonly machine: Machine;
  readonly address: string;
}

async function docker(socket: string, words: readonly string[]): Promise<string> {
  const program = await needProgram("docker", "docker.io");
  try {
    return (await execute(program, ["--host", `unix://${socket}`, ...words])).stdout;
  } catch (error) {
    const { message, stdout } = error as { message: string; stdout: string };
    throw new Error(`${message}\n${stdout}`);
  }
}
