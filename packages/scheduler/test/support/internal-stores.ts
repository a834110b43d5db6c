// The stores with their internal type, for tests that call a store's methods.

import { type RemoteJobs, remoteJobs } from "../../src/control-plane/remote-jobs.ts";
import * as postgres from "../../src/postgres.ts";
import * as sqlite from "../../src/sqlite.ts";
import type { SqlDatabase } from "../../src/stores/sql/base/dialect.ts";
import type { SqlStore } from "../../src/stores/sql/store.ts";
import type { Store } from "../../src/stores/store.ts";

export { storeInMemory as memoryStore } from "../../src/stores/sqlite/test-stores.ts";

export const sqliteStore = (...values: Parameters<typeof sqlite.sqliteStore>): SqlStore =>
  sqlite.sqliteStore(...values) as SqlStore;

export const postgresStore = (...values: Parameters<typeof postgres.postgresStore>): SqlStore =>
  postgres.postgresStore(...values) as SqlStore;

export const databaseOf = (store: Store): SqlDatabase => (store as SqlStore).database;

/** The control plane's operations on a SQL store. */
export const remoteJobsOf = (store: Store): RemoteJobs => remoteJobs((store as SqlStore).database);
