import type { Debounce } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import type { JobPolicy } from "@mesh/jobs";
import type { DependencyFailurePolicy } from "@mesh/jobs/internal";
import type { InputSchema, Snoozed, WorkContract, WorkDefinition } from "./handler.ts";
import type { WorkState } from "./job-state.ts";
import type { Stored } from "./values.ts";

// What a caller enqueues and gets back, and how a handler's type determines both.

/**
 * A `Date`, a `Temporal.Instant` or `ZonedDateTime`, epoch milliseconds, or a string with its UTC
 * offset such as `2026-12-17T01:00Z`.
 * A nonzero number between -10¹⁰ and 10¹⁰ is refused as epoch seconds or a duration, unless a
 * test's clock is before March 1973.
 */
export type When = Date | { readonly epochMilliseconds: number } | Instant | string;

/**
 * The argument of `enqueue`. Durations may have fractions; deadlines and TTLs are rounded up to a
 * second. A Job whose deadline is negative, or whose `activeDeadlineSeconds` is 0, fails without an
 * attempt. `retry` and `rerun` give it only one second, so enqueue it again instead.
 */
export interface EnqueuedJob extends Omit<JobPolicy, "name"> {
  /** The name of a handler. */
  readonly work: string;
  /**
   * JSON's types, `Date`s and bytes. What would lose data, such as a `Map` or `NaN`, is refused. At
   * most 256 KiB, unless `maxInputBytes` raises the limit.
   */
  readonly input?: unknown;
  /**
   * Deduplicates the Job for as long as it is retained. Generated if omitted. An id that a Job of
   * another handler has is rejected with the code `conflict`.
   * It has 1 to 200 characters, and no control characters. `<name>-<YYYYMMDDhhmm>` with a real
   * minute of the years 1970 to 2199 is reserved for the runs of schedules. With seconds, as in
   * `poll-202701010900s15`, it is reserved while that schedule has `everySeconds` or a `dialect`.
   */
  readonly id?: string | undefined;
  /** The earliest start time. */
  readonly startAt?: When | undefined;
  /** The same as a delay from now, by the database's clock. A negative one means now. */
  readonly delaySeconds?: number | undefined;
  /** Whether an attempt lost with its worker counts against `backoffLimit`. */
  readonly countsLost?: boolean | undefined;
  /** Higher starts first, among the due Jobs of its queue and group. 0 by default. */
  readonly priority?: number | undefined;
  /** Typically a tenant. The groups of a queue take turns, and can have limits. */
  readonly group?: string | undefined;
  /**
   * While a Job of this handler with this key is waiting or running, that Job is returned. It has
   * at most 4096 characters, like the key of `debounce`.
   */
  readonly unique?: string | undefined;
  /**
   * Replaces the queued Job of this handler with the same key, and postpones it. It cannot be
   * combined with `id`, `unique`, `after`, `startAt` or `delaySeconds`. In a transaction, it keeps
   * the queued Job from starting until that transaction ends.
   */
  readonly debounce?: Debounce | undefined;
  /**
   * The ids of up to 1000 existing Jobs of this namespace that must succeed first. Until then, the
   * Job's deadline does not run, and it does not hold back an `ordered` group. An expired id that
   * the call reuses means the new Job. A Job that repeats an `id` or `unique` key returns the
   * existing Job, even if these have been deleted since.
   */
  readonly after?: readonly string[] | undefined;
  /**
   * If one of `after` fails: `Wait` for its retry (the default), `Fail` too, or `Continue`. `Fail`
   * runs `onFailed`, and a `retry` waits for the dependencies again, so retry those first.
   */
  readonly onDependencyFailure?: DependencyFailurePolicy | undefined;
}

/** The result of `enqueue`. */
export interface JobView {
  readonly id: string;
  readonly namespace: string;
  readonly work: string;
  readonly status: WorkState["job"]["status"];
  /** False if a Job with this id or key already existed. */
  readonly isNew: boolean;
}

declare const RESULT: unique symbol;

/** The id of a Job. To the compiler it also carries the type of the result, for `waitFor`. */
export type JobId<Result = unknown> = string & { readonly [RESULT]?: Result };

/**
 * What a handler or a definition takes as its input. `Required` also makes the compiler compare
 * schedulers by their methods instead of by `W`, so that each is assignable to `Scheduler`.
 */
export type InputOf<H> = H extends (context: infer C) => unknown
  ? C extends { readonly input: infer I }
    ? I
    : unknown
  : Required<H> extends { readonly input: infer Schema }
    ? NonNullable<Schema> extends InputSchema<infer Given, unknown>
      ? Given
      : never
    : H extends { readonly handler: infer F }
      ? InputOf<F>
      : H extends { readonly batch: { readonly handler: (jobs: readonly (infer C)[]) => unknown } }
        ? InputOf<(context: C) => void>
        : never;

/** What is stored of a handler's return value. */
export type ResultOf<H> = H extends { readonly result: InputSchema<unknown, infer Output> }
  ? Stored<Output>
  : H extends ((context: never) => infer R) | { readonly handler: (context: never) => infer R }
    ? Stored<Exclude<Awaited<R>, Snoozed>>
    : H extends { readonly batch: { readonly handler: (jobs: never) => infer R } }
      ? Stored<Exclude<Awaited<Extract<Awaited<R>, readonly unknown[]>[number]>, Snoozed | Error>>
      : unknown;

/** The result of `enqueue`, whose id tells `waitFor` the type of the Job's result. */
export interface TypedJobView<Result> extends JobView {
  readonly id: JobId<Result>;
}

/** `input` must be there where the handler reads one. */
export type InputMember<I> = undefined extends I ? { readonly input?: I } : { readonly input: I };

// biome-ignore lint/suspicious/noExplicitAny: each handler declares its own input
export type AnyDefinition = WorkDefinition<any, unknown, unknown>;

// biome-ignore lint/suspicious/noExplicitAny: each contract declares its own input
export type AnyContract = WorkContract<any, unknown>;

/** What can stand for the name of a handler. */
export type Defined = AnyDefinition | AnyContract | HasBatch;

/** Types a `BatchDefinition` as far as calls need it. */
type HasBatch = Omit<AnyDefinition, "handler"> & { readonly batch: { readonly handler: object } };

/** A definition or contract of this scheduler, or the name of any handler. */
export type Work = Defined | string;

/** `Fields` with this `work`, and the `input` that it takes. */
export type WithWork<Fields, W> = { readonly work: W } & (W extends string
  ? Omit<Fields, "work">
  : Omit<Fields, "work" | "input"> & InputMember<InputOf<W>>);

/** A list or tuple of Jobs, before their inputs are checked. */
export type AnyJobs<More = unknown> =
  readonly (Omit<EnqueuedJob, "work"> & More & { readonly work: Work })[] | [];

/** What each of the Jobs must be. `Named` is the type of one whose `work` is a name. */
export type ValidJobs<Jobs, Named = EnqueuedJob> = {
  readonly [I in keyof Jobs]: ValidJob<Jobs[I], Named>;
};

type ValidJob<Job, Named> = Job extends { readonly work: infer W }
  ? (W extends string ? Named : WithWork<EnqueuedJob, W>) & {
      readonly [Unknown in Exclude<keyof Job, keyof EnqueuedJob>]: never;
    }
  : never;

/** The Jobs if they are valid, and otherwise a type that makes the compiler point at the error. */
export type CheckedJobs<Jobs> = [Jobs] extends [ValidJobs<Jobs>] ? Jobs : NoInfer<ValidJobs<Jobs>>;
