import { checkBatchLength } from "../jobs/enqueue.ts";
import type { Defined, InputMember, InputOf, ValidJobs, WithWork } from "../model/enqueued-job.ts";
import type { JobTemplate } from "../model/schedule.ts";
import type { Definitions } from "../runtime/context.ts";
import type { CronJobInput } from "../schedules/edit.ts";

// Each call that takes a handler's name also takes its definition. `acceptingDefinitions` replaces
// the definitions, so the implementations of these calls see only names.

/** `D` if it is a definition. It is `any` when the compiler compares two schedulers. */
export type ByDefinition<D> = 0 extends 1 & D ? never : D extends Defined ? D : never;

/** A filter whose `work` is one of `Name` or a definition. */
export type FilterOf<Filter, Name = string> = Omit<Filter, "work"> & {
  readonly work?: Name | Defined | undefined;
};

export type InputOfDefinition<D> = [ByDefinition<D>] extends [never]
  ? unknown
  : InputMember<InputOf<D>>;

export type JobsByDefinition<Jobs, Named> = CheckedList<
  Jobs,
  IfSome<Jobs, { readonly work: object }, ValidJobs<Jobs, Named>>
>;

/**
 * The list if it is valid, and otherwise a type that makes the compiler name the wrong field. That
 * type is mutable, because the compiler explains an error by the alternative with the most members.
 */
type CheckedList<List, Valid> = List extends Valid
  ? List
  : NoInfer<{ -readonly [I in keyof Valid]: Valid[I] }>;

export type ScheduleByDefinition<D> = D extends Defined
  ? Omit<CronJobInput, "jobTemplate"> & {
      readonly jobTemplate: Omit<JobTemplate, "work" | "input"> & {
        readonly work: D;
      } & InputMember<InputOf<D>>;
    }
  : never;

export type SchedulesByDefinition<List> = CheckedList<
  List,
  IfSome<
    List,
    { readonly jobTemplate: { readonly work: object } },
    readonly ValidSchedule<ItemOf<List>>[]
  >
>;

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

/** `Then` if an item of the list has the shape. */
type IfSome<List, Shape, Then> = [Extract<ItemOf<List>, Shape>] extends [never] ? never : Then;

type ValidSchedule<One> = One extends {
  readonly jobTemplate: { readonly work: infer D extends Defined };
}
  ? Omit<CronJobInput, "jobTemplate"> & { readonly jobTemplate: WithWork<JobTemplate, D> }
  : CronJobInput;

type Call =
  | "enqueue"
  | "enqueueMany"
  | "apply"
  | "sync"
  | "pauseWork"
  | "resumeWork"
  | "setLimits"
  | "groupLimits"
  | "jobs"
  | `${"retry" | "cancel" | "promote" | "delete"}Many`;

/** The same calls, which replace the definitions in their first argument with names. */
export function acceptingDefinitions<Calls extends Record<Call, unknown>>(
  { nameOf, withName }: Definitions,
  calls: Calls,
): Calls {
  const ofSchedule = (schedule: unknown, where = ""): unknown => {
    const given = Object(schedule).jobTemplate;
    const jobTemplate = withName(given, `${where}jobTemplate.`);
    return jobTemplate === given ? schedule : { ...Object(schedule), jobTemplate };
  };
  const each =
    (name: string, convert: (item: unknown, where: string) => unknown) => (list: unknown) =>
      Array.isArray(list) ? list.map((item, index) => convert(item, `${name}[${index}].`)) : list;
  const converters: Record<Call, (argument: unknown) => unknown> = {
    enqueue: withName,
    enqueueMany(jobs) {
      checkBatchLength(jobs);
      return each("jobs", withName)(jobs);
    },
    apply: ofSchedule,
    sync: each("schedules", ofSchedule),
    pauseWork: nameOf,
    resumeWork: nameOf,
    setLimits: nameOf,
    groupLimits: nameOf,
    jobs: withName,
    retryMany: withName,
    cancelMany: withName,
    promoteMany: withName,
    deleteMany: withName,
  };
  const wrapped = Object.entries(converters).map(([name, convert]) => {
    const call = calls[name as Call] as (...all: unknown[]) => Promise<unknown>;
    const wrapper = (first: unknown, ...rest: unknown[]): Promise<unknown> => {
      let converted: unknown;
      try {
        converted = convert(first);
      } catch (error) {
        return Promise.reject(error);
      }
      return call(converted, ...rest);
    };
    return [name, wrapper];
  });
  return { ...calls, ...Object.fromEntries(wrapped) };
}
