import { checkFlowLimits, type FlowLimits } from "@mesh/concurrency";
import { type Check, mapOf, nearestName, problem, quote } from "@mesh/input";
import { isContract } from "../model/contract.ts";
import { hookNamesOf, ownerOfHook } from "../model/failure-hook.ts";
import type { WorkDefinition } from "../model/handler.ts";
import { workName } from "./input.ts";

const LIMITS = ["concurrency", "rateLimit", "ordered"] as const;

/** Checks the option `queues`. */
export const queueLimits: Check = (value, pointer, problems) => {
  const before = problems.length;
  mapOf({}, {}, { open: true })(value, pointer, problems);
  if (problems.length > before) return;
  for (const [name, limits] of Object.entries(value as object)) {
    workName(name, pointer, problems);
    problems.push(...checkFlowLimits(limits, `${pointer}/${name}`));
  }
};

interface Options {
  readonly work?: Readonly<Record<string, Partial<WorkDefinition>>> | undefined;
  readonly queues?: Readonly<Record<string, FlowLimits>> | undefined;
}

/** Checks that the options `work` and `queues`, each of which is valid, agree. */
export const queueMembers: Check = (value, _, problems) => {
  const handlers = new Map(Object.entries((value as Options).work ?? {}));
  const queues = new Map(Object.entries((value as Options).queues ?? {}));
  const refuse = (pointer: string, message: string, help: string): void => {
    problems.push(problem("name.invalid", pointer, message, { help }));
  };
  const limitsOf = (given: FlowLimits = {}) => LIMITS.filter((name) => given[name] !== undefined);
  for (const [work, definition] of handlers) {
    // Its queue and limits take effect where its handler is.
    if (isContract(definition)) continue;
    const { queue = work } = definition;
    const at = `/work/${work}`;
    const hasLimitsElsewhere = queue !== work || limitsOf(queues.get(work)).length > 0;
    for (const field of hasLimitsElsewhere ? limitsOf(definition) : []) {
      const help = `move it to queues.${queue}: a queue has its limits in one place`;
      refuse(`${at}/${field}`, `cannot be set for a handler in the queue ${queue}`, help);
    }
    if (queue === work) continue;
    const outer = handlers.get(queue)?.queue ?? queue;
    const owner = ownerOfHook(queue);
    if (queues.has(work)) {
      refuse(`/queues/${work}`, `is the name of a handler in the queue ${queue}`, "rename it");
    } else if (outer !== queue) {
      refuse(`${at}/queue`, `names a handler that is in the queue ${outer}`, `use ${quote(outer)}`);
    } else if (hookNamesOf(owner, handlers.get(owner) ?? {}).includes(queue)) {
      refuse(
        `${at}/queue`,
        `is the name under which ${queue.slice(owner.length + 1)} of ${owner} runs`,
        "rename it",
      );
    } else if (!queues.has(queue) && !handlers.has(queue)) {
      const similar = nearestName(queue, [...queues.keys(), ...handlers.keys()]);
      const add = "add it to the option queues, with the limits that its other workers have, or {}";
      const help = similar ? `did you mean ${quote(similar)}? Otherwise ${add}` : add;
      refuse(`${at}/queue`, `names the unknown queue ${quote(queue)}`, help);
    }
  }
};
