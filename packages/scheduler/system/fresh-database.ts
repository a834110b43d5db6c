import pg from "pg";
import { onTestFinished } from "vitest";

const serverUrl = process.env.MESH_TEST_POSTGRES_URL;
let serial = 0;

/** Returns the URL of a new database, for tests that use the default schema. */
export async function freshDatabase(options = ""): Promise<string> {
  const name = `examples_${process.pid}_${++serial}`;
  const server = new pg.Client({ connectionString: serverUrl });
  await server.connect();
  await server.query(`create database ${name} ${options}`);
  onTestFinished(async () => {
    // A pool that has ended may still be closing its connections.
    const others = `select 1 from pg_stat_activity where datname = '${name}'`;
    for (let tries = 0; tries < 100 && (await server.query(others)).rows.length > 0; tries += 1) {
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    await server.query(`drop database ${name} with (force)`);
    await server.end();
  });
  const url = new URL(serverUrl as string);
  url.pathname = `/${name}`;
  return url.href;
}
