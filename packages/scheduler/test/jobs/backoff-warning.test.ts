import { expect, it } from "vitest";
import type { JobDefaults, JobHandlers, SchedulerEvent } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const now = Date.UTC(2027, 2, 1);
const backoff = { kind: "Constant", delaySeconds: 5 } as const;
const handler = (): Promise<void> => Promise.reject(new Error("failed"));

function schedulerWith(defaults: JobDefaults) {
  const warned: (string | undefined)[] = [];
  const onEvent = ({ code, work }: SchedulerEvent): void => {
    if (code === "backoffWithoutLimit") warned.push(work);
  };
  const work: JobHandlers = { a: { handler, defaults }, b: handler };
  return { test: createTestScheduler({ now, work, onEvent }), warned };
}

const ROWS: [JobDefaults, JobDefaults, string[]][] = [
  [{ backoff }, {}, ["a"]],
  [{}, { backoff }, ["a"]],
  [{ backoff, backoffLimit: undefined }, { priority: 1 }, ["a"]],
  [{ backoff }, { backoffLimit: 2 }, []],
  [{ backoffLimit: 2 }, { backoff }, []],
  [{ backoffLimit: 0 }, { backoff }, []],
  [{ backoff }, { backoffLimit: 0 }, []],
  [{ backoff: { kind: "None" } }, { backoff }, []],
  [{}, {}, []],
];

it.each(ROWS)("Jobs with %j and the defaults %j warn of %j", async (own, defaults, expected) => {
  const { test, warned } = schedulerWith(defaults);
  await test.enqueue({ work: "a", ...own });
  await test.enqueue({ work: "a", ...own });
  await test.runDue();
  expect(warned).toEqual(expected);
});

it.each(ROWS)("runs with %j and the defaults %j warn of %j", async (own, defaults, expected) => {
  const { test, warned } = schedulerWith(defaults);
  await test.apply({ name: "often", schedule: "* * * * *", jobTemplate: { work: "a", ...own } });
  expect(warned).toEqual(expected);
  await test.runUntil(now + 180_000);
  expect(warned).toEqual(expected);
});

it("each handler gets its own warning, and its Jobs are still not retried", async () => {
  const { test, warned } = schedulerWith({});
  const { id } = await test.enqueue({ work: "a", backoff });
  await test.enqueue({ work: "b", backoff });
  await test.runUntil(now + 60_000);
  expect(warned).toEqual(["a", "b"]);
  expect(await test.job(id)).toMatchObject({ status: "failed", attempts: 1 });
});

it.each<[JobDefaults, string[]]>([
  [{ backoffLimit: 2 }, []],
  [{ priority: 1 }, ["late"]],
])("a handler that is declared later with %j warns of %j", async (defaults, expected) => {
  const { test, warned } = schedulerWith({});
  await test.enqueue({ work: "late", backoff });
  expect(warned).toEqual([]);
  test.register({ late: { handler, defaults } });
  await test.runDue();
  expect(warned).toEqual(expected);
});
