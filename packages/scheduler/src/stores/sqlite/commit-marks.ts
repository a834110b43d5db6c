// SQLite does not say whether a transaction has committed or rolled back. So `track` inserts a row
// (a "mark") into a temporary table on the caller's connection: only a commit keeps that row.

import { randomUUID } from "node:crypto";
import type { CallerTransactions, TransactionStatus } from "../store.ts";
import { execEach, query, type SqliteDatabase } from "./statement.ts";
import { checkInTransaction, checkStillOpen, isInTransaction, unbound } from "./transaction.ts";

const CREATE = "create temp table if not exists mesh_marks (mark text primary key)";

interface Mark {
  readonly connection: SqliteDatabase;
  readonly mark: string;
  status: TransactionStatus;
}

export const commitMarks: Pick<CallerTransactions<Mark>, "track" | "statuses"> = {
  track(transaction) {
    const [connection, mark] = [unbound(transaction), randomUUID()];
    checkStillOpen(transaction, CREATE);
    checkInTransaction(connection);
    execEach(connection, [CREATE, `insert into temp.mesh_marks values ('${mark}')`]);
    return { connection, mark, status: "open" };
  },
  statuses: async (marks) =>
    marks.map((mark) => {
      if (mark.status === "open") mark.status = takeMark(mark);
      return mark.status;
    }),
};

function takeMark({ connection, mark }: Mark): TransactionStatus {
  try {
    if (isInTransaction(unbound(connection))) return "open";
    connection.exec(CREATE);
    const found = query(
      connection,
      "delete from temp.mesh_marks where mark = ? returning mark",
      mark,
    );
    return found.length > 0 ? "committed" : "rolledBack";
  } catch {
    // The connection is closed.
    return "unknown";
  }
}
