import { expect, it } from "vitest";
import { readOverview } from "../../src/monitor/overview.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { serverUrl } from "../postgres-fixture.ts";
import { cluster, jobsOf } from "./cluster.ts";

it.skipIf(!serverUrl)("a reserved Job holds its group's slot, and is shown as queued", async () => {
  const queue = cluster({ concurrency: { perGroup: 1 } });
  await queue.client.pauseWork("task");
  await queue.start(1);
  await queue.enqueue(jobsOf("a", 2));
  await queue.admin.query(
    `update ${queue.schema}.jobs set reserved_until = $1, lease_expires_at = $1 where id = 'a-0'`,
    [Date.now() + 600_000],
  );
  await queue.client.resumeWork("task");

  expect(await queue.client.whyJob("a-0")).toMatchObject({ reason: "workersBusy" });
  expect(await queue.client.whyJob("a-1")).toMatchObject({
    reason: "groupLimit",
    blockedBy: ["a-0"],
  });
  const store = postgresStore(queue.admin, { schema: queue.schema });
  const { handlers } = await readOverview(store).finally(() => store.close());
  expect(handlers).toMatchObject([
    {
      counts: { pending: 2, running: 0 },
      limits: [{ kind: "perGroup", used: 1 }],
      groups: [{ queued: 2, running: 0 }],
    },
  ]);
});
