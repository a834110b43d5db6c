import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

export interface PgBouncer {
  /** The same database and user, through the pooler. */
  readonly url: string;
  stop(): Promise<void>;
}

/**
 * Starts PgBouncer in transaction mode on loopback, in front of the server of `databaseUrl`.
 * `settings` are lines of its configuration, which override the defaults.
 */
export async function startPgBouncer(
  databaseUrl: string,
  poolSize = 20,
  settings: readonly string[] = [],
): Promise<PgBouncer> {
  const url = new URL(databaseUrl);
  url.host = `127.0.0.1:${await freePort()}`;
  const folder = await mkdtemp(join(tmpdir(), "mesh-pgbouncer-"));
  const file = await configure(folder, new URL(databaseUrl), url.port, [
    `default_pool_size = ${poolSize}`,
    ...settings,
  ]);
  // PgBouncer refuses to run as root.
  const user = process.getuid?.() === 0 ? ["-u", "nobody"] : [];
  const child = spawn("pgbouncer", [...user, file], {
    env: { PATH: `${process.env.PATH}:/usr/sbin` },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const closed = new Promise((resolve) => child.on("close", resolve));
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
    await rm(folder, { recursive: true, force: true });
  };
  let log = "";
  await new Promise<void>((resolve, reject) => {
    child.on("error", reject).on("close", () => reject(new Error(`pgbouncer exited: ${log}`)));
    child.stderr.on("data", (chunk) => {
      log += chunk;
      if (log.includes("process up")) resolve();
    });
  }).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return { url: url.href, stop };
}

async function configure(
  folder: string,
  server: URL,
  port: string,
  settings: readonly string[],
): Promise<string> {
  const [file, users] = [join(folder, "pgbouncer.ini"), join(folder, "users.txt")];
  const lines = [
    "[databases]",
    `* = host=${server.hostname} port=${server.port || 5432}`,
    "[pgbouncer]",
    "listen_addr = 127.0.0.1",
    `listen_port = ${port}`,
    "unix_socket_dir =",
    "pool_mode = transaction",
    "auth_type = trust",
    `auth_file = ${users}`,
    "log_connections = 0",
    "log_disconnections = 0",
    ...settings,
  ];
  await chmod(folder, 0o755);
  await writeFile(users, decodeURIComponent(`"${server.username}" "${server.password}"\n`));
  await writeFile(file, `${lines.join("\n")}\n`);
  return file;
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}
