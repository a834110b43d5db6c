import { nearestName, quote } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import { typeError, unknownJob } from "../errors/errors.ts";
import { knownRecords } from "../inspect/queue-names.ts";
import { explainJobWait, type JobWait } from "../inspect/why-job.ts";
import type { Defined, When } from "../model/enqueued-job.ts";
import { groupKeyOf } from "../model/flow-keys.ts";
import type { WorkByName } from "../model/handler-context.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Scope } from "../stores/flow.ts";
import { isUndeclared } from "../stores/queue-directory.ts";
import { check, checkNames, namespaceOf, workName } from "../validation/input.ts";
import { optionalInstantOf } from "../validation/instants.ts";
import { checkCallOptions, type InNamespace, jobKey } from "./arguments.ts";

/** A group of a queue, in its namespace; without `group`, the queue in all namespaces. */
export interface WorkScope extends InNamespace {
  readonly group?: string | undefined;
}

/** The options of `pauseWork`. */
export interface PauseOptions extends WorkScope {
  /** Until `resumeWork` by default. If it has passed, the call changes nothing. */
  readonly until?: When | undefined;
  /** Shown by `whyJob`. */
  readonly reason?: string | undefined;
}

/** A started scheduler with a recent heartbeat. */
export interface WorkerView {
  readonly id: string;
  readonly host: string;
  readonly pid: number;
  readonly handlers: readonly string[];
  readonly concurrency: number;
  /** Its attempts that hold a lease. */
  readonly running: number;
  readonly startedAt: Date;
  readonly lastHeartbeatAt: Date;
}

/** The scheduler's methods for flow control. */
export interface FlowCalls<W extends WorkByName> {
  /**
   * Keeps all processes from starting Jobs of a handler's queue or group. Running Jobs finish. Of
   * two pauses the one that ends later holds, so call `resumeWork` first to shorten one. A name
   * that neither this process nor any worker has declared gives the warning `unknownWorkPaused`.
   */
  pauseWork(name: (keyof W & string) | Defined, options?: PauseOptions): Promise<void>;
  /** Ends the pause of exactly this handler's queue, or of this group in it. */
  resumeWork(name: (keyof W & string) | Defined, options?: WorkScope): Promise<void>;
  /** Why a Job has not started; `undefined` if it is running or has finished. */
  whyJob(jobId: string, options?: InNamespace): Promise<JobWait | undefined>;
  /** Lists the live workers, the oldest first. */
  workers(): Promise<readonly WorkerView[]>;
}

/** Lets the names in the option `queues` be paused too. Adds nothing if they are not known. */
export type QueuePauses<Q extends string> = string extends Q
  ? unknown
  : Pick<FlowCalls<Record<Q, () => void>>, "pauseWork" | "resumeWork">;

export function flowCalls<W extends WorkByName>(ready: () => Promise<Runtime>): FlowCalls<W> {
  return {
    async pauseWork(name: string, options = {}) {
      const scope = scopeOf("pauseWork", name, options);
      const runtime = await ready();
      const now = runtime.store.now();
      const until = optionalInstantOf(options.until, "until", now) ?? FOREVER;
      // A pause that has already ended must not emit `work.paused`.
      if (until <= now) return;
      const declared = (await knownRecords(runtime)).filter((record) => !isUndeclared(record));
      await runtime.store.flow.setPause(scope, { until, reason: options.reason });
      announce(runtime, "paused", name, options);
      const names = declared.map(({ work }) => work);
      if (!names.includes(name)) warnOfUnknownName(runtime, name, names);
    },
    async resumeWork(name: string, options = {}) {
      const scope = scopeOf("resumeWork", name, options);
      const runtime = await ready();
      await runtime.store.flow.setPause(scope, undefined);
      announce(runtime, "resumed", name, options);
    },
    async whyJob(id, options) {
      const key = jobKey("whyJob", id, options);
      const { store } = await ready();
      const [record] = await store.loadJobs([key]);
      if (record === undefined) throw unknownJob(key);
      return explainJobWait(store, record);
    },
    async workers(unexpected?: unknown) {
      checkNames("workers", unexpected, []);
      const { flow } = (await ready()).store;
      const leases = Map.groupBy(await flow.leases(), ({ worker }) => worker);
      return (await flow.workers()).map(
        ({ id, host, pid, works, concurrency, startedAt, seenAt }) => ({
          id,
          host,
          pid,
          handlers: works,
          concurrency,
          running: leases.get(id)?.length ?? 0,
          startedAt: new Date(startedAt),
          lastHeartbeatAt: new Date(seenAt),
        }),
      );
    },
  };
}

function scopeOf(call: "pauseWork" | "resumeWork", work: string, options: WorkScope): Scope {
  check(work, workName, `${call} takes the name of a handler`);
  checkCallOptions(call, options);
  if (options.namespace !== undefined && options.group === undefined) {
    const rule = "a handler is paused in all namespaces";
    throw typeError("invalidArgument", `${rule}: remove namespace, or add a group`);
  }
  return { queue: work, groupKey: groupKeyOf(namespaceOf(options), options.group) };
}

/** The pause is stored all the same, because it may be meant for a handler of the next deploy. */
function warnOfUnknownName({ store, emit }: Runtime, work: string, known: readonly string[]): void {
  const nearest = nearestName(work, known);
  const help = nearest ? `did you mean ${quote(nearest)}?` : "check the name against queues()";
  const message = `${quote(work)} was paused, but no worker has declared that name: ${help}`;
  emit({ type: "worker.warning", code: "unknownWorkPaused", at: store.now(), work, message });
}

function announce(
  { store, emit }: Runtime,
  verb: "paused" | "resumed",
  work: string,
  { group, reason }: PauseOptions,
): void {
  const message = `${work} was ${verb}${group === undefined ? "" : ` for the group ${group}`}`;
  emit({ type: `work.${verb}`, at: store.now(), work, reason, message });
}
