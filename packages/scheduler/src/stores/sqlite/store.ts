import type { Statement } from "../database.ts";
import { worksOf } from "../notifications.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { insertRows } from "../sql/jobs.ts";
import { type SqlStore, sqlStore } from "../sql/store.ts";
import { sqliteInsertNew } from "./batch-writes.ts";
import { commitMarks } from "./commit-marks.ts";
import type { FileDatabase } from "./database.ts";
import { sqliteExchange, sqliteGroupWaker } from "./exchange.ts";
import { deleteIfExpired, sqliteExpiry } from "./expiry.ts";
import { checkInTransaction, endWrites, unbound } from "./transaction.ts";

/** Builds the store on a SQLite database. */
export function storeOn(database: FileDatabase): SqlStore {
  const { insert } = jobStatements(database);
  const lastLimits = new Map<string, unknown>();
  return sqlStore(database, {
    deleteExpired: sqliteExpiry(database),
    exchange: sqliteExchange(database, lastLimits),
    insertNew: sqliteInsertNew(database),
    lastLimits,
    transactions: { mode: "synchronous", bind: database.bindTransaction, ...commitMarks },
    wakeGroups: sqliteGroupWaker(database),
    checkOpen: async (transaction) => checkInTransaction(unbound(transaction)),
    sendWithin: database.sendWithin,
    freeIdsSync(transaction, keys, kept) {
      const send = (...statement: Statement) => database.sendWithin(transaction, ...statement);
      return deleteIfExpired(send, keys, kept, database.now());
    },
    async insertWithin(transaction, jobs) {
      const added = database.sendWithin(transaction, insert, [insertRows(jobs)]);
      if (added.length === jobs.length) endWrites(transaction);
      if (added.length > 0) database.notifyLater("jobs", worksOf(jobs));
      return added;
    },
  });
}
