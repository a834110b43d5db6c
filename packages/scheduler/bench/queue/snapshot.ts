import pg from "pg";

/**
 * Prevents the removal of dead rows, as a long report or dump does, until the returned function is
 * called or this process exits.
 */
export async function holdSnapshot(connectionString: string): Promise<() => Promise<void>> {
  const client = new pg.Client({ connectionString });
  await client.connect();
  await client.query("begin isolation level repeatable read");
  await client.query("select pg_current_xact_id()");
  return () => client.end();
}
