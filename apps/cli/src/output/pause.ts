import type { AboutView } from "@mesh/protocol";
import type { Context } from "../runtime/command-context.ts";
import { printableLine } from "./paint.ts";
import { localText } from "./times.ts";

type Pause = NonNullable<AboutView["pause"]>;

/** The latest instant that there is stands for a pause without an end. */
const FOR_EVER = 8.64e15;

/** Until when all schedules are paused, and why. */
export function pauseText({ reader }: Pick<Context, "reader">, { until, because }: Pause): string {
  const at = Date.parse(until);
  const end = at === FOR_EVER ? "resumed" : localText(at, reader);
  return `until ${end}${because === undefined ? "" : `: ${because}`}`;
}

/** That nothing starts must be seen wherever one looks; nothing while schedules are not paused. */
export function pauseLines(context: Context, pause: Pause | undefined): readonly string[] {
  if (pause === undefined) return [];
  const text = `all schedules are paused ${pauseText(context, pause)}`;
  return [context.paint(printableLine(text), "yellow")];
}
