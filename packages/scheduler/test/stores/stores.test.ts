import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "@photostructure/sqlite";
import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/stores/memory/store.ts";
import { placedContract } from "../contracts/assignments.ts";
import { overviewContract } from "../contracts/attention.ts";
import { enqueueManyContract } from "../contracts/enqueue-many.ts";
import { handlerContract } from "../contracts/handlers.ts";
import { jobContract, type StoreUnderTest } from "../contracts/jobs.ts";
import { manageContract } from "../contracts/manage.ts";
import { prefetchContract } from "../contracts/prefetch.ts";
import { scheduleContract } from "../contracts/schedules.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const memory = async (): Promise<StoreUnderTest> => {
  const store = memoryStore(Date.now);
  return { store, end: async () => undefined };
};

const sqlite = async (): Promise<StoreUnderTest> => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-scheduler-"));
  const file = join(folder, "jobs.db");
  const store = sqliteStore(file);
  await store.open();
  return {
    store,
    async transact(end, work) {
      const own = new DatabaseSync(file, { timeout: 5_000 });
      own.exec("begin immediate");
      await work(own);
      own.exec(end);
      own.close();
    },
    async end() {
      await store.close();
      rmSync(folder, { recursive: true });
    },
  };
};

for (const [name, make] of Object.entries({ memory, sqlite })) {
  jobContract(name, make);
  enqueueManyContract(name, make);
  scheduleContract(name, make);
  handlerContract(name, make);
  manageContract(name, make);
  placedContract(name, make);
  overviewContract(name, make);
}
overviewContract("a store without the optional calls", async () => {
  const { store, end } = await memory();
  return { store: { ...store, loadSchedules: undefined, listSuccesses: undefined }, end };
});
prefetchContract("sqlite", sqlite);
