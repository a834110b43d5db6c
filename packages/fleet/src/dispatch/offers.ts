import type { JobRecord } from "@mesh/scheduler/engine";
import { givenBack } from "@mesh/scheduler/engine";
import type { Fleet } from "../fleet.ts";
import type { NodeRecord } from "../nodes/registry.ts";
import { createStartRate, giveJobs } from "./place.ts";

/** Gives waiting Jobs to the nodes that ask for work. */
export interface Offers {
  /** The Jobs that this node gets as soon as there are some; none once the signal aborts. */
  ask(node: NodeRecord, signal: AbortSignal): Promise<readonly JobRecord[]>;
  /** The Jobs that this node gets at once. */
  askNow(node: NodeRecord): Promise<readonly JobRecord[]>;
  /** Gives Jobs to nodes that ask. Answers when to look again. */
  pass(): Promise<number | undefined>;
}

interface Asking {
  readonly node: NodeRecord;
  readonly answer: (jobs: readonly JobRecord[]) => void;
}

export function createOffers(fleet: Fleet, look: () => void): Offers {
  const { store, settings } = fleet;
  const rate = createStartRate(settings.ceilings.startsPerSecond ?? Infinity);
  const asking = new Map<string, Asking>();
  const give = (nodes: readonly NodeRecord[]) => giveJobs(fleet, nodes, rate);
  return {
    ask(node, signal) {
      return new Promise((resolve) => {
        const answer = (jobs: readonly JobRecord[]): void => {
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
        look();
      });
    },
    askNow: async (node) => (await give([node])).jobs,
    async pass() {
      const nodes = [...asking.values()].map(({ node }) => node);
      if (nodes.length === 0) return undefined;
      const { jobs, nextAt } = await give(nodes);
      const byNode = new Map<string, JobRecord[]>();
      for (const job of jobs) {
        const { worker = "" } = job;
        const own = byNode.get(worker) ?? [];
        own.push(job);
        byNode.set(worker, own);
      }
      for (const [name, own] of byNode) {
        const one = asking.get(name);
        // It has gone meanwhile: another node can have them.
        if (one === undefined) await returnJobs(fleet, own);
        else one.answer(own);
      }
      return jobs.length > 0 ? store.now() : nextAt;
    },
  };
}

/** Undoes that a node got these Jobs, of which it has not heard. */
export async function returnJobs({ store }: Fleet, jobs: readonly JobRecord[]): Promise<void> {
  const at = store.now();
  await store.saveJobs(jobs.map((before) => ({ before, next: givenBack(before, at) })));
}
