// A Vitest setup file: points MESH_TEST_POSTGRES_URL at a new database for each test file.
// A schema does not isolate files that run in parallel: advisory locks and notifications are shared
// by a database, and `create index concurrently` waits for older transactions in it.
// The databases are deleted with the temporary cluster.
import { randomUUID } from "node:crypto";
import pg from "pg";

const serverUrl = process.env.MESH_TEST_POSTGRES_URL;

if (serverUrl !== undefined) {
  const name = `file_${randomUUID().replaceAll("-", "")}`;
  const server = new pg.Client({ connectionString: serverUrl });
  await server.connect();
  await server.query(`create database ${name}`).finally(() => server.end());
  const url = new URL(serverUrl);
  url.pathname = `/${name}`;
  process.env.MESH_TEST_POSTGRES_URL = url.href;
}
