import type { FlowLimits, GroupLimitChanges, GroupLimits, LimitChanges } from "@mesh/concurrency";
import { checkGroupLimitChanges, checkLimitChanges, patchOf } from "@mesh/concurrency/internal";
import { describeProblems, nearestName } from "@mesh/input";
import { rangeError, typeError } from "../errors/errors.ts";
import { knownRecords } from "../inspect/queue-names.ts";
import type { Defined } from "../model/enqueued-job.ts";
import { groupKeyOf, groupOfKey, groupPathOf } from "../model/flow-keys.ts";
import { type QueueView, readQueues } from "../monitor/queues.ts";
import type { Runtime } from "../runtime/context.ts";
import type { GroupLimitsRecord, HandlerRecord } from "../stores/flow.ts";
import { type QueueDirectory, queueDirectory } from "../stores/queue-directory.ts";
import { check, checkNames, namespaceOf, workName } from "../validation/input.ts";
import { checkCallOptions, type InNamespace } from "./arguments.ts";
import type { WorkScope } from "./flow.ts";

/** One group of a queue, in its namespace. */
export interface GroupScope extends InNamespace {
  readonly group: string;
}

/** The options of `groupLimits`. With `group`, it lists at most that group. */
export interface GroupLimitsQuery extends WorkScope {
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
  /** 100 by default, and at most 1000. */
  readonly limit?: number | undefined;
}

/** The result of `groupLimits`. */
export interface GroupLimitsPage {
  readonly items: readonly {
    readonly namespace: string;
    readonly group: string;
    /** Only its own limits. For any other, the queue's applies. */
    readonly limits: GroupLimits;
  }[];
  /** Absent on the last page. */
  readonly cursor?: string;
}

/** The scheduler's methods for queues. A handler without `queue` is a queue of its own. */
export interface QueueCalls {
  /** Lists the queues by name, with their handlers, limits, pause and Jobs. */
  queues(): Promise<readonly QueueView[]>;
  /**
   * Overrides the limits that it names in all processes, also across deploys, and adds to earlier
   * calls. `null` for a limit removes it, and `null` for `limits` resets all to those of the code.
   * A limit of 0 is refused: pause the queue instead. Running Jobs finish.
   * Rejects with `notFound` if neither this process nor any worker has declared the queue.
   */
  setLimits(queue: string | Defined, limits: LimitChanges | null): Promise<void>;
  /**
   * Gives one group limits of its own, in place of the queue's limits per group. The limits of the
   * whole queue still apply. `null` for a limit, or for `limits`, returns to those of the queue.
   * Nothing else changes a group's own limits: neither a deploy nor a call without `group`.
   */
  setLimits(
    queue: string | Defined,
    limits: GroupLimitChanges | null,
    scope: GroupScope,
  ): Promise<void>;
  /** Lists the groups of a queue that have limits of their own, by namespace and name. */
  groupLimits(queue: string | Defined, query?: GroupLimitsQuery): Promise<GroupLimitsPage>;
}

export function queueCalls(ready: () => Promise<Runtime>): QueueCalls {
  return {
    async queues(unexpected?: unknown) {
      checkNames("queues", unexpected, []);
      const runtime = await ready();
      return readQueues(runtime.store, await knownRecords(runtime));
    },
    async setLimits(queue: string, limits: LimitChanges | null, scope?: WorkScope) {
      check(queue, workName, "setLimits takes the name of a queue");
      const groupKey = selectedGroup("setLimits", scope);
      if (groupKey !== undefined) return setGroupLimits(await ready(), queue, groupKey, limits);
      if (limits !== null) checkLimits(queue, limits);
      const runtime = await ready();
      const { store, emit } = runtime;
      const records = await knownRecords(runtime);
      // A handler keeps its override while it is in another queue, in case of a rollback.
      const isReset = limits === null && records.some((one) => one.work === queue && one.override);
      const ordered = !isReset && presentLimits(queue, records).ordered;
      if (limits?.ordered === undefined) checkLimits(queue, { ...limits, ordered });
      const patch = limits === null ? undefined : patchOf(limits);
      if (patch !== undefined && Object.keys(patch).length === 0) return;
      await store.flow.saveOverride(queue, patch);
      const change = patch
        ? `overridden with ${JSON.stringify(limits)}`
        : "reset to those of the code";
      const message = `the limits of ${queue} were ${change}`;
      emit({ type: "work.changed", at: store.now(), work: queue, message });
    },
    async groupLimits(queue: string, query = {}) {
      check(queue, workName, "groupLimits takes the name of a queue");
      const groupKey = selectedGroup("groupLimits", query);
      const { cursor = "", limit = 100 } = query;
      const runtime = await ready();
      const { flow } = runtime.store;
      checkIsQueue(queue, queueDirectory(await knownRecords(runtime)));
      const records = await (groupKey === undefined
        ? flow.listGroupLimits(queue, cursor, limit + 1)
        : flow.groupLimits([{ queue: queue, groupKey }]));
      const last = records.length > limit ? records[limit - 1] : undefined;
      const items = records.slice(0, limit).map(itemOf);
      return { items, ...(last && { cursor: groupPathOf(last.groupKey) }) };
    },
  };
}

/** Checks a call's options, and returns the key of the group that they name, if any. */
function selectedGroup(
  call: "setLimits" | "groupLimits",
  scope: WorkScope = {},
): string | undefined {
  checkCallOptions(call, scope);
  if (scope.group !== undefined) return groupKeyOf(namespaceOf(scope), scope.group);
  if (scope.namespace === undefined) return undefined;
  const rule = `${call} covers a queue in all namespaces`;
  throw typeError("invalidArgument", `${rule}: remove namespace, or add a group`);
}

async function setGroupLimits(
  runtime: Runtime,
  queue: string,
  groupKey: string,
  limits: LimitChanges | null,
): Promise<void> {
  const { store, emit } = runtime;
  const subject = `${queue} in the group ${groupOfKey(groupKey).name}`;
  // A reset needs no queue, because a deploy may have removed the one that had these limits.
  if (limits !== null) {
    checkLimits(subject, limits, checkGroupLimitChanges);
    const { ordered } = presentLimits(queue, await knownRecords(runtime));
    checkLimits(subject, { ...limits, ordered });
    if (Object.keys(patchOf(limits)).length === 0) return;
  }
  await store.flow.saveGroupLimits({ queue: queue, groupKey }, limits as GroupLimitChanges | null);
  const change = limits ? `changed with ${JSON.stringify(limits)}` : "reset to those of the queue";
  const message = `the limits of ${subject} were ${change}`;
  emit({ type: "work.changed", at: store.now(), work: queue, message });
}

function itemOf({ groupKey, limits }: GroupLimitsRecord): GroupLimitsPage["items"][number] {
  const { namespace, name } = groupOfKey(groupKey);
  return { namespace, group: name, limits };
}

function checkLimits(subject: string, limits: unknown, problemsOf = checkLimitChanges): void {
  if (limits === undefined) {
    throw typeError("invalidArgument", "setLimits takes limits, or null to reset them");
  }
  const problems = problemsOf(limits);
  if (problems.length === 0) return;
  throw typeError("invalidArgument", describeProblems(`invalid limits for ${subject}`, problems));
}

/** The limits in force for the queue. Throws unless `name` is a queue. */
function presentLimits(name: string, records: readonly HandlerRecord[]): FlowLimits {
  const directory = queueDirectory(records);
  checkIsQueue(name, directory);
  const { queues, find } = directory;
  if (records.some(({ work }) => work === name)) return JSON.parse(find(name).limits ?? "{}");
  const similar = nearestName(
    name,
    queues.map((one) => one.name),
  );
  const fix = similar ? `did you mean ${similar}?` : "start a worker that has it; see queues()";
  throw rangeError("notFound", `there is no queue ${name}: ${fix}`);
}

/** Throws for a handler in a shared queue, which has no limits of its own. */
function checkIsQueue(name: string, { find }: QueueDirectory): void {
  const queue = find(name).name;
  if (queue === name) return;
  const fix = `set the limits of ${queue}`;
  throw typeError("invalidArgument", `${name} is a handler in the queue ${queue}: ${fix}`);
}
