import { delimiter, dirname } from "node:path";
import type { Machine } from "../src/machine.ts";

/** The installation folder of the last Podman that the tests may use, which is the newest. */
const program = process.env.MESH_TEST_PODMAN?.split(delimiter).at(-1);
export const podmanPrefix = program ? dirname(dirname(program)) : undefined;

/** The program finds its libraries by absolute path, so a machine needs it in the same place. */
export const podmanMounts = podmanPrefix ? { [podmanPrefix]: podmanPrefix } : {};

/** Without events, Podman has no record that its unit stopped a container. */
const SETTINGS = `[containers]
netns = "none"
default_ulimits = []
[engine]
runtime = "runc"
events_logger = "none"
cgroup_manager = "systemd"
conmon_path = ["${podmanPrefix}/bin/conmon"]
helper_binaries_dir = ["${podmanPrefix}/bin", "${podmanPrefix}/lib/podman"]
`;

/** The build from conda-forge does not read its settings from /etc. */
const WRAPPER = `#!/bin/sh
CONTAINERS_CONF=/etc/podman.conf exec ${podmanPrefix}/bin/podman "$@"`;

const UNITS = {
  "podman.socket":
    "[Socket]\nListenStream=%t/podman/podman.sock\n[Install]\nWantedBy=sockets.target",
  "podman.service":
    "[Service]\nDelegate=true\nKillMode=process\nExecStart=podman system service -t0",
  "podman-restart.service": `[Service]
Type=oneshot
RemainAfterExit=true
ExecStart=true
ExecStop=podman stop --service --all`,
};

/** Installs Podman with units like those of version 5.8, and imports `folder` as `image`. */
export async function installPodman(
  machine: Machine,
  folder: string,
  image: string,
): Promise<void> {
  await machine.write("/etc/podman.conf", SETTINGS);
  await machine.write("/usr/bin/podman", WRAPPER);
  for (const [name, text] of Object.entries(UNITS)) {
    await machine.write(`/etc/systemd/system/${name}`, text);
  }
  // The storage needs the machine's volume, which is no overlay file system.
  await machine.run(`
    chmod +x /usr/bin/podman
    install -D -t /etc/containers ${podmanPrefix}/etc/containers/policy.json
    mkdir -p /var/lib/containers /var/lib/docker/podman
    echo /var/lib/docker/podman /var/lib/containers none bind >>/etc/fstab
    mount /var/lib/containers
    tar c -C ${folder} . | podman import - ${image}
    systemctl add-wants multi-user.target podman.service
    systemctl start podman.socket podman.service podman-restart`);
}

const NO_OPERATION = "[Service]\nType=oneshot\nRemainAfterExit=true\nExecStart=true";

/** Enables Podman's unit in root's own systemd. Starting and stopping `user@0` is then a login. */
export async function installUserUnit(machine: Machine): Promise<void> {
  await machine.write("/etc/systemd/user/podman-restart.service", UNITS["podman-restart.service"]);
  const withoutLogin = "[Service]\nPAMName=\nEnvironment=XDG_RUNTIME_DIR=/run/user/%i";
  await machine.run("mkdir -p /etc/systemd/system/user@.service.d /run/user/0");
  await machine.write("/etc/systemd/system/user-runtime-dir@0.service", NO_OPERATION);
  await machine.write("/etc/systemd/system/user@.service.d/lab.conf", withoutLogin);
  await machine.run(`
    systemctl --global add-wants default.target podman-restart.service
    systemctl daemon-reload`);
}
