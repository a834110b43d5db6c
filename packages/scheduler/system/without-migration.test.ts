import { readFileSync } from "node:fs";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { migrate, postgresStore } from "../src/postgres.ts";
import { fixture } from "../test/contracts/released-store.ts";
import { freshDatabase } from "./fresh-database.ts";

describe.skipIf(!process.env.MESH_TEST_POSTGRES_URL)("migrate: false", () => {
  it.each([
    ["a missing", ""],
    ["an older", readFileSync(fixture("postgres.sql"), "utf8")],
  ])("leaves %s schema alone, and opens once it is migrated", async (_, setup) => {
    const pool = new pg.Pool({ connectionString: await freshDatabase() });
    onTestFinished(() => pool.end());
    await pool.query(`${setup}; reset all`);
    const relations = async () => (await pool.query("select count(*) from pg_class")).rows;
    const before = await relations();
    const scheduler = createScheduler({ store: postgresStore(pool, { migrate: false }) });
    onTestFinished(() => scheduler.stop());
    const refusal = { code: "missingTables", help: expect.stringContaining("migrate(pool") };
    await expect(scheduler.start()).rejects.toMatchObject(refusal);

    const transaction = await pool.connect();
    onTestFinished(() => transaction.release());
    await transaction.query("begin");
    await expect(scheduler.enqueue({ work: "mail" }, { transaction })).rejects.toMatchObject(
      refusal,
    );
    expect((await transaction.query("commit")).command).toBe("COMMIT");
    expect(await relations()).toEqual(before);

    await migrate(pool);
    await expect
      .poll(() => scheduler.enqueue({ work: "mail" }), { timeout: 30_000 })
      .toMatchObject({ isNew: true });
  });

  it("must be a boolean", () => {
    const pool = new pg.Pool({ connectionString: process.env.MESH_TEST_POSTGRES_URL });
    expect(() => postgresStore(pool, { migrate: "false" as never })).toThrow("true or false");
  });
});
