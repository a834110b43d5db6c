import { execFile } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { appendFile, chmod, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "./pgbouncer.ts";

/** A primary and its only synchronous standby, both on loopback. */
export interface ReplicatedCluster {
  readonly primaryUrl: string;
  /** From now on, every commit that has written waits. */
  stopStandby(): Promise<void>;
  /** Does nothing if the standby runs. */
  startStandby(): Promise<void>;
  stop(): Promise<void>;
}

type Server = "primary" | "standby";

const SETTINGS = `listen_addresses = '127.0.0.1'
unix_socket_directories = ''
fsync = off
max_connections = 200
synchronous_standby_names = '*'
`;

export async function startReplicatedCluster(): Promise<ReplicatedCluster> {
  const folder = await mkdtemp(join(tmpdir(), "mesh-replication-"));
  await chmod(folder, 0o777);
  const ports = { primary: await freePort(), standby: await freePort() };
  const run = async (program: string, line: string): Promise<void> => {
    // PostgreSQL refuses to run as root.
    const asUser = process.getuid?.() === 0 ? ["runuser", "-u", "nobody", "--"] : [];
    const [file, ...args] = [...asUser, join(programsFolder(), program), ...line.split(" ")];
    const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
    await promisify(execFile)(file as string, args, { cwd: folder, env });
  };
  const runs = (name: Server): boolean => existsSync(join(folder, name, "postmaster.pid"));
  const start = async (name: Server): Promise<void> => {
    if (!runs(name))
      await run("pg_ctl", `-D ${name} -o --port=${ports[name]} -l ${name}.log start`);
  };
  const halt = async (name: Server): Promise<void> => {
    if (runs(name)) await run("pg_ctl", `-D ${name} -m immediate stop`);
  };
  const stop = async (): Promise<void> => {
    await Promise.all([halt("standby"), halt("primary")]);
    await rm(folder, { recursive: true, force: true });
  };
  try {
    await run("initdb", "-D primary -U mesh -A trust -E UTF8 --locale C --no-sync");
    await appendFile(join(folder, "primary", "postgresql.conf"), SETTINGS);
    await start("primary");
    await run("pg_basebackup", `-h 127.0.0.1 -p ${ports.primary} -U mesh -D standby -R -N -c fast`);
    await start("standby");
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    primaryUrl: `postgres://mesh@127.0.0.1:${ports.primary}/postgres`,
    stopStandby: () => halt("standby"),
    startStandby: () => start("standby"),
    stop,
  };
}

/** The folder named by MESH_TEST_POSTGRES_BIN, or else that of Debian's newest version. */
export function programsFolder(): string {
  const root = "/usr/lib/postgresql";
  const newest = (): number => Math.max(...readdirSync(root).map(Number));
  return process.env.MESH_TEST_POSTGRES_BIN || `${root}/${newest()}/bin`;
}
