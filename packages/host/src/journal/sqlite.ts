import { randomUUID } from "node:crypto";
import { closeSync, openSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { isScheduleStateError, parseScheduleState } from "@mesh/concurrency";
import type { AppliedResource, HostDeclaration } from "@mesh/declaration";
import type { Report } from "@mesh/protocol";
import { StartError } from "../runtime/start-error.ts";
import type {
  InstalledSchedule,
  Journal,
  LeaseDeadline,
  OpenRun,
  OutputPiece,
  OutputState,
  PulledImage,
  TaskRecord,
} from "./journal.ts";
import { keepRoomOfLog, releaseRoomOfLog, reserveRoom, restoreRoom } from "./room.ts";

// tsup would strip the `node:` prefix from an import, and this module exists only with it.
const sqlite = process.getBuiltinModule("node:sqlite");

/** Raised by each change of the tables below. */
const FORMAT = 1;
/** Acknowledged reports that are kept for inspection. */
const KEPT_REPORTS = 5000;
const KEPT_DELETIONS = 1000;

const TABLES = `
CREATE TABLE entries (
  kind TEXT NOT NULL,
  key TEXT NOT NULL,
  body TEXT NOT NULL,
  PRIMARY KEY (kind, key)
) STRICT, WITHOUT ROWID;
CREATE TABLE reports (
  seq INTEGER PRIMARY KEY AUTOINCREMENT,
  body TEXT NOT NULL,
  acknowledged INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE INDEX reports_pending ON reports (seq) WHERE acknowledged = 0;
PRAGMA user_version = ${FORMAT};
`;

type Kind = "meta" | "applied" | "schedule" | "run" | "task" | "account" | "output" | "image";

/**
 * The journal in one SQLite file, or in memory for `:memory:`. It is on disk at each commit, and
 * held by one process alone: a second agent on the same folder is refused with a `StartError`.
 */
export function sqliteJournal(file: string): Journal {
  const database = open(file);
  const entries = createEntries(database);
  const reports = createReports(database, journalId(entries));
  const two = (module: string, container: string): string => `${module} ${container}`;
  const deletedClaims = () => entries.get<readonly string[]>("meta", "deletedClaims") ?? [];
  return {
    transaction: (work) => transact(database, work),
    declaration: () => entries.get<HostDeclaration>("meta", "declaration"),
    setDeclaration: (declaration) => entries.put("meta", "declaration", declaration),
    appliedGeneration: () => entries.get<number>("meta", "appliedGeneration") ?? 0,
    setAppliedGeneration: (generation) => entries.put("meta", "appliedGeneration", generation),
    appliedModules: () => entries.all("applied").map(([module]) => module),
    applied: (module) => entries.get<readonly AppliedResource[]>("applied", module) ?? [],
    setApplied: (module, resources) => {
      if (resources.length === 0) entries.remove("applied", module);
      else entries.put("applied", module, resources);
    },
    schedules: () => entries.all<InstalledSchedule>("schedule").flatMap(([, one]) => readable(one)),
    schedule: (module, container) => {
      const found = entries.get<InstalledSchedule>("schedule", two(module, container));
      return found === undefined ? undefined : readable(found)[0];
    },
    putSchedule: (schedule) =>
      entries.put("schedule", two(schedule.module, schedule.resource.name), schedule),
    removeSchedule: (module, container) => entries.remove("schedule", two(module, container)),
    runs: () => entries.all<OpenRun>("run").map(([, run]) => run),
    putRun: (run) => entries.put("run", run.runId, run),
    removeRun: (runId) => entries.remove("run", runId),
    tasks: () => entries.all<TaskRecord>("task").map(([, task]) => task),
    task: (taskId) => entries.get<TaskRecord>("task", taskId),
    putTask: (task) => entries.put("task", task.taskId, task),
    removeTask: (taskId) => entries.remove("task", taskId),
    ...reports,
    acknowledge: (ids) => {
      const known = new Set(ids);
      transact(database, () => {
        reports.acknowledge(ids);
        for (const [key, task] of entries.all<TaskRecord>("task")) {
          if (task.endReportId === undefined || !known.has(task.endReportId)) continue;
          entries.put("task", key, { ...task, endAcknowledged: true });
        }
      });
    },
    output: (of) => entries.get<OutputState>("output", of),
    putOutput: (state) => entries.put("output", state.of, state),
    removeOutput: (of) => entries.remove("output", of),
    ...createPieces(database),
    lease: () => entries.get<LeaseDeadline>("meta", "lease"),
    setLease: (lease) => entries.put("meta", "lease", lease),
    uid: (account) => entries.get<number>("account", account),
    accounts: () => new Map(entries.all<number>("account")),
    setUid: (account, uid) => entries.put("account", account, uid),
    images: () => entries.all<PulledImage>("image").map(([, image]) => image),
    image: (id) => entries.get<PulledImage>("image", id),
    putImage: (image) => entries.put("image", image.id, image),
    removeImage: (id) => entries.remove("image", id),
    hasDeletedClaim: (id) => deletedClaims().includes(id),
    addDeletedClaim: (id) =>
      entries.put("meta", "deletedClaims", [...deletedClaims(), id].slice(-KEPT_DELETIONS)),
    reserveRoom: () => restoreRoom(database, file),
    close: () => {
      keepRoomOfLog(file);
      database.close();
    },
  };
}

/** Commits all that `work` does, or nothing; within another transaction it is a part of that. */
function transact<T>(database: DatabaseSync, work: () => T): T {
  if (database.isTransaction) return work();
  database.exec("begin immediate");
  try {
    const result = work();
    database.exec("commit");
    return result;
  } catch (error) {
    if (database.isTransaction) database.exec("rollback");
    throw error;
  }
}

function open(file: string): DatabaseSync {
  let database: DatabaseSync | undefined;
  try {
    releaseRoomOfLog(file);
    createPrivateFile(file);
    database = new sqlite.DatabaseSync(file);
    database.exec(`pragma busy_timeout = 250; pragma locking_mode = exclusive;
      pragma journal_mode = wal; pragma synchronous = full; pragma wal_autocheckpoint = 250`);
    migrate(database);
    const found = pragma(database, "quick_check(1)");
    if (found !== "ok") throw damaged(file, new Error(String(found)));
    reserveRoom(database, file);
    return database;
  } catch (error) {
    database?.close();
    throw asStartError(file, error);
  }
}

/** The journal holds the files of modules. SQLite gives its log the mode of this file. */
function createPrivateFile(file: string): void {
  try {
    // Closing a descriptor of an existing file would release this process's lock on it.
    if (file !== ":memory:") closeSync(openSync(file, "wx", 0o600));
  } catch {
    // The file exists, or opening the journal reports why it cannot be created.
  }
}

const pragma = (database: DatabaseSync, name: string): unknown =>
  Object.values(database.prepare(`pragma ${name}`).get() ?? {})[0];

function migrate(database: DatabaseSync): void {
  transact(database, () => {
    const found = pragma(database, "user_version") as number;
    if (found > FORMAT) {
      throw new StartError(
        "data-dir.newer",
        `the journal was written by a newer agent (format ${found}, this one knows ${FORMAT})`,
        "start the agent of that version again, or give this one a data folder of its own",
      );
    }
    if (found === 0) database.exec(TABLES);
  });
}

function asStartError(file: string, error: unknown): unknown {
  // The low eight bits of SQLite's extended result code are the primary code.
  const { errcode } = error as { errcode?: number };
  if (errcode === undefined) return error;
  const number = errcode & 0xff;
  if (number === 5 || number === 6) {
    return new StartError(
      "data-dir.locked",
      `another agent holds ${file}`,
      "stop that agent, or give this one a data folder of its own",
      error,
    );
  }
  if (number === 11 || number === 26) return damaged(file, error);
  if (number === 13 || number === 10) return notWritable(file, error);
  if (number !== 14 && number !== 8) return error;
  return new StartError(
    "data-dir.not-writable",
    `the journal ${file} cannot be written`,
    "make the data folder writable for the agent, or name another one",
    error,
  );
}

function notWritable(file: string, error: unknown): StartError {
  return new StartError(
    "data-dir.not-writable",
    `the journal ${file} cannot be read or written: ${(error as Error).message}`,
    "free disk space, and check the disk for errors",
    error,
  );
}

function damaged(file: string, error: unknown): StartError {
  return new StartError(
    "data-dir.damaged",
    `the journal ${file} is damaged: ${(error as Error).message}`,
    "restore the data folder from a backup; without a journal, run-once steps run again",
    error,
  );
}

function createEntries(database: DatabaseSync) {
  const get = database.prepare("SELECT body FROM entries WHERE kind = ? AND key = ?");
  const all = database.prepare("SELECT key, body FROM entries WHERE kind = ? ORDER BY key");
  const put = database.prepare(
    `INSERT INTO entries VALUES (?, ?, ?)
      ON CONFLICT (kind, key) DO UPDATE SET body = excluded.body`,
  );
  const remove = database.prepare("DELETE FROM entries WHERE kind = ? AND key = ?");
  return {
    get<T>(kind: Kind, key: string): T | undefined {
      const row = get.get(kind, key) as { body: string } | undefined;
      return row === undefined ? undefined : (JSON.parse(row.body) as T);
    },
    all<T>(kind: Kind): [string, T][] {
      const rows = all.all(kind) as { key: string; body: string }[];
      return rows.map(({ key, body }) => [key, JSON.parse(body) as T]);
    },
    put(kind: Kind, key: string, value: unknown): void {
      put.run(kind, key, JSON.stringify(value));
    },
    remove(kind: Kind, key: string): void {
      remove.run(kind, key);
    },
  };
}

/** Part of every report's id, so that a journal made anew never repeats the ids of the old one. */
function journalId(entries: ReturnType<typeof createEntries>): string {
  const found = entries.get<string>("meta", "journalId");
  if (found !== undefined) return found;
  const id = randomUUID().slice(0, 8);
  entries.put("meta", "journalId", id);
  return id;
}

type Reports = Pick<Journal, "addReport" | "pendingReports" | "acknowledge" | "records">;

function createReports(database: DatabaseSync, id: string): Reports {
  const add = database.prepare("INSERT INTO reports (body) VALUES (?)");
  const read = "SELECT seq, body FROM reports";
  const pending = database.prepare(`${read} WHERE acknowledged = 0 ORDER BY seq LIMIT ?`);
  const every = database.prepare(`${read} ORDER BY seq`);
  const acknowledge = database.prepare("UPDATE reports SET acknowledged = 1 WHERE seq = ?");
  const prune = database.prepare(
    `DELETE FROM reports WHERE acknowledged = 1
      AND seq <= (SELECT coalesce(max(seq), 0) FROM reports) - ${KEPT_REPORTS}`,
  );
  const revive = (rows: unknown[]): readonly Report[] =>
    (rows as { seq: number; body: string }[]).map(({ seq, body }) => ({
      ...JSON.parse(body),
      id: `${id}-${seq}`,
    }));
  return {
    addReport: (report) => {
      const { lastInsertRowid } = add.run(JSON.stringify(report));
      return { ...report, id: `${id}-${lastInsertRowid}` } as Report;
    },
    pendingReports: (limit) => revive(pending.all(limit)),
    acknowledge: (ids) => {
      for (const one of ids) {
        const [owner, seq] = one.split("-");
        if (owner === id) acknowledge.run(Number(seq));
      }
      prune.run();
    },
    records: () => revive(every.all()),
  };
}

/**
 * What comes back from disk is checked, and brought to the present form. A schedule that
 * cannot be read is as good as gone: the next apply installs it anew, and no other is held up.
 */
function readable(schedule: InstalledSchedule): readonly InstalledSchedule[] {
  try {
    return [{ ...schedule, state: parseScheduleState(schedule.state) }];
  } catch (error) {
    if (isScheduleStateError(error)) return [];
    throw error;
  }
}

/** An agent that does not know this table can leave it alone, so it is no new format. */
const PIECES_TABLE = `
CREATE TABLE IF NOT EXISTS pieces (
  key INTEGER PRIMARY KEY AUTOINCREMENT,
  run TEXT NOT NULL,
  length INTEGER NOT NULL,
  body TEXT NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pieces_run ON pieces (run);
`;

type Pieces = Pick<
  Journal,
  | "addPiece"
  | "pieces"
  | "runsWithPieces"
  | "hasPieces"
  | "lastPieceNumber"
  | "removePieces"
  | "piecesLength"
>;

/** The pieces of output that the server does not have yet. */
function createPieces(database: DatabaseSync): Pieces {
  database.exec(PIECES_TABLE);
  const add = database.prepare("INSERT INTO pieces (run, length, body) VALUES (?, ?, ?)");
  const next = database.prepare(
    "SELECT key, body FROM pieces WHERE run >= ? ORDER BY run, key LIMIT ?",
  );
  const runs = database.prepare("SELECT DISTINCT run FROM pieces ORDER BY run");
  const ofRun = database.prepare("SELECT 1 FROM pieces WHERE run = ? LIMIT 1");
  const newest = database.prepare(
    "SELECT body ->> 'number' AS number FROM pieces WHERE run = ? ORDER BY key DESC LIMIT 1",
  );
  const remove = database.prepare("DELETE FROM pieces WHERE key = ?");
  const total = database.prepare("SELECT coalesce(sum(length), 0) AS length FROM pieces");
  return {
    addPiece: (piece) => {
      add.run(piece.of, piece.text.length, JSON.stringify(piece));
    },
    pieces: (limit, firstRun = "") =>
      (next.all(firstRun, limit) as { key: number; body: string }[]).map(({ key, body }) => ({
        key,
        piece: JSON.parse(body) as OutputPiece,
      })),
    runsWithPieces: () => (runs.all() as { run: string }[]).map(({ run }) => run),
    hasPieces: (of) => ofRun.get(of) !== undefined,
    lastPieceNumber: (of) => (newest.get(of) as { number: number } | undefined)?.number,
    removePieces: (keys) => {
      for (const key of keys) remove.run(key);
    },
    piecesLength: () => (total.get() as { length: number }).length,
  };
}
