import type { StoredJob } from "@mesh/scheduler/control-plane";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet, PendingPolls } from "../model/fleet.ts";
import { createStartRate, placeJobs } from "./place.ts";

interface PendingPoll {
  readonly node: NodeRecord;
  readonly deliver: (jobs: readonly StoredJob[]) => void;
}

export function createPendingPolls(fleet: Fleet, wake: () => void): PendingPolls {
  const { scheduler, settings } = fleet;
  const rate = createStartRate(settings.ceilings.startsPerSecond ?? Infinity);
  const polling = new Map<string, PendingPoll>();
  const place = (nodes: readonly NodeRecord[]) => placeJobs(fleet, nodes, rate);
  return {
    waitForJobs(node, signal) {
      return new Promise((resolve) => {
        const deliver = (jobs: readonly StoredJob[]): void => {
          if (polling.get(node.name)?.deliver === deliver) polling.delete(node.name);
          signal.removeEventListener("abort", stop);
          resolve(jobs);
        };
        const stop = (): void => deliver([]);
        // A new poll replaces the node's earlier one.
        polling.get(node.name)?.deliver([]);
        if (signal.aborted) return resolve([]);
        signal.addEventListener("abort", stop);
        polling.set(node.name, { node, deliver });
        wake();
      });
    },
    assignNow: async (node) => (await place([node])).jobs,
    async pass() {
      const nodes = [...polling.values()].map(({ node }) => node);
      if (nodes.length === 0) return undefined;
      const { jobs, nextAt } = await place(nodes);
      for (const [name, own] of Map.groupBy(jobs, ({ worker = "" }) => worker)) {
        const one = polling.get(name);
        // The poll has ended meanwhile, so release its Jobs for other nodes.
        if (one === undefined) await fleet.scheduler.assignments.release(own);
        else one.deliver(own);
      }
      return jobs.length > 0 ? scheduler.now() : nextAt;
    },
  };
}
