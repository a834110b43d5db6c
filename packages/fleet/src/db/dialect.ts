import type { Exec, MigrationContext } from "@mesh/scheduler/control-plane";
import { refusal } from "../errors/api-error.ts";

/**
 * What differs between the databases for the fleet's own tables. Released migrations are built from
 * these fragments, so the SQL of an existing one must not change.
 */
export interface Dialect {
  /** How a message refers to the database. */
  readonly name: string;
  /** The words before and after `primary key` for an id that is never reused. */
  readonly generatedId: { readonly type: string; readonly suffix: string };
  /** Returns the statements that create a row-level `after` trigger. */
  createTrigger(context: MigrationContext, trigger: Trigger): readonly string[];
  /** Returns the indexes that a search for renamed Jobs needs besides the primary key. */
  renamedJobIndexes(context: MigrationContext): readonly string[];
  /** Returns an expression for `completedAt` in the history of the Job row with this alias. */
  completedAt(job: string): string;
  /** Returns an expression for the `failureReason` of the last task in that history. */
  lastFailureReason(job: string): string;
  /** Blocks other transactions that insert into the table until this one ends. */
  serializeInserts(exec: Exec, table: string): Promise<void>;
  /** Returns whether the database was converted from release 938587e. */
  isUpgraded(exec: Exec): Promise<boolean>;
  /** Throws an API error unless the server itself can back up this database. */
  requireBackupSupport(): void;
}

interface Trigger {
  readonly name: string;
  /** The SQL between `after` and `when`, such as `insert on` and a table. */
  readonly event: string;
  readonly when: string;
  /** Statements, separated by semicolons. */
  readonly body: string;
}

/** The only place in the fleet that asks which database it runs on. */
export function dialectOf({ isPostgres }: { readonly isPostgres: boolean }): Dialect {
  return isPostgres ? POSTGRES : SQLITE;
}

const POSTGRES: Dialect = {
  name: "PostgreSQL",
  generatedId: { type: "bigint generated always as identity", suffix: "" },
  createTrigger: ({ of }, { name, event, when, body }) => [
    `create function ${of(name)}() returns trigger language plpgsql
      as $$ begin ${body}; return null; end $$`,
    `create trigger ${name} after ${event} for each row when (${when})
      execute function ${of(name)}()`,
  ],
  // The default collation may ignore punctuation, such as the dot in a renamed Job's id.
  renamedJobIndexes: ({ index }) => [
    index("jobs_renamed", "jobs", `(namespace, id collate "C") where id like '%.%'`),
  ],
  // The history is read with patterns, because the JSON parser rejects a NUL in a message.
  completedAt: (job) => `substring(${job}.history from '"completedAt":([0-9]+)')::bigint`,
  lastFailureReason: (job) =>
    `substring(${job}.history from '"failureReason":"([A-Za-z]+)"(?!.*"jobId":)')`,
  async serializeInserts(exec, table) {
    await exec("select pg_advisory_xact_lock(hashtext($1))", [table]);
  },
  // That release ran on SQLite only.
  isUpgraded: async () => false,
  requireBackupSupport() {
    const message = "this server keeps its state in PostgreSQL";
    throw refusal(409, "backup.postgres", message, "back it up with pg_dump");
  },
};

const SQLITE: Dialect = {
  name: "the database",
  generatedId: { type: "integer", suffix: "autoincrement" },
  createTrigger: ({ of }, { name, event, when, body }) => [
    `create trigger ${of(name)} after ${event} when ${when} begin ${body}; end`,
  ],
  renamedJobIndexes: () => [],
  completedAt: (job) => historyField(job, "$.job.completedAt"),
  lastFailureReason: (job) => historyField(job, "$.tasks[#-1].failureReason"),
  // There is only one writer at a time.
  serializeInserts: async () => undefined,
  async isUpgraded(exec) {
    const tables = await exec("select 1 from sqlite_master where name = 'mesh_format1_jobs'", []);
    return tables.length > 0;
  },
  requireBackupSupport: () => undefined,
};

function historyField(job: string, path: string): string {
  return `case when json_valid(${job}.history) then json_extract(${job}.history, '${path}') end`;
}
