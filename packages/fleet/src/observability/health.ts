import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  statfsSync,
  statSync,
} from "node:fs";
import { basename, dirname } from "node:path";
import { dialectOf } from "../db/dialect.ts";
import type { Database } from "../db/tables.ts";
import { oneLine } from "../errors/one-line.ts";
import type { Health } from "../model/fleet.ts";

/** How long a controller may take for a pass; one that has nothing to do passes every 10 s. */
const PASS_MS = 60_000;
const PROBE_MS = 1_000;
/** How long a health check waits for the probe's write. */
const PROBE_TIMEOUT_MS = 5_000;

interface Watched {
  readonly name: string;
  /** On the monotonic clock: its last finished pass, or when it started. */
  since: number;
  lastPassAt?: number;
  error?: string | undefined;
}

export function createHealth(options: {
  readonly database: Database;
  readonly now: () => number;
  readonly elapsed: () => number;
  readonly disk?: Disk | undefined;
  /** Called after each pass, with its error if it failed. */
  readonly onPass?: ((controller: string, seconds: number, error?: unknown) => void) | undefined;
}): Health {
  const { database, now, elapsed, disk, onPass } = options;
  const { name: databaseName } = dialectOf(database);
  const watched: Watched[] = [];
  const probe = createProbe(options);
  return {
    watch(name, pass) {
      const one: Watched = { name, since: elapsed() };
      watched.push(one);
      return async () => {
        const begun = elapsed();
        try {
          const next = await pass();
          onPass?.(name, (elapsed() - begun) / 1000);
          Object.assign(one, { since: elapsed(), lastPassAt: now(), error: undefined });
          return next;
        } catch (error) {
          one.error = oneLine(error);
          onPass?.(name, (elapsed() - begun) / 1000, error);
          throw error;
        }
      };
    },
    async read() {
      const { lastWriteAt, problem } = await probe();
      const { freeBytes, problems = [] } = disk?.inspect() ?? {};
      const all = [
        ...problems,
        ...(problem === undefined ? [] : [`${databaseName} is not writable: ${problem}`]),
        ...watched.flatMap((one) => lateness(one, elapsed()) ?? []),
      ];
      return {
        status: all.length === 0 ? "ok" : "failing",
        problems: all,
        controllers: watched.map(({ name, lastPassAt }) => ({
          name,
          ...(lastPassAt === undefined ? {} : { lastPassAt }),
        })),
        ...(lastWriteAt === undefined ? {} : { lastWriteAt }),
        ...(freeBytes === undefined ? {} : { freeBytes }),
      };
    },
  };
}

function lateness({ name, since, error }: Watched, now: number): string | undefined {
  const late = now - since;
  if (late <= PASS_MS) return undefined;
  const why =
    error === undefined ? "restart the server if this persists" : `it fails with: ${error}`;
  return `the controller ${name} has finished no pass for ${Math.floor(late / 1000)} s; ${why}`;
}

/** Probes the database with a write. At most one is in flight. */
function createProbe({ database, now, elapsed }: Parameters<typeof createHealth>[0]) {
  const text = `insert into ${database.table("probes")} (id, at) values (1, $1)
    on conflict (id) do update set at = excluded.at`;
  let state: { readonly lastWriteAt?: number; readonly problem?: string } = {};
  let begun = Number.NEGATIVE_INFINITY;
  let writing: Promise<void> | undefined;
  const write = async (): Promise<void> => {
    try {
      const at = now();
      await database.exec(text, [at]);
      state = { lastWriteAt: at };
    } catch (error) {
      state = { ...state, problem: oneLine(error) };
    }
    writing = undefined;
  };
  return async () => {
    if (writing === undefined && elapsed() - begun >= PROBE_MS) {
      begun = elapsed();
      writing = write();
    }
    if (writing === undefined) return state;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<boolean>((resolve) => {
      timer = setTimeout(resolve, PROBE_TIMEOUT_MS, true);
    });
    const isLate = await Promise.race([writing, late]);
    clearTimeout(timer);
    return isLate ? { ...state, problem: "it does not respond" } : state;
  };
}

/** The file of the state, and the disk that it is on. */
export interface Disk {
  inspect(): { readonly freeBytes: number; readonly problems: readonly string[] };
  close(): void;
}

/** With less free space than this, the server is unhealthy. */
const LEAST_FREE_BYTES = 100 * 1024 ** 2;
const HEADER = "SQLite format 3\0";

/**
 * Watches the file of the state. It has to be opened before SQLite opens it, and closed after
 * SQLite has closed it: closing any file ends the locks that the process has on it.
 */
export function openDisk(file: string, leastFreeBytes = LEAST_FREE_BYTES): Disk {
  const opened = openSync(file, "r");
  const own = fstatSync(opened);
  const isWhole = (): boolean => {
    const header = Buffer.alloc(HEADER.length);
    return readSync(opened, header, 0, header.length, 0) > 0 && header.toString() === HEADER;
  };
  const fileProblem = (): string | undefined => {
    const lost = "stop the server and restore it from a backup";
    const found = existsSync(file) ? statSync(file) : undefined;
    if (found === undefined) return `${file} was deleted; ${lost}`;
    if (found.ino !== own.ino || found.dev !== own.dev) return `${file} was replaced; ${lost}`;
    if (!existsSync(`${file}-wal`)) return `${file}-wal was deleted; restart the server`;
    if (!isWhole())
      return `${file} was overwritten and is not a database; restore it from a backup`;
    if (!mayWrite(file, found.mode)) return `${file} is read-only; let the server write to it`;
    return undefined;
  };
  return {
    inspect() {
      const { bavail, bsize } = statfsSync(dirname(file));
      const freeBytes = bavail * bsize;
      const damage = fileProblem();
      const free = `${Math.floor(freeBytes / 1024 ** 2)} MiB`;
      const least = `${Math.floor(leastFreeBytes / 1024 ** 2)} MiB`;
      const full = `the disk of ${basename(file)} has ${free} left, less than ${least}; free space`;
      return {
        freeBytes,
        problems: [...(damage ? [damage] : []), ...(freeBytes < leastFreeBytes ? [full] : [])],
      };
    },
    close: () => closeSync(opened),
  };
}

/**
 * An open file can still be written after its permissions are removed; the next start could not.
 */
function mayWrite(file: string, mode: number): boolean {
  try {
    accessSync(file, constants.W_OK);
    return (mode & 0o222) !== 0;
  } catch {
    return false;
  }
}
