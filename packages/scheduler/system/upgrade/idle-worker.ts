// idle-worker URL SCHEMA: a worker that does the background work, and gets no Job.
import pg from "pg";
import { createScheduler, postgresStore } from "./library.ts";

const [connectionString, schema] = process.argv.slice(2);
const store = postgresStore(new pg.Pool({ connectionString }), { schema });
await createScheduler({ store, work: { idle() {} } }).start();
