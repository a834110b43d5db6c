import { isDeepStrictEqual } from "node:util";
import { type Diagnostic, quote } from "@mesh/input";
import { typeError } from "../errors/errors.ts";
import { checkStoredInput } from "../jobs/input-checks.ts";
import type { ScheduleFacts } from "../model/records.ts";
import { latestByName, type SyncedList } from "../model/schedule.ts";
import type { Runtime } from "../runtime/context.ts";
import type { CronJobInput, PreparedSchedule } from "../schedules/edit.ts";
import {
  emitPassedOver,
  prepareSchedule,
  refreshDefaultsFor,
  warningsOf,
} from "../schedules/edit.ts";
import { planRemovals, planStep, type Step } from "../schedules/owners.ts";
import { removalEvent } from "../schedules/removal.ts";
import { namespaceOf } from "../validation/input.ts";
import { checkCallOptions, type InNamespace } from "./arguments.ts";
import type { SchedulesByDefinition } from "./by-definition.ts";
import { unknownHandler } from "./schedules.ts";

/** The options of `sync`. */
export interface SyncOptions extends InNamespace {
  /** Who declares the list, such as the name of a service; at most 200 characters. */
  readonly owner: string;
}

/** The number of schedules with each outcome of a `sync`. */
export interface Synced {
  readonly created: number;
  readonly updated: number;
  readonly restored: number;
  readonly removed: number;
  /** Schedules that the list omits, but that stay while another live worker lists them. */
  readonly kept?: number | undefined;
  readonly unchanged: number;
  /** Warnings about the schedules that changed. Each pointer starts with an index of the list. */
  readonly warnings: readonly Diagnostic[];
}

/** The scheduler's method for declaring a whole list of schedules. */
export interface SyncCalls {
  /**
   * Applies the list and removes the owner's other schedules in the namespace, all or nothing.
   * One that another live worker has synced is removed only when the last such worker has stopped.
   * A schedule that an earlier `sync` removed is restored with its history and checkpoint,
   * within `keepDays.ledger`; it runs what came due meanwhile only if that was at most 15 minutes.
   * After that time, the unstarted runs of a removed schedule are cancelled, as by `remove`.
   * A schedule of another owner is refused until that owner syncs without
   * it. Unlike `apply`, it stores a new schedule whose `endAt` has passed, with a warning.
   */
  sync<List = never>(
    schedules: readonly CronJobInput[] | SchedulesByDefinition<List>,
    options: SyncOptions,
  ): Promise<Synced>;
}

export function syncCalls(ready: () => Promise<Runtime>): SyncCalls {
  return {
    async sync(schedules: readonly CronJobInput[], options) {
      checkArguments(schedules, options);
      const runtime = await ready();
      const { owner } = options;
      const namespace = namespaceOf(options);
      await refreshDefaultsFor(runtime, schedules);
      const list = await prepareAll(runtime, schedules, namespace);
      await runtime.definitions?.refresh();
      const names = list.map(({ identity }) => identity.name);
      const scope = { namespace, owner, names };
      const { steps, omitted } = await whileListed(runtime, scope, () =>
        editAll(runtime, list, scope),
      );
      const removed = omitted.filter(({ deletedAt }) => deletedAt !== undefined);
      const kept = omitted.length - removed.length;
      const counts = { created: 0, updated: 0, restored: 0, removed: removed.length, unchanged: 0 };
      for (const record of removed) runtime.emit(removalEvent(record, runtime.store.now()));
      for (const { outcome, schedule, passedOver } of steps) {
        counts[outcome] += 1;
        emitPassedOver(runtime, schedule.identity, passedOver);
      }
      return { ...counts, ...(kept > 0 && { kept }), warnings: warningsOfChanged(runtime, steps) };
    },
  };
}

function checkArguments(schedules: unknown, options: SyncOptions | undefined): void {
  if (!Array.isArray(schedules)) {
    throw typeError("invalidArgument", `sync takes a list of schedules, found ${quote(schedules)}`);
  }
  checkCallOptions("sync", options);
  if (options?.owner !== undefined) return;
  throw typeError("invalidArgument", 'sync needs an owner: pass { owner: "my-service" }');
}

async function prepareAll(
  runtime: Runtime,
  schedules: readonly CronJobInput[],
  namespace: string,
): Promise<readonly PreparedSchedule[]> {
  const list: PreparedSchedule[] = [];
  const indexes = new Map<string, number>();
  for (const [index, cronJob] of schedules.entries()) {
    try {
      const schedule = prepareSchedule(runtime, cronJob, namespace);
      await checkStoredInput(runtime, schedule.work, schedule.template);
      const first = indexes.get(schedule.identity.name);
      if (first !== undefined) {
        const fix = "give each its own name or key";
        throw typeError("invalidArgument", `it repeats schedules[${first}]: ${fix}`);
      }
      indexes.set(schedule.identity.name, index);
      list.push(schedule);
    } catch (error) {
      throw withPosition(error, index, cronJob?.name);
    }
  }
  return list;
}

function withPosition(error: unknown, index: number, name: unknown): unknown {
  const where = `schedules[${index}], named ${quote(name)}`;
  if (error instanceof Error) error.message = `${where}: ${error.message}`;
  return error;
}

type Scope = Omit<SyncedList, "by">;

/** Stores the list. It reads the lists of other workers only if it would remove a schedule. */
async function editAll(
  runtime: Runtime,
  list: readonly PreparedSchedule[],
  scope: Scope,
  others?: readonly SyncedList[],
): Promise<ReturnType<typeof planSync>["answer"]> {
  const { store, synced } = runtime;
  const answer = await store.editSchedules(scope, (stored) => {
    const plan = planSync(runtime, list, stored, { owner: scope.owner, others: others ?? [] });
    return others || plan.answer.omitted.length === 0 ? plan : { answer: undefined, changes: [] };
  });
  if (answer !== undefined) return answer;
  const ofOthers = (await store.syncedLists()).filter(({ by }) => by !== synced.id);
  return editAll(runtime, list, scope, ofOthers);
}

/**
 * Has this scheduler's workers list the schedules, in place of the owner's earlier ones, unless
 * `edit` fails. They do so first, so that no other `sync` removes what `edit` has just stored.
 */
async function whileListed<T>(
  { synced }: Runtime,
  scope: Scope,
  edit: () => Promise<T>,
): Promise<T> {
  const isOfScope = ({ namespace, owner }: SyncedList): boolean =>
    namespace === scope.namespace && owner === scope.owner;
  const before = synced.lists.filter(isOfScope);
  if (isDeepStrictEqual(before[0]?.names, scope.names)) return edit();
  const replace = (lists: readonly SyncedList[]): void => {
    synced.lists = [...synced.lists.filter((one) => !isOfScope(one)), ...lists];
  };
  try {
    replace([{ ...scope, by: synced.id }]);
    synced.isUnguarded = synced.savers.size === 0;
    await Promise.all(synced.savers.values().map((save) => save()));
    return await edit();
  } catch (error) {
    // The next heartbeat stores the earlier list again.
    replace(before);
    throw error;
  }
}

function planSync(
  runtime: Runtime,
  list: readonly PreparedSchedule[],
  stored: readonly ScheduleFacts[],
  { owner, others }: { readonly owner: string; readonly others: readonly SyncedList[] },
) {
  const latest = latestByName(stored);
  const steps = list.map((one, index) => {
    const { name, declaredName = name } = one.identity;
    try {
      return planStep(runtime, one, latest.get(name), owner);
    } catch (error) {
      throw withPosition(error, index, declaredName);
    }
  });
  const listed = new Set(list.map(({ identity }) => identity.name));
  const removals = planRemovals(runtime, stored, listed, others);
  const changes = [...steps.flatMap(({ change }) => change ?? []), ...removals];
  return { answer: { steps, omitted: removals.map(({ record }) => record) }, changes };
}

function warningsOfChanged(runtime: Runtime, steps: readonly Step[]): readonly Diagnostic[] {
  const handlers = runtime.definitions?.names() ?? [];
  // Searching for clock changes is slow, and many schedules differ only in name or key.
  const bySpec = new Map<string, readonly Diagnostic[]>();
  return steps.flatMap(({ outcome, schedule: { spec, work }, warnings: ofEdit = [] }, index) => {
    if (outcome === "unchanged" && ofEdit.length === 0) return [];
    const text = JSON.stringify({ ...spec, name: undefined });
    const warnings = bySpec.get(text) ?? warningsOf(runtime, spec);
    bySpec.set(text, warnings);
    return [...ofEdit, ...warnings, ...unknownHandler(work, handlers)].map((warning) => ({
      ...warning,
      pointer: `/${index}${warning.pointer ?? ""}`,
    }));
  });
}
