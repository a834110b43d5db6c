import type { Instant } from "@mesh/input";
import { runHandler } from "../handlers/execute.ts";
import { resolveDependencies } from "../jobs/dependencies.ts";
import { storeLateDefaults } from "../jobs/late-defaults.ts";
import { passTime } from "../jobs/maintenance.ts";
import { type AttemptEnding, endOf, sendEvents } from "../jobs/transitions.ts";
import { earliest } from "../model/collections.ts";
import type { Handler } from "../model/handler.ts";
import { readJob } from "../model/job-state.ts";
import { isRealTime } from "../model/waits.ts";
import type { Runtime } from "../runtime/context.ts";
import { decideDue } from "../schedules/tick.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import { callOnError, callOnSucceeded } from "../worker/attempt-hooks.ts";
import { checkStart } from "../worker/reserved-jobs.ts";
import { expiryOfClaim } from "../worker/start.ts";

const LEASE_MS = 3_600_000;

/**
 * Does all that is due now, once and without a timer: for tests, whose time is their own. Returns
 * when something is due next.
 */
export async function passOnce(
  runtime: Runtime,
  handlers: ReadonlyMap<string, Handler>,
  onStart?: () => void,
): Promise<Instant | undefined> {
  const { store } = runtime;
  const works = [...handlers.keys()];
  await partsOf(store).flow.prune();
  const decisions = await decideDue(runtime);
  const times = await passTime(runtime);
  if ((await resolveDependencies(runtime)) === "more") return store.now();
  const claimed = await store.claimJobs({
    works,
    sharedQueues: runtime.definitions?.servedQueues(works).filter((queue) => queue.works),
    worker: "test",
    limit: 100,
    startsAtOnce: true,
    leaseMs: LEASE_MS,
  });
  for (const record of await storeLateDefaults(runtime, claimed)) {
    const { spec } = readJob(record).job;
    if (checkStart({ record, spec }, LEASE_MS, store.now()) === "expire") {
      await sendEvents(runtime, [expiryOfClaim(record, store.now())]);
      continue;
    }
    onStart?.();
    const controller = new AbortController();
    const handler = handlers.get(record.work) as Handler;
    const signal = () => controller.signal;
    const ending = await new Promise<AttemptEnding>((end) =>
      runHandler(handler, { runtime, attempt: { record }, spec, signal, tools: undefined }, end),
    );
    await callOnError(runtime, { record, abortReason: undefined, isInterrupted: false }, ending);
    const [sent] = await sendEvents(runtime, [endOf({ record }, ending, store.now())]);
    await callOnSucceeded(runtime, { record, stored: sent?.record });
  }
  if (claimed.length > 0) return store.now();
  const at = earliest([decisions, times, await store.nextDueAt(works, "waiting")]);
  return at !== undefined && isRealTime(at) ? at : undefined;
}
