import { onTestFinished } from "vitest";
import {
  type CronJobInput,
  createScheduler,
  type HandlerContext,
  type SchedulerEvent,
} from "../../src/index.ts";
import type { StoreAt } from "../contracts/flow.ts";

export const START = Date.parse("2027-03-01T09:00:30Z");
export const MINUTE = 60_000;

/** A schedule `s` on a clock that the test moves. A run waits for `secondsOf` it, and then ends. */
export function steppedWorld(storeAt: StoreAt, secondsOf: (runId: string) => number = () => 0) {
  let now = START;
  const store = storeAt(() => now);
  const started: string[] = [];
  const events: SchedulerEvent[] = [];
  async function w({ step, runId }: HandlerContext) {
    const delaySeconds = await step("begin", () => {
      started.push(runId);
      return secondsOf(runId);
    });
    if (delaySeconds > 0) await step("end", () => {}, { delaySeconds });
  }
  function fails({ runId, attempt }: HandlerContext) {
    if (attempt > 1) return;
    started.push(runId);
    throw new Error("out of order");
  }
  const scheduler = createScheduler({
    store,
    work: { w, fails },
    onEvent: (event) => void events.push(event),
  });
  onTestFinished(() => scheduler.stop());
  const specOf = (fields: Partial<CronJobInput> = {}) =>
    ({ name: "s", schedule: "*/5 * * * *", jobTemplate: { work: "w" }, ...fields }) as CronJobInput;
  // Each request gets a new scheduler, so that no cached response is read.
  async function get(path: string) {
    const { handler } = createScheduler({ store, authorize: () => true });
    return (await handler(new Request(`http://localhost/api/${path}`))).json();
  }
  return {
    scheduler,
    started,
    specOf,
    get,
    now: () => now,
    eventsOf: (pattern: RegExp) => events.filter(({ type }) => pattern.test(type)),
    apply: (fields?: Partial<CronJobInput>) => scheduler.apply(specOf(fields)),
    /** Moves the clock while no scheduler runs. */
    pass: (ms: number) => (now += ms),
    /** Calls `runDue` now, and then whenever something is due. */
    async run(ms = 0) {
      const end = now + ms;
      for (;;) {
        const { nextDueAt } = await scheduler.runDue();
        if (now === end && Number(nextDueAt) !== now) return;
        now = Math.min(nextDueAt?.getTime() ?? end, end);
      }
    },
  };
}
