import type { DatabaseSyncInstance } from "@photostructure/sqlite";
import type { Journal, OutputPiece } from "./journal.ts";

/** An agent that does not know this table can leave it alone, so it is no new format. */
const TABLE = `
CREATE TABLE IF NOT EXISTS pieces (
  key INTEGER PRIMARY KEY AUTOINCREMENT,
  run TEXT NOT NULL,
  length INTEGER NOT NULL,
  body TEXT NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pieces_run ON pieces (run);
`;

type Pieces = Pick<Journal, "addPiece" | "pieces" | "hasPieces" | "removePieces" | "piecesLength">;

/** The pieces of output that the server does not have yet. */
export function createPieces(database: DatabaseSyncInstance): Pieces {
  database.exec(TABLE);
  const add = database.prepare("INSERT INTO pieces (run, length, body) VALUES (?, ?, ?)");
  const oldest = database.prepare("SELECT key, body FROM pieces ORDER BY key LIMIT ?");
  const ofRun = database.prepare("SELECT 1 FROM pieces WHERE run = ? LIMIT 1");
  const remove = database.prepare("DELETE FROM pieces WHERE key = ?");
  const total = database.prepare("SELECT coalesce(sum(length), 0) AS length FROM pieces");
  return {
    addPiece: (piece) => {
      add.run(piece.of, piece.text.length, JSON.stringify(piece));
    },
    pieces: (limit) =>
      (oldest.all(limit) as { key: number; body: string }[]).map(({ key, body }) => ({
        key,
        piece: JSON.parse(body) as OutputPiece,
      })),
    hasPieces: (of) => ofRun.get(of) !== undefined,
    removePieces: (keys) => {
      for (const key of keys) remove.run(key);
    },
    piecesLength: () => (total.get() as { length: number }).length,
  };
}
