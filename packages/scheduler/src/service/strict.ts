import type {
  FilterOf,
  ScheduleByDefinition,
  SchedulesByDefinition,
} from "../api/by-definition.ts";
import type { JobsQuery } from "../inspect/list.ts";
import type { BulkFilter } from "../manage/bulk.ts";
import type { Defined, InputMember, InputOf } from "../model/enqueued-job.ts";
import type { WorkByName } from "../model/handler-context.ts";
import type { JobTemplate } from "../model/schedule.ts";
import type { CronJobInput } from "../schedules/edit.ts";
import type { Scheduler } from "./scheduler.ts";

// `Scheduler` accepts any name in templates and filters, because a program may name the
// handler of another process there.

/** A schedule for one of the handlers `W`, with the input that this handler takes. */
export type CronJobFor<W extends WorkByName> = Omit<CronJobInput, "jobTemplate"> & {
  readonly jobTemplate: {
    [K in keyof W & string]: Omit<JobTemplate, "work" | "input"> & {
      readonly work: K;
    } & InputMember<InputOf<W[K]>>;
  }[keyof W & string];
};

type Call = "apply" | "sync" | "jobs" | BulkCall;
type BulkCall = Exclude<Extract<keyof Scheduler, `${string}Many`>, "enqueueMany">;
type OfDefinition = { readonly jobTemplate: { readonly work: Defined } };
type Argument<M extends Call, Index extends number> = Parameters<Scheduler[M]>[Index];

/**
 * A scheduler whose schedules and filters can name only the handlers `W`, as `enqueue` does.
 * Annotate the result of `createScheduler` with it.
 */
export type StrictScheduler<W extends WorkByName> = Omit<Scheduler<W>, Call> & {
  apply<D = never>(
    cronJob: CronJobFor<W> | ScheduleByDefinition<D>,
    options?: Argument<"apply", 1>,
  ): ReturnType<Scheduler["apply"]>;
  sync(
    schedules: readonly CronJobFor<W>[],
    options: Argument<"sync", 1>,
  ): ReturnType<Scheduler["sync"]>;
  sync<List>(
    schedules: SchedulesByDefinition<List> & readonly (CronJobFor<W> | OfDefinition)[],
    options: Argument<"sync", 1>,
  ): ReturnType<Scheduler["sync"]>;
  jobs(query?: FilterOf<JobsQuery, keyof W & string>): ReturnType<Scheduler["jobs"]>;
} & {
  readonly [M in BulkCall]: (
    filter: FilterOf<BulkFilter, keyof W & string>,
  ) => ReturnType<Scheduler[M]>;
};
