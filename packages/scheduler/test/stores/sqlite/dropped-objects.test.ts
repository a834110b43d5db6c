import { copyFileSync } from "node:fs";
import { expect, it } from "vitest";
import { migrationSql } from "../../../src/sqlite.ts";
import { fixture } from "../../contracts/released-store.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile, schedulerOn } from "../../support/sqlite.ts";

const schemaOf = (file: string): unknown[] =>
  connectionTo(file).prepare("select name, sql from sqlite_master order by name").all();

/** A file with all tables, from which the objects that match `condition` were then dropped. */
function fileWithout(condition: string): string {
  const file = newFile();
  const own = connectionTo(file);
  own.exec(migrationSql());
  const list = `select type, name from sqlite_master where name like 'mesh%' and ${condition}`;
  for (const { type, name } of own.prepare(list).all()) own.exec(`drop ${type} if exists ${name}`);
  return file;
}

const DROPPED = [
  "name = 'mesh_notices'",
  "name = 'mesh_sweeps'",
  "name in ('mesh_notice_end', 'mesh_wake_on_key_update', 'mesh_jobs_children')",
  "type in ('table', 'view') and name <> 'mesh_sweeps'",
  "type in ('table', 'view') and name not in ('mesh_notices', 'mesh_sweeps')",
];

it.each(DROPPED)("opening restores the schema after a drop where %s", async (condition) => {
  const file = fileWithout(condition);
  await schedulerOn(sqliteStore(file)).enqueue("a");
  expect(schemaOf(file)).toEqual(schemaOf(fileWithout("false")));
});

it.each(DROPPED.slice(0, 3))("so does a first call on an attached file (%s)", async (condition) => {
  const file = fileWithout(condition);
  const own = connectionTo(":memory:");
  own.prepare("attach ? as jobs").run(file);
  own.exec("begin immediate");
  await schedulerOn(sqliteStore(file)).enqueue("a", own);
  expect(own.prepare("select name, sql from jobs.sqlite_master order by name").all()).toEqual(
    schemaOf(fileWithout("false")),
  );
  expect(own.prepare("select name from main.sqlite_master").all()).toEqual([]);
  own.exec("commit");
});

it.each(["mesh_notices", "mesh_sweeps"])("migrate: false refuses a file without %s", (marker) =>
  expect(sqliteStore(fileWithout(`name = '${marker}'`), { migrate: false }).open()).rejects.toThrow(
    `lacks the table ${marker}`,
  ),
);

it("an upgrade keeps the handlers, beside a view that needs the application's function", async () => {
  const file = newFile();
  copyFileSync(fixture("sqlite.db", "0.6.0"), file);
  const own = connectionTo(file);
  own.function("slug", String);
  own.exec("create table posts (title text); create view slugs as select slug(title) from posts");
  const list = "select work, limits, defaults, queue, is_queue_only, override, patch";
  const handlers = () => own.prepare(`${list} from mesh_handlers order by work`).all();
  const before = handlers();
  const store = sqliteStore(file);
  await store.open().then(store.close);
  expect(before).not.toEqual([]);
  expect(handlers()).toEqual(before);
});
