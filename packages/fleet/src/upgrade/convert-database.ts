import { createControlPlane } from "@mesh/scheduler/control-plane";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { migrate } from "../db/migrations.ts";
import { openSqlite } from "../db/open-sqlite.ts";
import { convertJobs, SELECT_STORED_IDS } from "./convert-jobs.ts";
import { convertSchedules } from "./convert-schedules.ts";
import { createPrivateFile, removeDatabase, withDatabase } from "./format1-file.ts";

/**
 * The tables that need no conversion beyond SQL. Two have no successor: `volume_uses` repeats the
 * Jobs' specs, and `node_reports` filtered duplicate reports, which are now idempotent.
 */
const COPY_TABLES = `
  insert into mesh_namespaces (name, created_at)
  select name, created_at from format1.namespaces;

  insert into mesh_secrets (namespace, name, key, value, updated_at)
  select namespace, name, key, value, updated_at from format1.secrets;

  insert into mesh_modules (name, manifest, updated_at)
  select name, manifest_json, updated_at from format1.modules;

  insert into mesh_assignments (module, node)
  select module, node from format1.assignments;

  insert into mesh_claims (namespace, claim, node)
  select namespace, claim, node from format1.volume_claims;

  -- Only the end of the lease was stored: the last heartbeat is estimated from the default lease.
  insert into mesh_nodes (name, labels, cpu_millicores, memory_bytes, engine, agent_version,
    zone_data, seen_at, is_ready, is_lost, is_cordoned, status, generation, declaration)
  select name, labels_json, cpu_millicores, memory_bytes, engine_json, agent_version,
    zone_data, lease_expires_at - 30000, status = 'ready', status <> 'ready', false, status_json,
    generation, declaration_json
  from format1.nodes;

  insert into mesh_events (id, at, type, kind, namespace, name, message, data)
  select id, at, type, kind, namespace, name, message, data_json from format1.events;

  insert into mesh_container_runs (node, module, container, key, at, is_ended, outcome, record)
  select node, module, container, key, at, ended,
    case when json_valid(record_json) then record_json ->> 'outcome' end, record_json
  from format1.container_runs order by at;

  -- Like live output, with NUL replaced. SQL's replace() cannot search for that character.
  insert into mesh_output (of_run, number, at, text)
  select id, 0,
    coalesce(case when json_valid(task_json) then task_json ->> 'finishedAt' end, created_at),
    without_nul(cast(output as blob))
  from format1.tasks where output is not null;

  insert into mesh_output_sizes (of_run, at, size)
  select of_run, at, length(text) from mesh_output;

  -- For schedules whose successful Jobs are all deleted; a trigger has recorded the others.
  insert into mesh_last_successes (schedule_uid, at)
  select schedule_uid, max(decided_at) from format1.ledger
  where final_status = 'succeeded' group by schedule_uid
  on conflict do nothing;

  create table mesh_format1_jobs (
    id text primary key,
    namespace text not null,
    stored_id text not null) without rowid;

  insert into mesh_format1_jobs ${SELECT_STORED_IDS};`;

/**
 * Writes a current database with the content of one in format 1, whose write-ahead log is merged
 * into its file. Returns a warning for each row that is unreadable; such rows stop no others.
 */
export async function convertDatabase(options: {
  readonly from: string;
  readonly to: string;
  readonly now: number;
}): Promise<readonly string[]> {
  const { from, to, now } = options;
  withDatabase(from, (database) => {
    const result = database.prepare("pragma quick_check(1)").get()?.quick_check;
    if (result !== "ok") throw new Error(String(result));
    // Unlike a checkpoint, this fails while another program has the file open.
    database.exec("pragma journal_mode = delete");
  });
  createPrivateFile(to);
  const warnings = await importSchedulerData(from, to, now);
  removeDatabase(`${to}-lock`);
  withDatabase(to, (database) => {
    database.function("without_nul", (bytes) =>
      Buffer.from((bytes as Uint8Array | null) ?? [])
        .toString()
        .replaceAll("\0", "\ufffd"),
    );
    database.exec("pragma journal_mode = delete");
    database.prepare("attach ? as format1").run(from);
    database.exec("begin");
    database.exec(COPY_TABLES);
    database.exec("commit");
  });
  return warnings;
}

/** Creates all tables, and imports Jobs and schedules. Returns warnings. */
async function importSchedulerData(
  from: string,
  to: string,
  now: number,
): Promise<readonly string[]> {
  const scheduler = createControlPlane({ store: sqliteStore(to) });
  await scheduler.open();
  const source = openSqlite(":memory:");
  try {
    await migrate(scheduler.connection);
    source.prepare("attach ? as format1").run(from);
    return [
      ...(await convertJobs(source, scheduler.import)),
      ...(await convertSchedules(source, scheduler.import, now)),
    ];
  } finally {
    source.close();
    await scheduler.close();
  }
}
