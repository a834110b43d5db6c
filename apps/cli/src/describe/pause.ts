import { describePause, type Pause } from "@mesh/views";
import { printableLine } from "../output/paint.ts";
import { localText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";

/** Until when all schedules are paused, and why. */
export function pauseText({ reader }: Pick<Context, "reader">, pause: Pause): string {
  return describePause(pause, (at) => localText(at, reader));
}

/** The warning that all schedules are paused, which every listing shows; otherwise no lines. */
export function pauseLines(context: Context, pause: Pause | undefined): readonly string[] {
  if (pause === undefined) return [];
  const text = `all schedules are paused ${pauseText(context, pause)}`;
  return [context.paint(printableLine(text), "yellow")];
}
