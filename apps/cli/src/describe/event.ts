import type { EventView } from "@mesh/protocol";
import { printableLine } from "../output/paint.ts";
import { localText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";

/** What happened lately, one line each, in the server's words. */
export function eventLines(context: Context, events: readonly EventView[]): readonly string[] {
  return events.map(({ at, message }) => {
    const text = printableLine(message);
    return `${context.paint(localText(at, context.reader), "dim")}  ${text}`;
  });
}
