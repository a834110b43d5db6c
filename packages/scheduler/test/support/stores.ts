import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { StoreUnderTest } from "../contracts/jobs.ts";
import { sqliteStore } from "./internal-stores.ts";

export const sqlite = async (): Promise<StoreUnderTest> => {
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
