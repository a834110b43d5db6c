import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { startServer } from "../src/index.ts";

const url = process.env.MESH_TEST_POSTGRES_URL;

it.runIf(url)("a server refuses an empty LATIN1 database, and creates nothing", async () => {
  const name = `encoding_${process.pid}`;
  const admin = new pg.Client({ connectionString: url });
  await admin.connect();
  await admin.query(`create database ${name} encoding 'LATIN1' locale 'C' template template0`);
  const databaseUrl = Object.assign(new URL(url as string), { pathname: name }).href;
  const own = new pg.Client({ connectionString: databaseUrl });
  await own.connect();
  onTestFinished(async () => {
    await own.end();
    await admin.query(`drop database ${name} with (force)`);
    await admin.end();
  });
  await expect(
    startServer({ databaseUrl, dev: true, port: 0, log: "silent" }),
  ).rejects.toMatchObject({
    code: "database.unusable",
    message: expect.stringContaining("has the encoding LATIN1, but Mesh needs UTF8"),
  });
  expect((await own.query("select from pg_namespace where nspname like 'mesh%'")).rowCount).toBe(0);
});
