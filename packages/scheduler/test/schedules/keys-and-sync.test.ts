import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import {
  expectUnchangedSyncToWriteNothing,
  hourly,
  keysContract,
  owner,
  syncContract,
} from "../contracts/keys-and-sync.ts";
import { sqliteStore } from "../support/internal-stores.ts";

for (const contract of [keysContract, syncContract]) {
  contract("the test scheduler");
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}

function setUp() {
  const store = sqliteStore(":memory:");
  const scheduler = createScheduler({ store, authorize: () => true });
  onTestFinished(() => scheduler.stop());
  return { scheduler, query: (text: string) => store.database?.exec(text, []) };
}

it("unchanged schedules write nothing", () => expectUnchangedSyncToWriteNothing(20));

it("a schedule gets back the key that a rollback dropped", async () => {
  const { scheduler, query } = setUp();
  await scheduler.apply(hourly("digest", "a"));
  await query("update mesh_schedules set key = null, declared_name = null");
  await scheduler.apply(hourly("digest", "a"));
  expect(await scheduler.schedules()).toMatchObject([{ name: "digest", key: "a" }]);
});

it("every route that names a schedule takes scheduleKey", async () => {
  const { scheduler } = setUp();
  const key = "a/b &c";
  await scheduler.sync([hourly("d", key), hourly("d", "other")], owner);
  const call = async (method: string, path: string, query = {}) => {
    const url = `http://localhost/api/${path}?${new URLSearchParams({ ...query, scheduleKey: key })}`;
    const headers = { "content-type": "application/json" };
    const response = await scheduler.handler(new Request(url, { method, headers }));
    expect(response.status, path).toBe(200);
    return response.json();
  };
  for (const verb of ["trigger", "suspend", "resume"]) await call("POST", `schedules/d/${verb}`);
  expect(await call("GET", "runs", { schedule: "d", outcome: "create" })).toMatchObject([{ key }]);
  expect(await call("GET", "schedules", { name: "d" })).toMatchObject([{ key }]);
  const span = { from: "2026-01-01T00:00Z", to: "2026-01-01T01:00Z" };
  for (const method of ["GET", "POST"]) await call(method, "schedules/d/backfill", span);
  await call("GET", "schedules/d/why");
  await call("POST", "schedules/d/remove");
  expect(await scheduler.schedules()).toMatchObject([{ key: "other" }]);
});
