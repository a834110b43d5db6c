import type pg from "pg";
import { onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, type SchedulerEvent } from "../src/index.ts";
import type { WorkByName } from "../src/model/handler-context.ts";
import { migrate, postgresStore } from "../src/postgres.ts";
import { postgresFixture } from "./postgres-fixture.ts";

export const WAIT = { timeout: 30_000, interval: 20 };

/** A migrated schema, with schedulers whose handler `mail` records its inputs. */
export async function sqlCallsFixture() {
  const fixture = postgresFixture();
  const { admin, schema, newPool } = fixture;
  await migrate(admin, { schema });
  const inputs: unknown[] = [];
  const problems: SchedulerEvent[] = [];
  const handlers = {
    mail: ({ input }: HandlerContext) => void inputs.push(input),
    approve: {
      handler: ({ receive, input }: HandlerContext) =>
        receive("approval", { timeoutSeconds: Number(input ?? 600) }),
    },
  };
  /** The first value of a statement in which `mesh` stands for the schema. */
  const sql = async (text: string, values?: unknown[], on: Pick<pg.Pool, "query"> = admin) => {
    const { rows = [] } = await on.query(text.replace(/\bmesh\./g, `${schema}.`), values);
    return Object.values(rows[0] ?? {})[0] as string;
  };
  return {
    ...fixture,
    inputs,
    problems,
    sql,
    enqueue: (work: string, input: unknown, options = {}) =>
      sql("select mesh.enqueue($1, $2, $3)", [work, JSON.stringify(input), options]),
    count: async (source: string) => Number(await sql(`select count(*) from mesh.${source}`)),
    newWorker(work: WorkByName = handlers, pool = newPool(), listen?: pg.Pool) {
      const scheduler = createScheduler({
        store: postgresStore(pool, { schema, listen }),
        work,
        onEvent(event) {
          if (/problem|unreachable/.test(event.type)) problems.push(event);
        },
      });
      onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
      return scheduler;
    },
    /** A connection with an open transaction. */
    async begin() {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query("begin");
      return client;
    },
  };
}
