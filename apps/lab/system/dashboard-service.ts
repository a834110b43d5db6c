import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import {
  createScheduler,
  type JobHandlers,
  type Scheduler,
  type SchedulerOptions,
  toExpress,
} from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";

/** A service with schedules in a SQLite file, and its page under `/jobs/`. */
export interface DashboardService {
  readonly scheduler: Scheduler;
  readonly url: string;
  readonly now: () => number;
  /** Ends the service as a release does. The returned function starts it again, on the same port. */
  readonly pause: () => Promise<() => Promise<void>>;
  readonly stop: () => Promise<void>;
}

export interface ServiceOptions
  extends Pick<SchedulerOptions, "queues" | "authorize" | "loginUrl"> {
  /** Replaces the SQLite file. */
  readonly store?: SchedulerOptions["store"];
  readonly work?: SchedulerOptions<JobHandlers>["work"];
  /** Writes what the service finds when it starts. */
  readonly seed?: ((file: string) => Promise<void>) | undefined;
  /** When the service believes it starts. */
  readonly startsAt?: number | undefined;
}

export async function startDashboardService(options: ServiceOptions): Promise<DashboardService> {
  const folder = await temporaryFolder("page");
  const file = join(folder, "service.db");
  await options.seed?.(file);
  const ahead = (options.startsAt ?? Date.now()) - Date.now();
  const now = (): number => Date.now() + ahead;
  const scheduler = createScheduler({
    store: options.store ?? sqliteStore(file, { now }),
    title: "Shop",
    graceSeconds: 1,
    work: options.work,
    queues: options.queues,
    authorize: options.authorize ?? (() => true),
    loginUrl: options.loginUrl,
    onEvent: () => undefined,
  });
  const start = async (port: number): Promise<Server> => {
    await scheduler.start();
    const server = createServer(toExpress(scheduler.handler));
    await new Promise<void>((done) => server.listen(port, "127.0.0.1", done));
    return server;
  };
  let server = await start(0);
  const { port } = server.address() as AddressInfo;
  const end = async (): Promise<void> => {
    const closed = new Promise((done) => server.close(done));
    server.closeAllConnections();
    await closed;
    await scheduler.stop({ drainSeconds: 0 });
  };
  return {
    scheduler,
    now,
    url: `http://127.0.0.1:${port}/jobs/`,
    async pause() {
      await end();
      return async () => {
        server = await start(port);
      };
    },
    async stop() {
      await end();
      await removeFolder(folder);
    },
  };
}
