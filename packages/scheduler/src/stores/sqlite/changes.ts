// SQLite has no notifications, but it tells cheaply whether another connection has committed. That
// covers every writer, also one that exits right after its commit.

import type { WaitingWork } from "../../model/records.ts";
import type { Run } from "../database.ts";
import type { NewsListener } from "../notifications.ts";
import { select } from "../sql/builder.ts";
import { jobStatements } from "../sql/job-statements.ts";
import { realTimers } from "./commits.ts";
import { SQLITE_DIALECT } from "./dialect.ts";

const POLL_MS = 50;

/**
 * What the topic `changes` is about: leased Jobs that an event has changed, definitions and live
 * workers. A worker follows that topic with a heartbeat, so announcing every commit would make two
 * workers wake each other forever. The other topics cause no write unless something is due.
 */
export const CHANGES_DIGEST = `select json_array(
    (select group_concat(rowid || ':' || version) from mesh_jobs
      where lease_expires_at is not null and history is not null),
    (select group_concat(json_array(work, limits, defaults, queue, override)) from mesh_handlers),
    (select group_concat(id) from mesh_workers where expires_at > seen_at)) as digest`;

interface Source {
  /** Changes with each commit of another connection. Undefined while the file is not open. */
  dataVersion(): number | undefined;
  readonly read: Run;
}

/** Calls `notify` soon after commits of other connections. Returns the function that stops it. */
export function watchChanges({ dataVersion, read }: Source, notify: NewsListener): () => void {
  const { waitingHandlers } = jobStatements(SQLITE_DIALECT);
  let version = dataVersion();
  let digest: unknown;
  let isReading = false;
  const announce = async (): Promise<void> => {
    const [waiting, [row]] = await Promise.all([
      select<WaitingWork>(read, waitingHandlers, ["[]"]),
      read(CHANGES_DIGEST, []),
    ]);
    const works = waiting.map(({ work }) => work);
    notify("jobs", works);
    for (const topic of ["schedules", "events", "output"] as const) notify(topic);
    if (row?.digest !== digest) notify("changes");
    digest = row?.digest;
  };
  const poll = async (): Promise<void> => {
    const current = isReading ? undefined : dataVersion();
    if (current === undefined || current === version) return;
    isReading = true;
    try {
      await announce();
      version = current;
    } catch {
      // The next poll tries again, and the scheduler's own calls report the error.
    }
    isReading = false;
  };
  const timer = realTimers.setInterval(poll, POLL_MS);
  timer.unref();
  return () => realTimers.clearInterval(timer);
}
