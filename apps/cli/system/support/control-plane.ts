import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { basename, join } from "node:path";
import { vi } from "vitest";
import { temporaryFolder } from "../../test/support/mesh.ts";

/** A Kubernetes control plane on loopback. It has no nodes, so its pods never start. */
export interface ControlPlane {
  /** Returns the standard output of kubectl, and throws its standard error if it fails. */
  kubectl(args: readonly string[], input?: string): string;
  stop(): Promise<void>;
}

/** Starts `etcd`, and the API server and controller manager in the folder `serverBin`. */
export async function startControlPlane(etcd: string, serverBin: string): Promise<ControlPlane> {
  const folder = temporaryFolder();
  const file = (name: string): string => join(folder.path, name);
  const children: ChildProcess[] = [];
  const start = (program: string, flags: Readonly<Record<string, string | number>>): void => {
    const log = openSync(file(`${basename(program)}.log`), "w");
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const child = spawn(program, args, { env: { GOMAXPROCS: "1" }, stdio: ["ignore", log, log] });
    closeSync(log);
    children.push(child);
  };
  const kubectl: ControlPlane["kubectl"] = (args, input = "") => {
    const own = ["--kubeconfig", file("kubeconfig"), "--cache-dir", file("cache")];
    const env = { PATH: process.env.PATH, HOME: folder.path, KUBECONFIG: file("kubeconfig") };
    const options = { input, env, encoding: "utf8", maxBuffer: 2 ** 26, timeout: 120_000 } as const;
    const { status, stdout, stderr, error } = spawnSync("kubectl", [...own, ...args], options);
    if (status !== 0) throw error ?? new Error(stderr);
    return stdout;
  };
  const stop = async (): Promise<void> => {
    for (const child of children.toReversed()) {
      if (child.kill("SIGKILL")) await once(child, "exit");
    }
    folder.remove();
  };

  try {
    const [clientPort, peerPort, apiPort = 0] = await freePorts(3);
    const [client, peer] = [`http://127.0.0.1:${clientPort}`, `http://127.0.0.1:${peerPort}`];
    const server = `https://127.0.0.1:${apiPort}`;
    writeCredentials(file, server);
    start(etcd, {
      "data-dir": file("etcd"),
      "listen-client-urls": client,
      "advertise-client-urls": client,
      "listen-peer-urls": peer,
      "initial-advertise-peer-urls": peer,
      "initial-cluster": `default=${peer}`,
      "unsafe-no-fsync": "true",
    });
    start(join(serverBin, "kube-apiserver"), {
      "etcd-servers": client,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "secure-port": apiPort,
      // The reconciler refuses a loopback address.
      "endpoint-reconciler-type": "none",
      "cert-dir": folder.path,
      "tls-cert-file": file("certificate.pem"),
      "tls-private-key-file": file("key.pem"),
      "token-auth-file": file("tokens.csv"),
      "authorization-mode": "RBAC",
      "service-account-issuer": server,
      "service-account-key-file": file("key.pem"),
      "service-account-signing-key-file": file("key.pem"),
      "service-cluster-ip-range": "10.96.0.0/24",
    });
    await vi
      .waitFor(() => kubectl(["get", "--raw", "/readyz"]), { timeout: 150_000, interval: 2_000 })
      .catch((cause: unknown) => {
        const log = readFileSync(file("kube-apiserver.log"), "utf8").slice(-2_000);
        throw new Error(`the API server did not become ready:\n${log}`, { cause });
      });
    start(join(serverBin, "kube-controller-manager"), {
      kubeconfig: file("kubeconfig"),
      "bind-address": "127.0.0.1",
      "secure-port": 0,
      "leader-elect": "false",
      controllers: "cronjob,job,serviceaccount",
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { kubectl, stop };
}

/** Writes the server's key and certificate, an administrator's token, and a kubeconfig. */
function writeCredentials(file: (name: string) => string, server: string): void {
  const request = "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=mesh-test".split(" ");
  const output = ["-keyout", file("key.pem"), "-out", file("certificate.pem")];
  const address = ["-addext", "subjectAltName=IP:127.0.0.1"];
  execFileSync("openssl", [...request, ...address, ...output], { stdio: "pipe" });
  const token = randomUUID();
  writeFileSync(file("tokens.csv"), `${token},test,1,system:masters\n`);
  const name = "test";
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster: { server, "certificate-authority": file("certificate.pem") } }],
    users: [{ name, user: { token } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    "current-context": name,
  };
  writeFileSync(file("kubeconfig"), JSON.stringify(kubeconfig));
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}
