import { onTestFinished } from "vitest";
import { createScheduler, type Handlers, type Scheduler } from "../../src/index.ts";
import { sumOf } from "../../src/model/collections.ts";
import { memoryStore } from "../../src/testing.ts";
import type { installSdk } from "./opentelemetry.ts";

export const FAR_FUTURE = new Date("2100-01-01T00:00Z");

export async function startWorker(
  work: Handlers,
  store = memoryStore(Date.now),
): Promise<Scheduler> {
  const scheduler = createScheduler({ store, work, onEvent() {} });
  onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
  await scheduler.start({ concurrency: 100 });
  return scheduler;
}

/** The sum of a handler's series in one gauge, or undefined if it has none. */
export const gaugeOf =
  (sdk: ReturnType<typeof installSdk>, name: string, work: string) => async () => {
    const own = (await sdk.series(name)).filter(
      ({ attributes }) => attributes["mesh.work"] === work,
    );
    return own.length === 0 ? undefined : sumOf(own, ({ value }) => value);
  };
