import { existsSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { Store } from "@mesh/scheduler";
import { createControlPlane } from "@mesh/scheduler/control-plane";
import { postgresStore } from "@mesh/scheduler/postgres";
import { type SqliteDriver, sqliteStore } from "@mesh/scheduler/sqlite";
import {
  type DatabaseCopy,
  databaseCopier,
} from "../../../scheduler/test/support/database-copies.ts";
import { migrate } from "../../src/db/migrations.ts";

let emptyDatabase: Promise<Uint8Array> | undefined;

/** A new database is a copy of a migrated one, because migrating costs more than most tests. */
export async function migratedSqliteStore(file: string, now: () => number): Promise<Store> {
  emptyDatabase ??= migrateEmptyDatabase();
  const image = await emptyDatabase;
  if (file === ":memory:") {
    return sqliteStore(file, {
      now,
      driver: driverWith((database) => database.deserialize(image)),
    });
  }
  if (!existsSync(file)) writeFileSync(file, image);
  return sqliteStore(file, { now });
}

async function migrateEmptyDatabase(): Promise<Uint8Array> {
  const opened: DatabaseSync[] = [];
  const driver = driverWith((database) => opened.push(database));
  const scheduler = createControlPlane({ store: sqliteStore(":memory:", { driver }) });
  await scheduler.open();
  await migrate(scheduler.connection);
  // The store also opens scratch databases, and closes them at once.
  const image = opened.find(({ isOpen }) => isOpen)?.serialize();
  await scheduler.close();
  if (image === undefined) throw new Error("the store has no open database");
  return image;
}

function driverWith(onOpen: (database: DatabaseSync) => void): SqliteDriver {
  return new Proxy(DatabaseSync, {
    construct(Driver, [file]) {
      const database = new Driver(file);
      onOpen(database);
      return database;
    },
  });
}

/** The same on PostgreSQL. */
export const copyMigratedDatabase: () => Promise<DatabaseCopy> = databaseCopier(async (pool) => {
  const scheduler = createControlPlane({ store: postgresStore(pool) });
  await scheduler.open();
  await migrate(scheduler.connection);
  await scheduler.close();
});
