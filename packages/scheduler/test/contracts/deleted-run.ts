import { expect, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { scheduleDecider } from "../../src/schedules/tick.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { databaseOf } from "../support/internal-stores.ts";
import type { StoreAt } from "./flow.ts";

/** Checks that a schedule that waits for its run goes on after `command` has removed all Jobs. */
export async function expectResumedAfter(command: string, storeAt: StoreAt): Promise<void> {
  let now = Date.UTC(2026, 0, 1);
  const store: InternalStore = storeAt(() => now);
  const scheduler = createScheduler({ store, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const jobTemplate = { work: "other" };
  await scheduler.apply({
    name: "tick",
    everySeconds: 60,
    concurrencyPolicy: "Forbid",
    jobTemplate,
  });
  const decide = scheduleDecider(runtimeOf({ store, onEvent() {} }));
  const pendingAfterAMinute = async () => {
    now += 60_000;
    await decide();
    return (await scheduler.counts()).other?.pending;
  };
  expect([await pendingAfterAMinute(), await pendingAfterAMinute()]).toEqual([1, 1]);
  await databaseOf(store).exec(`${command} ${databaseOf(store).table("jobs")}`, []);
  expect(await pendingAfterAMinute()).toBe(1);
}
