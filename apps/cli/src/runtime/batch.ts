import { isApiError } from "@mesh/protocol";
import { type CommandError, cannot, isCommandError } from "../errors/command-error.ts";
import { formatFailure, refused } from "../errors/report.ts";
import type { Context } from "./command-context.ts";

/** A step's result: data for `-o json`, and lines for text output. */
export interface StepResult {
  readonly data: object;
  readonly lines: readonly string[];
}

/** One of several things that a command does. */
export interface Step {
  /** `cronjob/backup` */
  readonly name: string;
  readonly run: () => Promise<StepResult>;
}

/**
 * Runs the steps in order and prints each result at once. A rejected step does not stop the others,
 * but fails the command at the end. If the server becomes unreachable, it stops and lists the steps
 * not tried. `done` is the word for success, such as `applied`. `finish` runs only if every step
 * has succeeded, and its results follow theirs.
 */
export async function oneByOne(
  context: Context,
  steps: readonly Step[],
  done: string,
  finish?: () => Promise<readonly StepResult[]>,
): Promise<void> {
  const { json, paint, surroundings } = context;
  const results: object[] = [];
  const failures: CommandError[] = [];
  const printData = (): void => {
    if (json) surroundings.terminal.out(JSON.stringify(results, undefined, 2));
  };
  for (const [at, { name, run }] of steps.entries()) {
    try {
      const { data, lines } = await run();
      results.push({ name, ...data });
      if (!json) for (const line of lines) surroundings.terminal.out(line);
    } catch (error) {
      // A not-found error already names its subject.
      const about = isApiError(error) && error.status === 404 ? undefined : name;
      const failure = isApiError(error) ? refused(error, about) : error;
      if (steps.length === 1) throw failure;
      const isOver = !isCommandError(failure) || failure.failure.code === "auth.token";
      if (isOver) {
        printData();
        const others = steps.slice(at + 1).map((step) => step.name);
        const untried = others.length === 0 ? "" : `; not tried: ${others.join(", ")}`;
        if (!json) surroundings.terminal.err(`stopped at ${name}${untried}`);
        throw failure;
      }
      failures.push(failure);
      results.push({ name, outcome: "refused", ...failure.toJSON() });
      if (!json)
        for (const line of formatFailure(failure, paint).lines) surroundings.terminal.err(line);
    }
  }
  try {
    for (const { data, lines } of (failures.length === 0 && (await finish?.())) || []) {
      results.push(data);
      if (!json) for (const line of lines) surroundings.terminal.out(line);
    }
  } finally {
    printData();
  }
  if (failures.length === 0) return;
  throw cannot("partly", `${failures.length} of ${steps.length} could not be ${done}`);
}
