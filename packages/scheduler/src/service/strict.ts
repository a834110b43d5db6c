import type { InputMember, InputOf } from "../api/jobs.ts";
import type { JobHandlers } from "../model/handler.ts";
import type { JobTemplate } from "../model/schedule.ts";
import type { CronJobInput } from "../schedules/edit.ts";
import type { Scheduler } from "./scheduler.ts";

// `Scheduler` accepts any name in templates and filters, because a released program may name the
// handler of another process there.

/** A schedule for one of the handlers `W`, with the input that this handler takes. */
export type CronJobFor<W extends JobHandlers> = Omit<CronJobInput, "jobTemplate"> & {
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
export type StrictScheduler<W extends JobHandlers> = Omit<Scheduler<W>, Call> & {
  apply(cronJob: CronJobFor<W>, options?: Argument<"apply", 1>): ReturnType<Scheduler["apply"]>;
  sync(
    schedules: readonly CronJobFor<W>[],
    options: Argument<"sync", 1>,
  ): ReturnType<Scheduler["sync"]>;
  jobs(query?: FilterFor<W, "jobs">): ReturnType<Scheduler["jobs"]>;
} & {
  readonly [M in Exclude<FilterCall, "jobs">]: (
    filter: FilterFor<W, M>,
  ) => ReturnType<Scheduler[M]>;
};
