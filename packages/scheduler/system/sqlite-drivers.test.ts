import { spawnSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { inOtherProcess, newFile } from "../test/support/sqlite.ts";

/** Runs a service on the built package, kills it, and returns what it printed and stored. */
function killedAfter(program: string) {
  const file = newFile();
  const source = `import { createScheduler } from "@mesh/scheduler";
    import { sqliteStore } from "@mesh/scheduler/sqlite";
    const file = process.argv[1];
    const load = async (name) => (await import(name)).DatabaseSync;
    const onEvent = ({ type, code }) => type === "store.warning" && console.log(code);
    const make = (driver) => createScheduler({ store: sqliteStore(file, { driver }), onEvent });
    const enqueue = (id, transaction) =>
      scheduler.enqueue({ work: "a", id }, { transaction }).catch(({ code }) => console.log(code));
    ${program}
    process.kill(process.pid, "SIGKILL");`;
  const { stdout, stderr, signal } = spawnSync(
    process.execPath,
    ["--input-type=module", "-e", source, file],
    { cwd: import.meta.dirname, encoding: "utf8", timeout: 30_000 },
  );
  expect(signal, stderr).toBe("SIGKILL");
  expect(inOtherProcess(file, "pragma integrity_check")).toEqual(["ok"]);
  const stored = inOtherProcess(file, "select id from mesh_jobs union select id from orders");
  return { printed: stdout.split("\n").filter(Boolean), stored };
}

const ORDER = `own.exec("create table orders as select 'order' as id");`;

describe.each([
  ["node:sqlite", "@photostructure/sqlite"],
  ["@photostructure/sqlite", "node:sqlite"],
])("a service that uses %s", (name, other) => {
  const twoCopies = `const Own = await load("${name}");
    const scheduler = make(await load("${other}"));`;

  it("shares its driver with the store by default", () => {
    const result = killedAfter(`const Own = await load("${name}");
      const scheduler = make();
      await enqueue("a");
      const own = new Own(file);
      own.exec("begin immediate"); ${ORDER}
      await enqueue("b", own);
      own.exec("commit"); own.close();
      await enqueue("c");`);
    expect(result).toEqual({ printed: [], stored: ["a", "b", "c", "order"] });
  });

  it("keeps only the Jobs of synchronous transactions that commit", () => {
    const result = killedAfter(`const Own = await load("${name}");
      const own = new Own(file); ${ORDER}
      const scheduler = make();
      own.exec("begin immediate");
      const calls = [enqueue("undone", own)];
      own.exec("rollback; begin immediate");
      calls.push(enqueue("kept", own));
      const debounce = { key: "k", seconds: 1 };
      const keyed = scheduler.enqueue({ work: "a", debounce }, { transaction: own });
      own.exec("commit");
      await Promise.all([...calls, keyed.catch(({ code }) => console.log(code))]);`);
    expect(result).toEqual({ printed: ["invalidTransaction"], stored: ["kept", "order"] });
  });

  it("keeps its own rows, and no Job of a refused list", () => {
    const result = killedAfter(`const Own = await load("${name}");
      const scheduler = make();
      await enqueue("a");
      const own = new Own(file);
      own.exec("begin immediate"); ${ORDER}
      const jobs = ["refused", "a"].map((id) => ({ work: "other", id }));
      const call = scheduler.enqueueMany(jobs, { transaction: own });
      own.exec("commit");
      await call.catch(({ code }) => console.log(code));`);
    expect(result).toEqual({ printed: ["conflict"], stored: ["a", "order"] });
  });

  it("has its transaction refused by a store on another driver, and may close the file", () => {
    const result = killedAfter(`${twoCopies}
      await enqueue("a");
      const own = new Own(file); ${ORDER}
      await enqueue("refused", own);
      own.close();
      await enqueue("b");`);
    expect(result).toEqual({
      printed: ["invalidTransaction", "sqliteLogDeleted"],
      stored: ["a", "b", "order"],
    });
  });

  it("keeps the new log that it began before the store recovered", () => {
    const { stored } = killedAfter(`${twoCopies}
      await enqueue("a");
      const first = new Own(file);
      first.exec("select * from mesh_jobs"); first.close();
      const own = new Own(file); ${ORDER}
      await enqueue("refused");`);
    expect(stored).toEqual(["a", "order"]);
  });

  it("keeps its log when a store on another driver is refused", () => {
    const result = killedAfter(`${twoCopies}
      await enqueue("a");
      await scheduler.stop();
      const own = new Own(file);
      own.exec("create table users (id)");
      await enqueue("refused");
      await scheduler.stop(); ${ORDER}`);
    expect(result).toEqual({ printed: ["inUse"], stored: ["a", "order"] });
  });

  it("stops the calls of a store on another driver until it closes the file", () => {
    const result = killedAfter(`${twoCopies}
      await enqueue("a");
      const own = new Own(file);
      own.exec("begin immediate"); ${ORDER}
      await enqueue("refused");
      own.exec("commit");
      await enqueue("refused");
      own.close();
      await enqueue("b");`);
    const printed = ["inUse", "inUse", "sqliteLogDeleted"];
    expect(result).toEqual({ printed, stored: ["a", "b", "order"] });
  });
});
