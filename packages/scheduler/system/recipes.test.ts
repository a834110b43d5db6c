import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Scheduler } from "../src/index.ts";
import { recipesOf, temporaryFolder } from "../test/support/examples.ts";
import { WAIT } from "../test/support/exchange.ts";
import { freshDatabase } from "./fresh-database.ts";

const { "Transaction recipes": shared = "", ...others } = recipesOf(
  "docs/library/transaction-recipes.md",
);
// stacks.test.ts runs the recipes of the libraries that the workspace does not install.
const libraries = Object.entries(others).filter(
  ([name, code]) =>
    code.includes("placeOrder") && !/Prisma|postgres\.js|TypeORM|Sequelize/.test(name),
);

interface Recipe {
  readonly placeOrder: (id: string) => Promise<void>;
  readonly db?: { destroy(): Promise<void> };
}

async function load(code: string) {
  process.env.DATABASE_URL = await freshDatabase();
  const folder = temporaryFolder();
  writeFileSync(join(folder, "scheduler.ts"), shared);
  writeFileSync(join(folder, "recipe.ts"), code);
  const { pool, scheduler } = (await import(/* @vite-ignore */ join(folder, "scheduler.ts"))) as {
    readonly pool: pg.Pool;
    readonly scheduler: Scheduler;
  };
  const recipe = (await import(/* @vite-ignore */ join(folder, "recipe.ts"))) as Recipe;
  onTestFinished(async () => {
    await scheduler.stop();
    await recipe.db?.destroy();
    await pool.end();
  });
  await pool.query("create table orders (id text primary key)");
  await pool.query("insert into orders values ('taken')");
  await scheduler.start();
  return { pool, recipe };
}

describe.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)("a Job in a transaction", () => {
  it("has a recipe for each library", () => {
    expect(libraries.map(([name]) => name)).toEqual(["pg", "Kysely", "Drizzle", "Knex"]);
  });

  it.each(libraries)("of %s exists exactly when that is committed", async (_, code) => {
    const { pool, recipe } = await load(code);
    const listener = await pool.connect();
    onTestFinished(() => listener.release(true));
    const payloads: unknown[] = [];
    listener.on("notification", ({ payload }) => payloads.push(payload));
    await listener.query("listen mesh_news");
    await expect(recipe.placeOrder("taken")).rejects.toThrow();
    await recipe.placeOrder("new");
    const jobs = async () => (await pool.query("select id, status from mesh.jobs")).rows;
    // The commit wakes the workers, which would otherwise find the Job only at their next poll.
    await expect.poll(() => payloads, WAIT).toContainEqual(expect.stringMatching(/^jobs .*"mail"/));
    const done = [{ id: "order-new", status: "succeeded" }];
    await expect.poll(jobs, WAIT).toEqual(done);
    expect((await pool.query("select id from orders order by id")).rows).toHaveLength(2);
  });

  it.each(libraries)("of %s can be a schedule instead", async (_, code) => {
    const apply =
      'apply({ name: "a", schedule: "0 2 * * *", jobTemplate: { work: "mail", input: id } }';
    const { pool, recipe } = await load(code.replace(/enqueue\(.*` }/, apply));
    await recipe.placeOrder("created");
    await recipe.placeOrder("updated");
    await expect(recipe.placeOrder("taken")).rejects.toThrow(/orders/);
    const { rows } = await pool.query(
      "select template::json ->> 'input' as id from mesh.schedules",
    );
    expect(rows).toEqual([{ id: "updated" }]);
  });
});
