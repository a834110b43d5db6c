// open-store LOCATION: migrates the store at a PostgreSQL URL or in a SQLite file, and exits.

import pg from "pg";
import type { InternalStore } from "../../src/stores/store.ts";
import { postgresStore, sqliteStore } from "./library.ts";

const location = process.argv[2] as string;
const created = location.startsWith("postgres://")
  ? postgresStore(new pg.Pool({ connectionString: location, allowExitOnIdle: true }))
  : sqliteStore(location);
const store = created as InternalStore;
await store.open();
await store.close();
