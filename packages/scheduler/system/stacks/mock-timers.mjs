// A user's tests under fake timers. stacks-testing.test.ts runs them in the consumer project.
// Arguments: `node:test` or `sinon`, `import` or `require`, and `before` or `after` for when the
// timers are faked relative to the loading of the package.
import { writeSync } from "node:fs";
import { createRequire } from "node:module";

const [tool, format, order] = process.argv.slice(2);
const require = createRequire(import.meta.url);
const load = format === "require" ? require : (id) => import(id);
const realTimeout = setTimeout;
const realSleep = (ms) => new Promise((resolve) => realTimeout(resolve, ms));
const { mock, useFakeTimers: fakeWithSinon } = require(tool);

function fakeTimers() {
  if (tool === "sinon") return fakeWithSinon({ now: Date.now() });
  mock.timers.enable({ now: Date.now() });
  return mock.timers;
}

let clock = order === "before" ? fakeTimers() : undefined;
const { createScheduler } = await load("@mesh/scheduler");
const { sqliteStore } = await load("@mesh/scheduler/sqlite");
const { createTestScheduler, memoryStore } = await load("@mesh/scheduler/testing");
clock ??= fakeTimers();

async function statusOf(handler) {
  const scheduler = createTestScheduler({ now: "2027-03-01T12:00Z", work: { handler } });
  const { id } = await scheduler.enqueue({ work: "handler" });
  return (await scheduler.waitFor(id)).status;
}

const delayed = ({ step }) => step("remind", () => 1, { delaySeconds: 30 });

async function runStarted(store) {
  const scheduler = createScheduler({ store, work: { mail: ({ step }) => step("send", () => 1) } });
  await scheduler.start();
  const { id } = await scheduler.enqueue({ work: "mail" });
  while ((await scheduler.job(id)).status !== "succeeded") {
    clock.tick(10);
    await realSleep(2);
  }
  await scheduler.stop();
  return "succeeded";
}

const TESTS = {
  "a delayed step": () => statusOf(delayed),
  "a delayed step after I/O, with cleanup": () =>
    statusOf(async (job) => {
      await realSleep(5);
      try {
        await delayed(job);
      } finally {
        await realSleep(5);
      }
    }),
  "a worker in memory": () => runStarted(memoryStore(Date.now)),
  "a worker on SQLite": () => runStarted(sqliteStore(":memory:")),
  "a worker on an SQLite file": () => runStarted(sqliteStore(`${process.pid}.db`)),
};

/** These need the real `setTimeout`, which the package can copy only before it is faked. */
const TIMED_TESTS = {
  "a delayed step beside I/O": () => statusOf((job) => Promise.all([delayed(job), realSleep(20)])),
  "a delayed step in a race": () =>
    statusOf((job) => Promise.race([delayed(job), new Promise(() => {})])),
};

const results = {};
for (const [name, test] of Object.entries({ ...TESTS, ...(order === "after" && TIMED_TESTS) })) {
  results[name] = await Promise.race([test(), realSleep(20_000).then(() => "hangs")]);
  if (results[name] === "hangs") break;
}
writeSync(1, JSON.stringify(results));
process.exit();
