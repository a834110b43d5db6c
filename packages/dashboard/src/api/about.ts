import type { About, WorkerRow } from "@mesh/views";
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { useData } from "./data.ts";

// The facts about the server on which every statement about a next run depends.

/** A view is rendered only once this is known. */
export const AboutContext = createContext<Partial<About>>({});

/** The end of the pause of all schedules; 0 without one. */
export function usePausedUntil(): number {
  const { pause } = useContext(AboutContext);
  return pause === undefined ? 0 : Date.parse(pause.until);
}

/** True if a service has no live worker. A fleet's server starts its runs itself. */
export function useHasNoWorker(): boolean {
  const { hasQueue } = useContext(AboutContext);
  return useData<readonly WorkerRow[]>(hasQueue ? "workers" : undefined).value?.length === 0;
}

/** Qualifies the time of a next run. It is no alarm, because `runDue` lists no worker. */
export const IF_WORKER_RUNS = "if a worker runs";
