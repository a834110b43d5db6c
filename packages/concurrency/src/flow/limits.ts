import {
  type Check,
  type Diagnostic,
  flag,
  mapOf,
  numberFrom,
  problem,
  wholeNumber,
} from "@mesh/input";

/**
 * The concurrency and rate limits of one handler's Jobs. The `perGroup` limits do not apply to a
 * Job without a group.
 */
export interface FlowLimits {
  /** The most attempts at a time. `perProcess` and `perGroup` must not exceed `global`. */
  readonly concurrency?:
    | {
        readonly global?: number | undefined;
        readonly perProcess?: number | undefined;
        readonly perGroup?: number | undefined;
      }
    | undefined;
  /** At most `starts` attempts start in any window of `perSeconds`. */
  readonly rateLimit?:
    | {
        readonly starts: number;
        readonly perSeconds: number;
        readonly perGroup?: boolean | undefined;
      }
    | undefined;
  /**
   * Runs the Jobs of a group one at a time in enqueue order, across retries and priorities. The
   * Jobs without a group form one group.
   */
  readonly ordered?: boolean | undefined;
}

/** Changes to some of a queue's `FlowLimits`. `null` removes a limit, and `undefined` keeps it. */
export interface LimitChanges {
  readonly concurrency?:
    | {
        readonly global?: number | null | undefined;
        readonly perProcess?: number | null | undefined;
        readonly perGroup?: number | null | undefined;
      }
    | null
    | undefined;
  /** Without `perGroup`, a rate limit that counts per group keeps doing so. */
  readonly rateLimit?: FlowLimits["rateLimit"] | null;
  readonly ordered?: boolean | null | undefined;
}

/**
 * Validates untyped data as `FlowLimits`, and returns the errors: none if it is valid. `pointer` is
 * the prefix of their JSON pointers.
 */
export function checkFlowLimits(value: unknown, pointer = ""): readonly Diagnostic[] {
  return checkLimits(value, pointer, false);
}

/** Like `checkFlowLimits`, for `LimitChanges`. */
export function checkLimitChanges(value: unknown): readonly Diagnostic[] {
  return checkLimits(value, "", true);
}

function checkLimits(value: unknown, pointer: string, allowsNull: boolean): readonly Diagnostic[] {
  const problems: Diagnostic[] = [];
  limitsShape(allowsNull)(value, pointer, problems);
  if (problems.length > 0) return problems;
  const { ordered } = value as LimitChanges;
  const concurrency = (value as LimitChanges).concurrency ?? {};
  const contradict = (field: string, message: string, help: string): void => {
    problems.push(problem("limit.range", `${pointer}/concurrency/${field}`, message, { help }));
  };
  if (ordered && (concurrency.perGroup ?? 1) > 1) {
    contradict(
      "perGroup",
      "contradicts ordered, which runs one Job per group",
      "remove one of them",
    );
  }
  for (const field of ["perProcess", "perGroup"] as const) {
    if ((concurrency[field] ?? 0) <= (concurrency.global ?? Infinity)) continue;
    contradict(field, `exceeds global (${concurrency.global})`, "lower it, or raise global");
  }
  return problems;
}

function limitsShape(allowsNull: boolean): Check {
  const inRange = wholeNumber(1, 100_000);
  const count: Check = (value, pointer, problems) => {
    const found: Diagnostic[] = [];
    inRange(value, pointer, found);
    const none = allowsNull ? "set the limit to null" : "leave it out";
    const help = `to start no Jobs, pause the queue; for no limit, ${none}`;
    problems.push(...found.map((one) => (value === 0 ? { ...one, help } : one)));
  };
  const perSeconds = numberFrom(0.001, 31 * 86_400);
  const removable =
    (check: Check): Check =>
    (value, pointer, problems) => {
      if (value !== null || !allowsNull) check(value, pointer, problems);
    };
  const slots = removable(count);
  return mapOf(
    {},
    {
      concurrency: removable(mapOf({}, { global: slots, perProcess: slots, perGroup: slots })),
      rateLimit: removable(mapOf({ starts: count, perSeconds }, { perGroup: flag })),
      ordered: removable(flag),
    },
  );
}
