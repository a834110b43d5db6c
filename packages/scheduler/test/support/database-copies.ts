// Copying a migrated PostgreSQL database takes a fraction of the time of a migration, which costs
// more than most tests.
import { randomUUID } from "node:crypto";
import pg from "pg";

export interface DatabaseCopy {
  readonly url: string;
  /** Lets the next copy drop this one. Its pools must have ended by then. */
  release(): void;
}

/**
 * Returns a function that copies a database, which `prepare` fills at the first call. What is left
 * at the end is deleted with the temporary cluster.
 */
export function databaseCopier(
  prepare: (pool: pg.Pool) => Promise<unknown>,
): () => Promise<DatabaseCopy> {
  let template: Promise<string> | undefined;
  const released: string[] = [];
  const createTemplate = async (): Promise<string> => {
    const name = await createDatabase("template1");
    const pool = new pg.Pool({ connectionString: urlOf(name) });
    await prepare(pool).finally(() => pool.end());
    return name;
  };
  return async () => {
    template ??= createTemplate();
    const name = await createDatabase(await template);
    // A drop right after a pool's end would sleep until its connections have closed.
    for (const old of released.splice(0)) await onServer(`drop database ${old} with (force)`);
    return { url: urlOf(name), release: () => void released.push(name) };
  };
}

async function createDatabase(template: string): Promise<string> {
  const name = `copy_${randomUUID().replaceAll("-", "")}`;
  await onServer(`create database ${name} template ${template}`);
  return name;
}

const urlOf = (name: string): string =>
  new URL(`/${name}`, process.env.MESH_TEST_POSTGRES_URL).href;

async function onServer(statement: string): Promise<void> {
  const server = new pg.Client({ connectionString: process.env.MESH_TEST_POSTGRES_URL });
  await server.connect();
  await server.query(statement).finally(() => server.end());
}
