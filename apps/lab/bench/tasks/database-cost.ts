// What a run costs PostgreSQL: statements from pg_stat_statements, processor time and WAL.
import { readdirSync, readFileSync } from "node:fs";
import pg from "pg";

/** Linux reports times to programs in hundredths of a second (USER_HZ). */
const TICK_MS = 10;
const MAX_SCANS = 10;
/** Field numbers of /proc/PID/stat, as in proc(5). */
const STAT = { state: 3, ppid: 4, cutime: 16, cstime: 17 } as const;

const READ_COUNTERS = `
  select coalesce(sum(calls), 0) as statements,
         (select dealloc from pg_stat_statements_info) as evictions,
         pg_current_wal_insert_lsn() - '0/0' as wal_bytes
  from pg_stat_statements(showtext => false)
  where dbid = (select oid from pg_database where datname = current_database())`;

const RESET_STATEMENTS = `
  select pg_stat_statements_reset(dbid => oid) from pg_database where datname = current_database()`;

export interface Cost {
  /** Top-level statements in this database, including BEGIN and COMMIT. */
  readonly statements: number;
  /** The processor time of the whole server, including its background processes. */
  readonly databaseCpuMs: number;
  /** The write-ahead log of the whole server. */
  readonly walBytes: number;
}

/** Returns a function that measures an action. Open it before the connections that it counts. */
export async function openCostMeter(
  connectionString: string,
): Promise<(action: () => Promise<void>) => Promise<Cost>> {
  const client = new pg.Client({ connectionString });
  await client.connect();
  const firstRow = async (sql: string) => (await client.query(sql)).rows[0];
  const { pid, name } = await firstRow("select pg_backend_pid() pid, current_database() as name");
  // A backend's title names its database; the pid of a remote one could be any local process.
  if (!readProc(pid, "cmdline").includes(name)) {
    throw new Error("PostgreSQL is not visible in /proc; run on Linux and omit --database-url");
  }
  const postmaster = statField(pid, STAT.ppid);
  await client.query("create extension if not exists pg_stat_statements");
  await client.query(`alter database ${name} set pg_stat_statements.track = 'top'`);
  await client.query("set pg_stat_statements.track = 'none'");
  // Fails before the warm-up if the module is not in shared_preload_libraries.
  await client.query(READ_COUNTERS);

  return async (action) => {
    const before = await firstRow(READ_COUNTERS);
    const cpuBeforeMs = serverCpuMs(postmaster);
    await action();
    const databaseCpuMs = serverCpuMs(postmaster) - cpuBeforeMs;
    const after = await firstRow(READ_COUNTERS);
    // Entries outlive their database, and those of many runs would fill the table.
    await client.query(RESET_STATEMENTS);
    if (after.evictions !== before.evictions) {
      throw new Error("pg_stat_statements evicted counts; raise pg_stat_statements.max");
    }
    return {
      statements: after.statements - before.statements,
      databaseCpuMs,
      walBytes: after.wal_bytes - before.wal_bytes,
    };
  };
}

function serverCpuMs(postmaster: number): number {
  const exitedMs = (): number =>
    (statField(postmaster, STAT.cutime) + statField(postmaster, STAT.cstime)) * TICK_MS;
  for (let scan = 0; scan < MAX_SCANS; scan += 1) {
    const exitedBeforeMs = exitedMs();
    // Unlike stat, schedstat is precise enough for many nearly idle backends.
    const liveNs = readdirSync("/proc")
      .map(Number)
      .filter((pid) => pid === postmaster || (pid > 0 && statField(pid, STAT.ppid) === postmaster))
      .reduce((sum, pid) => sum + Number(readProc(pid, "schedstat").split(" ")[0]), 0);
    if (liveNs === 0) throw new Error("this kernel reports no time in /proc/PID/schedstat");
    // A backend that exited during the scan may be missing from both sums.
    if (exitedMs() === exitedBeforeMs) return exitedBeforeMs + liveNs / 1e6;
  }
  throw new Error(`PostgreSQL processes exited during ${MAX_SCANS} scans; use a quiet server`);
}

function statField(pid: number, field: number): number {
  const stat = readProc(pid, "stat");
  // The command name precedes the state, and may contain spaces and parentheses.
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[field - STAT.state]);
}

/** Returns an empty string if the process has exited or is hidden. */
function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}
