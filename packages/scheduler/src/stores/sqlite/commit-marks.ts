// SQLite does not say how a transaction has ended. A row in a temporary table of the caller's
// connection does: it is still there only after a commit.

import { randomUUID } from "node:crypto";
import type { TransactionStatus, TransactionTracker } from "../store.ts";
import { execEach, query, type SqliteDatabase } from "./statement.ts";
import { checkInTransaction, checkStillOpen, isInTransaction, unbound } from "./transaction.ts";

const CREATE = "create temp table if not exists mesh_marks (mark text primary key)";

interface Mark {
  readonly connection: SqliteDatabase;
  readonly mark: string;
  status: TransactionStatus;
}

export const commitMarks: TransactionTracker<Mark> = {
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
