import { execFile } from "node:child_process";
import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { pooledSessions } from "../src/stores/postgres/pooled-sessions.ts";
import { freePort } from "./pgbouncer.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";
import { programsFolder } from "./replicated-cluster.ts";

const RULES = `hostssl all mesh 127.0.0.1/32 trust
hostssl all with_password 127.0.0.1/32 scram-sha-256
hostssl all with_certificate 127.0.0.1/32 cert
`;

let folder: string;
let port: number;

async function run(program: string, line: string): Promise<void> {
  // PostgreSQL refuses to run as root.
  const asUser = process.getuid?.() === 0 ? ["runuser", "-u", "nobody", "--"] : [];
  const [file, ...args] = [...asUser, program, ...line.split(/\s+/)];
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };
  await promisify(execFile)(file as string, args, { cwd: folder, env });
}

// A server that accepts only TLS, with a self-signed certificate for the name localhost.
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "mesh-tls-"));
  await chmod(folder, 0o777);
  port = await freePort();
  await run(
    join(programsFolder(), "initdb"),
    "-D data -U mesh -A trust -E UTF8 --locale C --no-sync",
  );
  await run(
    "openssl",
    `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost
      -keyout data/server.key -out data/server.crt`,
  );
  const settings = `listen_addresses = '127.0.0.1'\nport = ${port}\nunix_socket_directories = ''
    ssl = on\nssl_ca_file = 'server.crt'\n`;
  await writeFile(join(folder, "data", "postgresql.conf"), settings);
  await writeFile(join(folder, "data", "pg_hba.conf"), RULES);
  await run(join(programsFolder(), "pg_ctl"), "-D data -l server.log start");
});

afterAll(async () => {
  await run(join(programsFolder(), "pg_ctl"), "-D data -m immediate stop");
  await rm(folder, { recursive: true, force: true });
});

/** `CA` in the query stands for the path of the server's certificate. */
function select(login: string, query: string) {
  const search = query.replace("CA", join(folder, "data", "server.crt"));
  return selectAt(`postgres://${login}:${port}/postgres?${search}`);
}

const selectAt = (connectionString: string) =>
  pooledSessions(postgresFixture().newPool({ connectionString }), "mesh").exec("select 1 as n", []);

const VERIFIED = "sslmode=verify-full&sslrootcert=CA";

it("the parameters that the help names lead to a connection", async () => {
  expect(await select("mesh@localhost", VERIFIED)).toEqual([{ n: 1 }]);
});

it.each([
  ["no TLS", "mesh@localhost", "", "authentication", /requires TLS.*sslmode=verify-full/],
  ["an untrusted CA", "mesh@localhost", "sslmode=verify-full", "failed", /TLS.*sslrootcert/],
  ["another host name", "mesh@127.0.0.1", VERIFIED, "failed", /host name.*TLS certificate/],
  ["no certificate", "with_certificate@localhost", VERIFIED, "authentication", /TLS.*sslcert/],
  ["no password", "with_password@localhost", VERIFIED, "failed", /password/],
  ["a wrong password", "with_password:x@localhost", VERIFIED, "authentication", /^check the user/],
  ["no rule for its user", "other@localhost", VERIFIED, "authentication", /^(?!.*TLS).*pg_hba/],
])("a client with %s gets help for that cause", async (_, login, query, code, help) => {
  await expect(select(login, query)).rejects.toMatchObject({
    code,
    help: expect.stringMatching(help),
  });
});

it("a server without TLS is named as such to a client that requires it", async () => {
  await expect(selectAt(`${serverUrl}?sslmode=verify-full`)).rejects.toMatchObject({
    code: "failed",
    help: expect.stringMatching(/TLS.*sslmode=disable/),
  });
});
