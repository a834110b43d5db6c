import type { About, WorkerRow } from "@mesh/views";
import { useData } from "./data.ts";

/** True if a service has no live worker. A fleet's server starts its runs itself. */
export function useHasNoWorker(): boolean {
  const hasQueue = useData<About>("about").value?.hasQueue;
  return useData<readonly WorkerRow[]>(hasQueue ? "workers" : undefined).value?.length === 0;
}

/** Qualifies the time of a next run. It is no alarm, because `runDue` lists no worker. */
export const IF_WORKER_RUNS = "if a worker runs";
