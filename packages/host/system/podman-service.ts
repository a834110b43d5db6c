import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, vi } from "vitest";
import { queryVersion } from "../src/engine/docker/detect.ts";

export const IMAGE = "localhost/busybox:1";
const TIMEOUT = { timeout: 30_000 };

/**
 * A Podman service with its own storage, mounts and network, and the image `IMAGE`. `defaults` are
 * lines for the table `containers` of its settings. To reach a `registry` on loopback, it shares
 * this process's network.
 */
export async function startPodman(program: string, defaults = "", registry?: string) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-podman-"));
  const socketPath = join(folder, "socket");
  const [run, state] = [join(folder, "run"), join(folder, "state")];
  const env = {
    PATH: `${dirname(program)}:${process.env.PATH}:/usr/sbin`,
    CONTAINERS_CONF: join(folder, "containers.conf"),
    HOME: folder,
  };
  writeFileSync(env.CONTAINERS_CONF, settingsOf(dirname(program), folder, defaults));
  const storage = ["--root", join(folder, "root"), "--runroot", run, "--tmpdir", state];
  if (registry !== undefined) {
    // The build of conda-forge ignores the option and the variable that name such a file.
    const dropIns = join(folder, ".config/containers/registries.conf.d");
    const settings = `[[registry]]\nlocation = "${registry}"\ninsecure = true\n`;
    mkdirSync(dropIns, { recursive: true });
    writeFileSync(join(dropIns, "test.conf"), settings);
  }
  let pid = 0;
  const serve = async () => {
    const command = [program, ...storage, "system", "service", "-t0", `unix://${socketPath}`];
    // Its containers end with its PID namespace, as they do with a machine.
    const own = ["--pid", "--mount-proc", "--kill-child", "--propagation", "private"];
    if (registry === undefined) own.push("--net");
    const child = spawn("setpriv", ["--pdeathsig", "KILL", "unshare", ...own, ...command], {
      env,
      stdio: "ignore",
    });
    await vi.waitFor(() => queryVersion(socketPath), TIMEOUT);
    pid = Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
    return async () => {
      child.kill("SIGKILL");
      await once(child, "exit");
      await vi.waitFor(() => expect(queryVersion(socketPath)).rejects.toThrow(), TIMEOUT);
    };
  };
  let stop = await serve();
  const enter = async (command: string[]) => {
    const namespaces = [`--target=${pid}`, "--net", "--pid", "--mount"];
    return (await promisify(execFile)("nsenter", [...namespaces, ...command], { env })).stdout;
  };
  const podman = (...args: string[]) => enter([program, ...storage, ...args]);
  await podman("import", busyboxArchive(folder), IMAGE);
  let images = 0;
  return {
    folder,
    found: await queryVersion(socketPath),
    podman,
    /** Runs a script in which the command `podman` reaches this service's containers. */
    shell: (script: string) =>
      enter(["sh", "-c", `podman() { ${program} ${storage.join(" ")} "$@"; }; ${script}`]),
    /** Imports the image again with Dockerfile instructions or more files, and returns its name. */
    async imageWith(changes: readonly string[], addFiles?: (root: string) => void) {
      const name = `${IMAGE}-${++images}`;
      const options = changes.map((change) => `--change=${change}`);
      await podman("import", ...options, busyboxArchive(folder, addFiles), name);
      return name;
    },
    /** Cuts the power, which also empties the folders that a machine keeps in memory. */
    async crash() {
      await stop();
      for (const path of [run, state, socketPath]) rmSync(path, { recursive: true, force: true });
      stop = await serve();
    },
    async stop() {
      await stop();
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

function settingsOf(bin: string, folder: string, defaults: string): string {
  const helpers = [bin, join(bin, "../lib/podman"), join(bin, "../libexec/podman")];
  return `[containers]
netns = "none"
default_ulimits = []
${defaults}
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
conmon_path = ${JSON.stringify([join(bin, "conmon")])}
helper_binaries_dir = ${JSON.stringify(helpers)}
[network]
network_config_dir = ${JSON.stringify(join(folder, "networks"))}
`;
}

function busyboxArchive(folder: string, addFiles?: (root: string) => void): string {
  const [root, archive] = [mkdtempSync(join(folder, "image-")), join(folder, "image.tar")];
  mkdirSync(join(root, "bin"));
  cpSync("/bin/busybox", join(root, "bin/sh"));
  addFiles?.(root);
  execFileSync("tar", ["-cf", archive, "-C", root, "."]);
  return archive;
}
