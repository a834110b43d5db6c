import type { StoredJob } from "@mesh/scheduler/control-plane";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet, Offers } from "../model/fleet.ts";
import { createStartRate, giveJobs } from "./place.ts";

interface Asking {
  readonly node: NodeRecord;
  readonly answer: (jobs: readonly StoredJob[]) => void;
}

export function createOffers(fleet: Fleet, wake: () => void): Offers {
  const { scheduler, settings } = fleet;
  const rate = createStartRate(settings.ceilings.startsPerSecond ?? Infinity);
  const asking = new Map<string, Asking>();
  const give = (nodes: readonly NodeRecord[]) => giveJobs(fleet, nodes, rate);
  return {
    ask(node, signal) {
      return new Promise((resolve) => {
        const answer = (jobs: readonly StoredJob[]): void => {
          if (asking.get(node.name)?.answer === answer) asking.delete(node.name);
          signal.removeEventListener("abort", stop);
          resolve(jobs);
        };
        const stop = (): void => answer([]);
        // A node that asks anew has given up its earlier question.
        asking.get(node.name)?.answer([]);
        if (signal.aborted) return resolve([]);
        signal.addEventListener("abort", stop);
        asking.set(node.name, { node, answer });
        wake();
      });
    },
    askNow: async (node) => (await give([node])).jobs,
    async pass() {
      const nodes = [...asking.values()].map(({ node }) => node);
      if (nodes.length === 0) return undefined;
      const { jobs, nextAt } = await give(nodes);
      const byNode = new Map<string, StoredJob[]>();
      for (const job of jobs) {
        const { worker = "" } = job;
        const own = byNode.get(worker) ?? [];
        own.push(job);
        byNode.set(worker, own);
      }
      for (const [name, own] of byNode) {
        const one = asking.get(name);
        // It has gone meanwhile: another node can have them.
        if (one === undefined) await fleet.scheduler.assignments.release(own);
        else one.answer(own);
      }
      return jobs.length > 0 ? scheduler.now() : nextAt;
    },
  };
}
