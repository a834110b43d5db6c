import { expect, it } from "vitest";
import type { JobsQuery } from "../../src/index.ts";
import { lookupContract } from "../contracts/lookups.ts";
import { pagingContract } from "../contracts/paging.ts";
import { serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { meteredSqlite } from "../support/metered-sqlite.ts";

pagingContract("SQLite", meteredSqlite);

it.each<[object, RegExp]>([
  [{ offset: 10_001 }, /offset.*0 to 10000.*cursor/s],
  [{ offset: -1 }, /offset.*0 to 10000/s],
  [{ offset: "1" }, /offset.*whole number/s],
  [{ offset: 0, cursor: "x" }, /offset and cursor.*remove offset/],
  [{ order: "asc" }, /order.*newest.*oldest/s],
  [{ includeProgress: 1 }, /includeProgress/],
  [{ cursor: ".10001" }, /cursor ".10001" is not valid/],
  [{ cursor: "x.1" }, /cursor .* is not valid/],
])("jobs refuses %j without reading a Job", async (query, message) => {
  const { scheduler } = await serviceOn((now) => {
    const store = memoryStore(now);
    const scan = () => Promise.reject(new Error("it has read"));
    return intercept(store, { manage: { scan } }, { mayBeUnused: true });
  });
  const page = scheduler.jobs(query as JobsQuery);
  await expect(page).rejects.toThrow(message);
  await expect(page).rejects.toHaveProperty("code", "invalidArgument");
});

it.each([{ order: "oldest" }, { offset: 1 }, { includeProgress: true }])(
  "bulk calls and the HTTP API refuse %j",
  async (option) => {
    const { scheduler, send } = await serviceOn(memoryStore);
    await expect(scheduler.cancelMany(option as never)).rejects.toThrow("invalid filter");
    const [[name = "", value] = []] = Object.entries(option);
    expect((await send("GET", "job-list", { [name]: String(value) })).status).toBe(400);
  },
);
lookupContract("SQLite", meteredSqlite);
