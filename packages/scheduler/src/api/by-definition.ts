import type { Defined, InputMember, InputOf, ValidJobs, WithWork } from "../model/enqueued-job.ts";
import type { JobTemplate } from "../model/schedule.ts";
import type { Definitions } from "../runtime/context.ts";
import type { CronJobInput } from "../schedules/edit.ts";

// Each call that takes a handler's name also takes its definition. Programs derive types from these
// calls and write stubs for them, so their parameters must keep the types with a name, which a
// wider type or an overload would change. Instead, each has one more alternative, which only a
// call with a definition can match. Its type parameter `Any` does that: a stub sees its
// constraint, which is the type with a name, and a call gets its default, `any`. For example:
//
//   pauseWork<D = never, Any extends string = any>(name: string | ByDefinition<D, Any>)
//
// To a stub, `name` is `string | (D & Any)`, which is a string. In a call with a definition it is
// `any`, and in any other call `string`.
//
// `job` and `send` have an overload instead, because a definition changes their other types. The
// released signature is the last. It repeats the type parameters, so that a stub infers its own.

// biome-ignore lint/suspicious/noExplicitAny: it satisfies the constraint and accepts a definition
export type Unchecked = any;

/** `D` if it is a definition. It is `any` when the compiler compares two schedulers. */
export type ByDefinition<D, Any> = 0 extends 1 & D
  ? never
  : D extends Defined
    ? D & NoInfer<Any>
    : never;

export type FilterByDefinition<Filter, D, Any> = D extends Defined
  ? Omit<NonNullable<Filter>, "work"> & { readonly work: D & NoInfer<Any> }
  : never;

export type InputOfDefinition<D> = [ByDefinition<D, unknown>] extends [never]
  ? unknown
  : InputMember<InputOf<D>>;

export type JobsByDefinition<Jobs, Any, Named> = CheckedList<
  Jobs,
  IfSome<Jobs, { readonly work: object }, ValidJobs<Jobs, Named>>,
  Any
>;

/** The list if it is valid, and otherwise a type that makes the compiler name the wrong field. */
type CheckedList<List, Valid, Any> = List extends Valid
  ? List & NoInfer<Any>
  : NoInfer<Valid & OnlyInStub<Any>>;

/** To a stub this is the type with names, and in a call `unknown`. */
type OnlyInStub<Any> = Any extends unknown ? (0 extends 1 & Any ? unknown : Any) : never;

export type ScheduleByDefinition<D, Any> = D extends Defined
  ? Omit<CronJobInput, "jobTemplate"> & {
      readonly jobTemplate: Omit<JobTemplate, "work" | "input"> & {
        readonly work: D & NoInfer<Any>;
      } & InputMember<InputOf<D>>;
    }
  : never;

export type SchedulesByDefinition<List, Any, Named> = CheckedList<
  List,
  IfSome<
    List,
    { readonly jobTemplate: { readonly work: object } },
    readonly ValidSchedule<ItemOf<List>, Named>[]
  >,
  Any
>;

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

/** `Then` if an item of the list has the shape. */
type IfSome<List, Shape, Then> = [Extract<ItemOf<List>, Shape>] extends [never] ? never : Then;

type ValidSchedule<One, Named> = One extends {
  readonly jobTemplate: { readonly work: infer D extends Defined };
}
  ? Omit<CronJobInput, "jobTemplate"> & { readonly jobTemplate: WithWork<JobTemplate, D> }
  : Named;

type Call =
  | "enqueue"
  | "enqueueMany"
  | "apply"
  | "sync"
  | "pauseWork"
  | "resumeWork"
  | "setLimits"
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
    enqueueMany: each("jobs", withName),
    apply: ofSchedule,
    sync: each("schedules", ofSchedule),
    pauseWork: nameOf,
    resumeWork: nameOf,
    setLimits: nameOf,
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
