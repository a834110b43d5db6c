import { describe, expect, it } from "vitest";
import {
  createScheduler,
  type HandlerContext,
  type JobDefaults,
  type JobHandlers,
} from "../../src/index.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";

const now = Date.UTC(2027, 2, 1);
const HOUR = 3_600_000;
const backoff = { kind: "Constant", delaySeconds: 5 } as const;

/** A scheduler whose handler `mail` always fails, and the number of its attempts so far. */
function failingMail(defaults: JobDefaults, { isDeclared = true } = {}) {
  let attempts = 0;
  const handler = (): never => {
    attempts += 1;
    throw new Error("the mail server is down");
  };
  const mail = { handler, defaults };
  const parent = ({ input, children }: HandlerContext) => children("mail", [input as never]);
  const work: JobHandlers = isDeclared ? { mail, parent } : { parent };
  const test = createTestScheduler({ now, work, onEvent() {} });
  return { test, declare: () => test.register({ mail }), attempts: () => attempts };
}

describe.each<[JobDefaults, JobDefaults, number]>([
  [{ backoff }, {}, 4],
  [{}, { backoff }, 4],
  [{ backoff, backoffLimit: undefined }, { priority: 1 }, 4],
  [{ backoff }, { backoffLimit: 1 }, 2],
  [{ backoff }, { backoffLimit: 5 }, 6],
  [{ backoff }, { backoffLimit: 0 }, 1],
  [{ backoffLimit: 0 }, { backoff }, 1],
  [{ backoff, backoffLimit: 3 }, { backoffLimit: 0 }, 4],
  [{ backoff: { kind: "None" } }, { backoff }, 1],
  [{}, {}, 1],
])("with %j and the defaults %j, the number of attempts is %i", (own, defaults, expected) => {
  const job = { work: "mail", ...own };

  it("for a Job, and again for its rerun", async () => {
    const { test, attempts } = failingMail(defaults);
    const { id } = await test.enqueue(job);
    await test.runUntil(now + HOUR);
    expect(attempts()).toBe(expected);
    await test.rerun(id);
    await test.runUntil(now + 2 * HOUR);
    expect(attempts()).toBe(2 * expected);
  });

  it("for a Job whose handler is declared later, and again for its rerun", async () => {
    const { test, declare, attempts } = failingMail(defaults, { isDeclared: false });
    const { id } = await test.enqueue(job);
    declare();
    await test.runUntil(now + HOUR);
    expect(attempts()).toBe(expected);
    await test.rerun(id);
    await test.runUntil(now + 2 * HOUR);
    expect(attempts()).toBe(2 * expected);
  });

  it("for a child", async () => {
    const { test, attempts } = failingMail(defaults);
    await test.enqueue({ work: "parent", input: job });
    await test.runUntil(now + HOUR);
    expect(attempts()).toBe(expected);
  });

  it("for a scheduled run", async () => {
    const { test, attempts } = failingMail(defaults);
    await test.apply({ name: "daily", schedule: "10 0 * * *", jobTemplate: job });
    await test.runUntil(now + HOUR);
    expect(attempts()).toBe(expected);
  });
});

it("a Job that has used a retry keeps its limit when its handler gets a lower one", async () => {
  let time = now;
  const store = memoryStore(() => time);
  const handler = (): Promise<void> => Promise.reject(new Error("the mail server is down"));
  const releaseWith = (work: JobHandlers) => createScheduler({ store, work, onEvent() {} });
  const producer = releaseWith({});
  const { id } = await producer.enqueue({ work: "mail", backoff });
  for (const defaults of [{}, { backoffLimit: 0 }, { backoffLimit: 0 }, { backoffLimit: 0 }]) {
    const worker = releaseWith({ mail: { handler, defaults } });
    await worker.runDue();
    await worker.stop();
    time += HOUR;
  }
  expect(await producer.job(id)).toMatchObject({ status: "failed", attempts: 4 });
});
