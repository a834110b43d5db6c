import { join } from "node:path";
import { type Shell, shellOf } from "./machine.ts";
import {
  eventually,
  execute,
  freePort,
  needProgram,
  type Stoppable,
  startService,
} from "./service-process.ts";

// A machine with a kernel of its own, for what a container cannot have: cgroup v2 on any host,
// SELinux, and rootless engines. It is emulated, so it needs no hardware support, but is slow.

interface VirtualMachineOptions {
  /** The archive that `provide_virtual_root` in `.ci/tools` builds. */
  readonly archive: string;
  /** Is copied to /usr/local. */
  readonly prefix: string;
  /** Holds the disk, the SSH key and the console's log. */
  readonly folder: string;
  /** A port on this machine's loopback, which also appears on the virtual machine's loopback. */
  readonly sharedPort: number;
}

/**
 * Debian's policy forbids Node.js to compile code, and containers to use their engine's pipes. So
 * it is enforced only for containers, and allows those pipes. Logins get no categories, because
 * the pipes of a rootless engine would inherit them.
 */
const SELINUX = `
seinfo -a domain -x /etc/selinux/default/policy/policy.* | grep -o '\\w*_t$' |
  grep -vx container_t | sed 's/.*/(typepermissive &)/' >/tmp/lab.cil
echo '(allow container_t domain (fifo_file (all)))' >>/tmp/lab.cil
semodule --noreload --install /tmp/lab.cil
sed -i 's/-s0:c0.c1023//' /etc/selinux/default/seusers
setfiles -F /etc/selinux/default/contexts/files/file_contexts /
`;

const BUILD_DISK = `
mkdir root
tar xpf "$ARCHIVE" --xattrs --numeric-owner -C root
cp -a "$PREFIX/." root/usr/local
cp "$NODE" root/usr/bin/node
ssh-keygen -q -t ed25519 -N '' -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
echo web-1 >root/etc/hostname
echo 127.0.0.1 localhost web-1 >root/etc/hosts
cp --remove-destination /dev/null root/etc/resolv.conf
printf '[Match]\\nName=eth0\\n[Network]\\nAddress=10.0.2.15/24\\nGateway=10.0.2.2\\n' \\
  >root/etc/systemd/network/lab.network
chroot root systemctl enable systemd-networkd
chroot root systemctl disable docker.service docker.socket containerd
chroot root systemctl mask timers.target
chroot root sh -ec "$SELINUX"
cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
mke2fs -q -t ext4 -d root disk 8G
rm -r root
`;

const KERNEL_OPTIONS =
  "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off security=selinux enforcing=1";

/** Boots a machine that has this process's Node.js. Its only connection is SSH from loopback. */
export async function startVirtualMachine(
  options: VirtualMachineOptions,
): Promise<Shell & Stoppable> {
  const { archive: ARCHIVE, prefix: PREFIX, folder } = options;
  const env = { PATH: "/usr/sbin:/usr/bin", ARCHIVE, PREFIX, NODE: process.execPath, SELINUX };
  await execute("bash", ["-ec", BUILD_DISK], { cwd: folder, env });
  const port = await freePort();
  const qemu = await startService({
    command: await needProgram("qemu-system-x86_64", "qemu-system-x86"),
    arguments: [
      // With two processors, QEMU before 8.1 can crash a kernel that patches its own code.
      ..."-accel tcg -cpu Nehalem -smp 1 -m 3072".split(" "),
      ..."-display none -serial stdio -device virtio-rng-pci".split(" "),
      "-kernel",
      join(folder, "kernel"),
      "-initrd",
      join(folder, "initrd"),
      "-append",
      KERNEL_OPTIONS,
      "-drive",
      `file=${join(folder, "disk")},format=raw,if=virtio,cache=unsafe`,
      "-nic",
      `user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:${port}-:22`,
    ],
    logFile: join(folder, "console.log"),
  });
  const shell = sshShell(options, port);
  try {
    const gone = (): string | undefined => (qemu.exited() ? qemu.log() : undefined);
    const isUp = (): Promise<string> => shell.run("systemctl is-active multi-user.target");
    await eventually("the virtual machine to boot", isUp, { seconds: 300, everyMs: 2000, gone });
    const stop = async (): Promise<void> => {
      const log = qemu.log();
      await qemu.stop();
      if (log.includes("Kernel panic")) throw new Error(`the virtual machine crashed:\n${log}`);
    };
    return { ...shell, stop };
  } catch (error) {
    await qemu.stop();
    throw error;
  }
}

/** Commands share one connection, because a login takes seconds. It ends with the machine. */
function sshShell({ folder, sharedPort }: VirtualMachineOptions, port: number): Shell {
  const options = [
    "BatchMode=yes",
    "ConnectTimeout=20",
    "ControlMaster=auto",
    `ControlPath=${join(folder, "ssh")}`,
    "ControlPersist=yes",
    "ExitOnForwardFailure=yes",
    `RemoteForward=127.0.0.1:${sharedPort} 127.0.0.1:${sharedPort}`,
    "StrictHostKeyChecking=accept-new",
    `UserKnownHostsFile=${join(folder, "known-hosts")}`,
  ].map((option) => `-o${option}`);
  const ssh = ["-nqFnone", ...options, "-i", join(folder, "key"), `-p${port}`, "root@127.0.0.1"];
  return shellOf(async (script, environment = {}) => {
    const variables = Object.entries(environment).map(([key, value]) => `${key}=${value}`);
    const words = ["env", ...variables, "bash", "-eo", "pipefail", "-c", script];
    const quoted = words.map((word) => `'${word.replaceAll("'", "'\\''")}'`);
    return (await execute("ssh", [...ssh, ...quoted])).stdout;
  });
}
