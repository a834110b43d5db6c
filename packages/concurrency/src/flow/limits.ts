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
  /** Runs the Jobs of a group one at a time in enqueue order, across retries and priorities. */
  readonly ordered?: boolean | undefined;
}

/**
 * Validates untyped data as `FlowLimits`, and returns the errors: none if it is valid. `pointer` is
 * the prefix of their JSON pointers.
 */
export function checkFlowLimits(value: unknown, pointer = ""): readonly Diagnostic[] {
  const problems: Diagnostic[] = [];
  limitsShape()(value, pointer, problems);
  if (problems.length > 0) return problems;
  const { concurrency = {}, ordered } = value as FlowLimits;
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

function limitsShape(): Check {
  const inRange = wholeNumber(1, 100_000);
  const count: Check = (value, pointer, problems) => {
    const found: Diagnostic[] = [];
    inRange(value, pointer, found);
    const help = "to start no Jobs, pause the queue; for no limit, leave it out";
    problems.push(...found.map((one) => (value === 0 ? { ...one, help } : one)));
  };
  const perSeconds = numberFrom(0.001, 31 * 86_400);
  return mapOf(
    {},
    {
      concurrency: mapOf({}, { global: count, perProcess: count, perGroup: count }),
      rateLimit: mapOf({ starts: count, perSeconds }, { perGroup: flag }),
      ordered: flag,
    },
  );
}
