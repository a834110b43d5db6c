import pg from "pg";
import { onTestFinished } from "vitest";
import { createScheduler, type SchedulerEvent } from "../src/index.ts";
import { postgresStore } from "../test/support/internal-stores.ts";

export const serverUrl = process.env.MESH_TEST_POSTGRES_URL as string;
let serial = 0;

/** A new schema, with pools, schedulers and locks that end with the test, the newest first. */
export function postgresFixture() {
  const schema = `fixture_${process.pid}_${++serial}`;
  const events: SchedulerEvent[] = [];
  const newPool = (config: pg.PoolConfig = {}): pg.Pool => {
    const pool = new pg.Pool({ connectionString: serverUrl, application_name: schema, ...config });
    onTestFinished(() => pool.end());
    return pool;
  };
  const admin = newPool({ application_name: "maintenance" });
  onTestFinished(async () => void (await admin.query(`drop schema if exists ${schema} cascade`)));
  return {
    schema,
    admin,
    newPool,
    /** The codes of the events of one type so far. */
    codes: (type: string) =>
      events.filter((event) => event.type === type).map((event) => Reflect.get(event, "code")),
    newScheduler(pool: pg.Pool, listen?: pg.Pool) {
      const store = postgresStore(pool, { schema, listen });
      const onEvent = (event: SchedulerEvent): void => void events.push(event);
      const scheduler = createScheduler({ store, onEvent, work: { mail: (): void => undefined } });
      onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
      return { scheduler, store };
    },
    /** Locks a table, and returns the function that unlocks it. */
    async lock(table: string, mode = "access exclusive") {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query(`begin; lock table ${schema}.${table} in ${mode} mode`);
      return () => client.query("rollback");
    },
    /** How many backends of these pools wait for a lock. */
    async lockWaiters(): Promise<number> {
      const text =
        "select from pg_stat_activity where application_name = $1 and wait_event_type = 'Lock'";
      return (await admin.query(text, [schema])).rows.length;
    },
  };
}
