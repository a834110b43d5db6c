import { isApiError } from "@mesh/protocol";
import { type CommandError, cannot, isCommandError } from "../errors/command-error.ts";
import { refused, tellFailure } from "../errors/report.ts";
import type { Context } from "./command-context.ts";

/** What came of a step: data for `-o json`, and lines for a person. */
export interface StepAnswer {
  readonly data: object;
  readonly lines: readonly string[];
}

/** One of several things that a command does. */
export interface Step {
  /** `cronjob/backup` */
  readonly name: string;
  readonly run: () => Promise<StepAnswer>;
}

/**
 * Does one thing after the other and tells each at once. What the server refuses keeps no other
 * from being done, and makes the command fail at its end. Where no server answers any more, it
 * stops and says what was not tried. `done` is the word for what succeeded, such as `applied`.
 */
export async function oneByOne(
  context: Context,
  steps: readonly Step[],
  done: string,
): Promise<void> {
  const { json, paint, s } = context;
  const told: object[] = [];
  const failures: CommandError[] = [];
  const tellData = (): void => {
    if (json) s.terminal.out(JSON.stringify(told, undefined, 2));
  };
  for (const [at, { name, run }] of steps.entries()) {
    try {
      const { data, lines } = await run();
      told.push({ name, ...data });
      if (!json) for (const line of lines) s.terminal.out(line);
    } catch (error) {
      // That something is not there names it already.
      const about = isApiError(error) && error.status === 404 ? undefined : name;
      const failure = isApiError(error) ? refused(error, about) : error;
      if (steps.length === 1) throw failure;
      const isOver = !isCommandError(failure) || failure.failure.code === "auth.token";
      if (isOver) {
        tellData();
        const others = steps.slice(at + 1).map((step) => step.name);
        const untried = others.length === 0 ? "" : `; not tried: ${others.join(", ")}`;
        if (!json) s.terminal.err(`stopped at ${name}${untried}`);
        throw failure;
      }
      failures.push(failure);
      told.push({ name, outcome: "refused", ...failure.toJSON() });
      if (!json) for (const line of tellFailure(failure, paint).lines) s.terminal.err(line);
    }
  }
  tellData();
  if (failures.length === 0) return;
  throw cannot("partly", `${failures.length} of ${steps.length} could not be ${done}`);
}
