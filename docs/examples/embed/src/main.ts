import { createScheduler, defineWork, type HandlerContext, toExpress } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import express from "express";
import pg from "pg";

const { DATABASE_URL, ADMIN_KEY, PORT = "3000", LEASE_SECONDS = "30" } = process.env;
const db = new pg.Pool({ connectionString: DATABASE_URL });
const scheduler = createScheduler({
  store: postgresStore(db),
  authorize: ({ headers }) => !!ADMIN_KEY && headers.get("authorization") === `Bearer ${ADMIN_KEY}`,
  leaseSeconds: Number(LEASE_SECONDS),
  work: {
    // Done once or twice, it leaves one row behind: its key is the same for every attempt.
    mail: ({ runId }) => db.query("INSERT INTO mails VALUES ($1) ON CONFLICT DO NOTHING", [runId]),
    report: defineWork({
      // Both limits hold across all instances.
      concurrency: { perGroup: 1 },
      rateLimit: { starts: 5, perSeconds: 1 },
      defaults: { backoffLimit: 3 },
      async handler({ input }: HandlerContext<{ tenant: string }>) {
        await db.query(
          `INSERT INTO reports VALUES ($1, now())
           ON CONFLICT (tenant) DO UPDATE SET built_at = now()`,
          [input.tenant],
        );
      },
    }),
  },
});
const mail = { work: "mail", backoffLimit: 3 } as const;
const nightly = { name: "nightly", schedule: "0 2 * * *", concurrencyPolicy: "Queue" } as const;
await scheduler.apply({ ...nightly, jobTemplate: mail });
await scheduler.start();

const app = express();
app.use("/jobs", toExpress(scheduler.handler));
app.post("/orders/:id", express.json(), async ({ params: { id }, body }, response) => {
  const client = await db.connect();
  try {
    await client.query("BEGIN");
    await scheduler.enqueue({ ...mail, id: `order-${id}` }, { transaction: client });
    await client.query("INSERT INTO orders VALUES ($1, $2)", [id, body.total]);
    await client.query("COMMIT");
    response.sendStatus(201);
  } catch {
    await client.query("ROLLBACK");
    response.sendStatus(409);
  } finally {
    client.release();
  }
});
app.post("/tenants/:tenant/reports", async ({ params: { tenant } }, response) => {
  const { id } = await scheduler.enqueue({ work: "report", input: { tenant }, group: tenant });
  response.status(202).json({ id, waiting: await scheduler.whyJob(id) });
});
app.listen(Number(PORT), "127.0.0.1", () => console.log("ready"));
process.once("SIGTERM", () => scheduler.stop().then(() => process.exit()));
