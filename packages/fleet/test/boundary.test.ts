import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createControlPlane } from "@mesh/scheduler/control-plane";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import { expect, it, onTestFinished } from "vitest";
import { MIGRATIONS } from "../src/db/migrations.ts";

const SOURCE = new URL("../src/", import.meta.url);

/** These migrations put indexes and triggers on the scheduler's tables, and cannot be edited. */
const EXEMPT_MIGRATIONS = 4;

function sourceFiles() {
  return readdirSync(SOURCE, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts"))
    .map((file) => ({ file, text: readFileSync(new URL(file, SOURCE), "utf8") }));
}

/** The tables and views of a database that no fleet has opened, as a regular expression. */
async function schedulerTables() {
  const scheduler = createControlPlane({ store: sqliteStore(":memory:") });
  await scheduler.open();
  onTestFinished(scheduler.close);
  const text = `select substr(name, 6) as name from sqlite_master
    where type in ('table', 'view') and name like 'mesh%'`;
  const names = (await scheduler.connection.exec(text, [])).map(({ name }) => name);
  expect(names).toContain("schedules");
  return `(${names.join("|")})`;
}

it("the source names none of the scheduler's tables, and never takes a store's database", async () => {
  const tables = await schedulerTables();
  const forbidden = new RegExp(
    `(table\\("|mesh_|mesh_server\\.)${tables}\\b|store\\.database`,
    "g",
  );
  const found = sourceFiles().flatMap(({ file, text }) =>
    (text.match(forbidden) ?? []).map((match) => `${file}: ${match}`),
  );
  expect(found).toEqual([]);
});

it("only the dialect asks which database it is", () => {
  const files = sourceFiles().filter(({ text }) => text.includes("isPostgres"));
  expect(files.map(({ file }) => file)).toEqual([join("db", "dialect.ts")]);
});

it.each([false, true])("no new migration names one (PostgreSQL: %s)", async (isPostgres) => {
  const forbidden = new RegExp(`mesh_${await schedulerTables()}\\b`);
  const of = (name: string) => `mesh_${name}`;
  const last = MIGRATIONS.findLastIndex((migration) =>
    forbidden.test(migration({ of, index: (_, table) => of(table), isPostgres }).join()),
  );
  expect(last + 1).toBe(EXEMPT_MIGRATIONS);
});
