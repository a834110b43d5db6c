import { expect, it } from "vitest";
import { keepingUpContract } from "../contracts/keeping-up.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { connectionTo, newFile } from "../support/sqlite.ts";
import { steppedWorld } from "../support/stepped-world.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

keepingUpContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it("a worker reports a removal in a transaction, once", async () => {
  const file = newFile();
  const { apply, run, scheduler, eventsOf } = steppedWorld((now) => sqliteStore(file, { now }));
  await apply();
  const database = connectionTo(file);
  database.exec("begin immediate");
  await scheduler.remove("s", { transaction: database });
  database.exec("commit");
  expect(eventsOf(/removed/)).toEqual([]);
  await run(60_000);
  expect(eventsOf(/removed/)).toMatchObject([{ type: "schedule.removed", schedule: "s" }]);
});
