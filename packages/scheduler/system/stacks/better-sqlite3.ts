// Runs in a project that has better-sqlite3, and prints what each kind of transaction has stored.
// It loads the CommonJS build, whose transformations must not add an await before a write.
import { createRequire } from "node:module";
import type { Scheduler } from "../../src/index.ts";

type Enqueue = (transaction: unknown) => Promise<unknown>;
/** Enqueues in a transaction, and then calls `end`, which throws to roll back. */
type Transact = (enqueue: Enqueue, end: () => void) => unknown;

const load = createRequire(import.meta.url);
const FILE = "service.db";
const driver = load("better-sqlite3");
const database = new driver(FILE);
const drizzle = load("drizzle-orm/better-sqlite3").drizzle({ client: database });
const { Kysely, SqliteDialect } = load("kysely");
const kysely = new Kysely({ dialect: new SqliteDialect({ database }) });
const connection = { filename: FILE };
const knex = load("knex")({ client: "better-sqlite3", connection, useNullAsDefault: true });
const store = load("@mesh/scheduler/sqlite").sqliteStore(FILE, { driver });
const scheduler: Scheduler = load("@mesh/scheduler").createScheduler({ store });

const synchronously = (enqueue: Enqueue, end: () => void) => (transaction: unknown) => {
  const enqueued = enqueue(transaction);
  end();
  return { enqueued };
};

const transactions: Readonly<Record<string, Transact>> = {
  better: (...steps) => database.transaction(synchronously(...steps)).immediate(database).enqueued,
  drizzle: (...steps) => drizzle.transaction(synchronously(...steps)).enqueued,
  knex: (enqueue, end) => knex.transaction((tx: unknown) => enqueue(tx).then(end)),
  kysely: (enqueue, end) => kysely.transaction().execute(() => enqueue(database).then(end)),
};

const undo = (): never => {
  throw new Error("undo");
};

await scheduler.counts();
for (const [work, transact] of Object.entries(transactions)) {
  const enqueue = (id: string) => (transaction: unknown) =>
    scheduler.enqueueMany(
      [
        { work, id: `${work}-${id}` },
        { work, id: `${work}-${id}-unique`, unique: id === "undone" ? "other" : "k" },
      ],
      { transaction },
    );
  await (async () => transact(enqueue("undone"), undo))().catch((error: Error) => {
    if (error.message !== "undo") throw error;
  });
  for (const id of ["kept", "again"]) await transact(enqueue(id), () => undefined);
}

const refused = (transaction: unknown) =>
  scheduler.enqueue({ work: "refused" }, { transaction }).catch(({ message }) => message);
const refusals = [await refused(knex), await kysely.transaction().execute(refused)];
const ids = database.prepare("select id from mesh_jobs order by id").pluck().all();
console.log(JSON.stringify({ ids, refusals }));
await Promise.all([scheduler.stop(), knex.destroy()]);
