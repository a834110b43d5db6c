import type pg from "pg";
import { expect, it, onTestFinished, vi } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { systemClock } from "../src/runtime/clock.ts";
import { postgresFixture } from "./postgres-fixture.ts";

it("a new process starts its first Job within 25 statements, and does its upkeep later", async () => {
  const { schema, newPool, newScheduler } = postgresFixture();
  await newScheduler(newPool()).scheduler.runDue();
  const sent: string[] = [];
  const pool = newPool().on("connect", (client) => {
    const query = client.query.bind(client);
    const record = (config: pg.QueryConfig) => {
      sent.push(config.text);
      return query(config);
    };
    Object.assign(client, { query: record });
  });
  // The worker's clock stands still, so that the count does not depend on the machine's speed.
  const clock = vi.spyOn(systemClock, "elapsed").mockReturnValue(systemClock.elapsed());
  onTestFinished(() => clock.mockRestore());
  const started = Promise.withResolvers<readonly string[]>();
  const mail = (): void => started.resolve([...sent]);
  const scheduler = createScheduler({ store: postgresStore(pool, { schema }), work: { mail } });
  onTestFinished(() => scheduler.stop());
  await scheduler.start();
  await scheduler.enqueue({ work: "mail" });
  const before = await started.promise;
  expect(before.length).toBeLessThanOrEqual(25);

  const upkeep = [/repair_turns/, /delete from \w+\.workers/, /update \w+\.schedules/];
  const doneIn = (texts: readonly string[]) =>
    upkeep.filter((pattern) => texts.some((text) => pattern.test(text)));
  expect(doneIn(before)).toEqual([]);
  clock.mockRestore();
  await expect.poll(() => doneIn(sent), { timeout: 5_000 }).toEqual(upkeep);
}, 20_000);
