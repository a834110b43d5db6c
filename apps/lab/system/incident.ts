import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createScheduler, type SchedulerOptions, type Store, toExpress } from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import pg from "pg";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { causeIncident, type IncidentScheduler, incidentWork } from "./incident-work.ts";

export { INCIDENT } from "./incident-work.ts";

export interface IncidentOptions {
  /** Uses a temporary schema of this database instead of a SQLite file. */
  readonly postgresUrl?: string | undefined;
  readonly isReadOnly?: boolean | undefined;
  readonly scheduler?: Omit<SchedulerOptions, "store" | "work"> | undefined;
  /** The store's clock. */
  readonly now?: (() => number) | undefined;
  /** Writes history before the service starts. */
  readonly seed?: ((store: Store) => Promise<void>) | undefined;
}

export interface Incident {
  readonly scheduler: IncidentScheduler;
  /** The dashboard's address, ending in a slash. */
  readonly url: string;
  /** Makes `charge-card` succeed from now on. */
  readonly repair: () => void;
  readonly stop: () => Promise<void>;
}

/** Starts a live service, and resolves once its queue is in the steady state of `INCIDENT`. */
export async function startIncident(options: IncidentOptions = {}): Promise<Incident> {
  const { createStore, remove } = await temporaryDatabase(options);
  await options.seed?.(createStore());
  let isRepaired = false;
  const scheduler = createScheduler({
    title: "Shop",
    graceSeconds: 1,
    authorize: () => (options.isReadOnly ? "read" : true),
    onEvent: () => undefined,
    ...options.scheduler,
    store: createStore(),
    work: incidentWork(() => isRepaired),
  });
  const server = createServer(toExpress(scheduler.handler));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = async (): Promise<void> => {
    server.close();
    server.closeAllConnections();
    await scheduler.stop({ drainSeconds: 0 });
    await remove();
  };
  try {
    await scheduler.start({ concurrency: 10 });
    await causeIncident(scheduler, (options.now ?? Date.now)());
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    scheduler,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/jobs/`,
    repair() {
      isRepaired = true;
    },
    stop,
  };
}

async function temporaryDatabase({ postgresUrl, now }: IncidentOptions) {
  if (postgresUrl === undefined) {
    const folder = await temporaryFolder("incident");
    return {
      createStore: (): Store => sqliteStore(join(folder, "service.db"), { now }),
      remove: (): Promise<void> => removeFolder(folder),
    };
  }
  const pool = new pg.Pool({ connectionString: postgresUrl });
  const schema = `incident_${randomUUID().slice(0, 8)}`;
  return {
    createStore: (): Store => postgresStore(pool, { schema, now }),
    async remove(): Promise<void> {
      await pool.query(`drop schema if exists ${schema} cascade`);
      await pool.end();
    },
  };
}
