import { fork } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connectionTo, inOtherProcess, newFile } from "../test/support/sqlite.ts";

const PATIENTLY = { timeout: 60_000 };

interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: object;
}

/** A process with a scheduler on the file. `run` evaluates code in the scope that its file lists. */
function processOn(file: string, storeOptions = {}) {
  const program = join(import.meta.dirname, "sqlite-process.mjs");
  const child = fork(program, [file, JSON.stringify(storeOptions)], { execArgv: [] });
  const exited = once(child, "exit");
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  const replies: ((reply: Reply) => void)[] = [];
  child.on("message", (reply: Reply) => replies[reply.id]?.(reply));
  const run = (body: string): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const settle = ({ result, error }: Reply) =>
        error ? reject(Object.assign(new Error(), error)) : resolve(result);
      void exited.then(() => reject(new Error("the process has exited")));
      child.send({ id: replies.push(settle) - 1, body });
    });
  return { run, kill };
}

const enqueue = (id: string, work = "quick") =>
  `await scheduler.enqueue({ work: "${work}", id: "${id}" })`;

async function workerWithSlowJob(file: string) {
  const worker = processOn(file);
  await worker.run(`await scheduler.start(); ${enqueue("slow", "slow")}`);
  await expect.poll(() => worker.run("return started"), PATIENTLY).toEqual(["slow"]);
  return worker;
}

it("processes that create the file at once run each Job of each other once", async () => {
  const file = newFile();
  const all = Array.from({ length: 4 }, () => processOn(file));
  await Promise.all(all.map(({ run }) => run("")));
  const statuses = await Promise.all(
    all.map(({ run }) =>
      run(`await scheduler.start();
        const ids = [];
        for (let i = 0; i < 40; i += 1) {
          ids.push((await scheduler.enqueue({ work: "quick", id: "shared-" + i })).id);
          ids.push((await scheduler.enqueue({ work: "quick" })).id);
        }
        const jobs = await Promise.all(ids.map((id) => scheduler.waitFor(id)));
        return [...new Set(jobs.map(({ status }) => status)), ...problems];`),
    ),
  );
  expect(statuses).toEqual(Array(4).fill(["succeeded"]));
  const started = (await Promise.all(all.map(({ run }) => run("return started")))).flat();
  expect([started.length, new Set(started).size]).toEqual([200, 200]);
});

it("a reader gets the values and progress of another process while the Job runs", async () => {
  const file = newFile();
  const [worker, reader] = [processOn(file), processOn(file)];
  await worker.run(`scheduler.register({
      async chat(context) {
        globalThis.context = context;
        await new Promise((resolve) => { globalThis.end = resolve; });
      },
    });
    await scheduler.start(); ${enqueue("chat", "chat")}`);
  await expect.poll(() => worker.run("return Boolean(globalThis.end)"), PATIENTLY).toBe(true);
  await reader.run(`globalThis.entries = scheduler.watch("chat")`);
  for (const [code, expected] of [
    ["context.emit(1)", { type: "value", value: 1 }],
    ["context.progress(2)", { type: "progress", value: 2 }],
    ["context.progress(3)", { type: "progress", value: 3 }],
    ["context.emit(4)", { type: "value", value: 4 }],
    ["end()", { type: "end" }],
  ] as const) {
    const next = reader.run("return (await entries.next()).value");
    await worker.run(`setTimeout(() => ${code}, 100)`);
    expect(await next).toMatchObject(expected);
  }
});

it("a process that opens the file leaves running Jobs alone, and can cancel them", async () => {
  const file = newFile();
  const worker = await workerWithSlowJob(file);
  const other = processOn(file);
  expect(await other.run("return scheduler.runDue()")).toMatchObject({ count: 0 });
  expect(inOtherProcess(file, "select lease_expires_at > 0 from mesh_jobs")).toEqual([1]);
  expect(await other.run(`return scheduler.cancel("slow")`)).toBe(true);
  const leases = () => inOtherProcess(file, "select count(lease_expires_at) from mesh_jobs");
  await expect.poll(leases, PATIENTLY).toEqual([0]);
  expect(await worker.run("return started")).toEqual(["slow"]);
});

it("the first process on a file takes over the Jobs of the dead at once", async () => {
  const file = newFile();
  await (await workerWithSlowJob(file)).kill();
  const next = processOn(file);
  await next.run("await scheduler.start()");
  await expect.poll(() => next.run("return started"), PATIENTLY).toEqual(["slow"]);
  await processOn(file).run(enqueue("later"));
});

it("a Job runs that a process commits in its own transaction just before it dies", async () => {
  const file = newFile();
  const worker = processOn(file);
  await worker.run("await scheduler.start()");
  const web = processOn(file);
  await web.run(`const own = new DatabaseSync(file, { timeout: 30_000 });
    own.exec("begin");
    await scheduler.enqueue({ work: "quick", id: "order" }, { transaction: own });
    own.exec("commit");`);
  await web.kill();
  await expect.poll(() => worker.run("return started"), PATIENTLY).toEqual(["order"]);
});

it("a process keeps serving while another holds the write lock, and then writes", async () => {
  const file = newFile();
  const web = processOn(file);
  await web.run(enqueue("first"));
  const own = connectionTo(file);
  own.exec("begin immediate");
  const waiting = web.run(enqueue("second"));
  expect(await web.run("return (await scheduler.jobs()).items.length")).toBe(1);
  own.exec("commit");
  await waiting;
  expect(inOtherProcess(file)).toEqual(["first", "second"]);
});

it("a process that writes without a pause lets another in", async () => {
  const file = newFile();
  const [busy, web] = [processOn(file), processOn(file)];
  await busy.run(`${enqueue("first")};
    globalThis.loops = Array.from({ length: 4 }, async () => {
      while (!globalThis.isDone) await scheduler.enqueueMany(Array(200).fill({ work: "other" }));
    });`);
  await web.run(`for (let i = 0; i < 20; i += 1) await scheduler.enqueue({ work: "quick" })`);
  await busy.run("globalThis.isDone = true; await Promise.all(globalThis.loops)");
  expect(inOtherProcess(file, "select count(*) from mesh_jobs where work = 'quick'")).toEqual([21]);
});

it("processes that write without a pause let in a connection that waits inside SQLite", async () => {
  const file = newFile();
  const busy = Array.from({ length: 3 }, () => processOn(file));
  const keepWriting = `${enqueue("first")};
    void (async () => {
      for (;;) await scheduler.enqueueMany(Array(200).fill({ work: "other" }));
    })();`;
  await Promise.all(busy.map(({ run }) => run(keepWriting)));
  await processOn(file).run(`const own = new DatabaseSync(file, { timeout: 30_000 });
    own.exec("create table orders (id)");
    const last = () => own.prepare("select max(rowid) as id from mesh_jobs").get().id;
    for (let i = 0; i < 5; i += 1) {
      own.exec("insert into orders values (1)");
      for (const before = last(); last() === before; ) await new Promise(setImmediate);
    }`);
  expect(inOtherProcess(file, "select count(*) from orders")).toEqual([5]);
});

/** What releases that allowed only one process run first. */
const EARLIER_RELEASE = `globalThis.lock?.close();
  globalThis.lock = new DatabaseSync(file + "-lock");
  lock.exec("pragma busy_timeout = 0; pragma locking_mode = exclusive; begin exclusive")`;

it.each([
  ["an earlier release", EARLIER_RELEASE, {}],
  ["lockSqlite", "globalThis.lock = await lockSqlite(file)", {}],
  ["an exclusive store", "await scheduler.counts()", { exclusive: true }],
])("%s and a scheduler exclude each other", async (_, lock, options) => {
  const file = newFile();
  const [sharing, exclusive] = [processOn(file), processOn(file, options)];
  await sharing.run(enqueue("first"));
  await expect(exclusive.run(lock)).rejects.toThrow(/is locked|another process uses/);
  await sharing.run("await scheduler.stop()");
  await exclusive.run(lock);
  const refusal = { code: "inUse", message: expect.stringContaining("exclusively") };
  await expect(sharing.run(enqueue("refused"))).rejects.toMatchObject(refusal);
  const inTransaction = `const transaction = new DatabaseSync(file);
    transaction.exec("begin");
    await scheduler.enqueue({ work: "quick", id: "refused" }, { transaction })`;
  await expect(sharing.run(inTransaction)).rejects.toMatchObject(refusal);
  await exclusive.kill();
  await sharing.run(enqueue("later"));
  expect(inOtherProcess(file)).toEqual(["first", "later"]);
});

it.each([[["-wal"]], [["-shm"]], [["-wal", "-shm"]]])(
  "two processes lose no Job when %j is deleted between their calls",
  async (suffixes) => {
    const file = newFile();
    const [one, two] = [processOn(file), processOn(file)];
    await one.run(enqueue("a"));
    await two.run(enqueue("b"));
    for (const suffix of suffixes) rmSync(file + suffix);
    await one.run(enqueue("c"));
    await two.run(enqueue("d"));
    await one.run(enqueue("e"));
    await Promise.all([one.kill(), two.kill()]);
    expect(inOtherProcess(file)).toEqual(["a", "b", "c", "d", "e"]);
    expect(inOtherProcess(file, "pragma integrity_check")).toEqual(["ok"]);
  },
);

const AFFECTED = { version: "3.51.2" };

it.each([true, false])(
  "a process with the WAL-reset bug is refused until it is alone, with migrate: %s",
  async (migrate) => {
    const file = newFile();
    const [fixed, affected] = [processOn(file), processOn(file, { ...AFFECTED, migrate })];
    await fixed.run(enqueue("first"));
    const message = expect.stringMatching(/SQLite 3\.51\.2 has the WAL-reset bug.*\nhelp: give/);
    await expect(affected.run(enqueue("refused"))).rejects.toMatchObject({
      code: "inUse",
      message,
    });
    await fixed.kill();
    await affected.run(enqueue("second"));
    expect(await affected.run("return problems")).toEqual([]);
    await affected.kill();
    expect(inOtherProcess(file)).toEqual(["first", "second"]);
  },
);

it.each([{}, AFFECTED])("a process with the WAL-reset bug keeps out one with %j", async (other) => {
  const file = newFile();
  const affected = processOn(file, AFFECTED);
  await affected.run(enqueue("first"));
  rmSync(`${file}-lock`);
  await affected.run(enqueue("second"));
  await expect(processOn(file, other).run(enqueue("refused"))).rejects.toMatchObject({
    code: "inUse",
    message: expect.stringContaining("WAL-reset bug"),
  });
});
