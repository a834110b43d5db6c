import type {
  FilterByDefinition,
  ScheduleByDefinition,
  SchedulesByDefinition,
  Unchecked,
} from "../api/by-definition.ts";
import type { InputMember, InputOf } from "../model/enqueued-job.ts";
import type { WorkByName } from "../model/handler-context.ts";
import type { JobTemplate } from "../model/schedule.ts";
import type { CronJobInput } from "../schedules/edit.ts";
import type { Scheduler } from "./scheduler.ts";

// `Scheduler` accepts any name in templates and filters, because a released program may name the
// handler of another process there.

/** A schedule for one of the handlers `W`, with the input that this handler takes. */
export type CronJobFor<W extends WorkByName> = Omit<CronJobInput, "jobTemplate"> & {
  readonly jobTemplate: {
    [K in keyof W & string]: Omit<JobTemplate, "work" | "input"> & {
      readonly work: K;
    } & InputMember<InputOf<W[K]>>;
  }[keyof W & string];
};

type Call = "apply" | "sync" | FilterCall;
type FilterCall = "jobs" | Exclude<Extract<keyof Scheduler, `${string}Many`>, "enqueueMany">;
type Argument<M extends Call, Index extends number> = Parameters<Scheduler[M]>[Index];

type FilterFor<W, M extends FilterCall> = Argument<M, 0> & {
  readonly work?: (keyof W & string) | undefined;
};

/**
 * A scheduler whose schedules and filters can name only the handlers `W`, as `enqueue` does.
 * Annotate the result of `createScheduler` with it.
 */
export type StrictScheduler<W extends WorkByName> = Omit<Scheduler<W>, Call> & {
  apply<D = never, Any extends string = Unchecked>(
    cronJob: CronJobFor<W> | ScheduleByDefinition<D, Any>,
    options?: Argument<"apply", 1>,
  ): ReturnType<Scheduler["apply"]>;
  sync<List = never, Any extends readonly CronJobFor<W>[] = Unchecked>(
    schedules: readonly CronJobFor<W>[] | SchedulesByDefinition<List, Any, CronJobFor<W>>,
    options: Argument<"sync", 1>,
  ): ReturnType<Scheduler["sync"]>;
  jobs<D = never, Any extends string = Unchecked>(
    query?: FilterFor<W, "jobs"> | FilterByDefinition<Argument<"jobs", 0>, D, Any>,
  ): ReturnType<Scheduler["jobs"]>;
} & {
  readonly [M in Exclude<FilterCall, "jobs">]: <D = never, Any extends string = Unchecked>(
    filter: FilterFor<W, M> | FilterByDefinition<Argument<M, 0>, D, Any>,
  ) => ReturnType<Scheduler[M]>;
};
