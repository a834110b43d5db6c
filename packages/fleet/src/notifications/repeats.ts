// People read a chat, so an unchanged failure is repeated there at growing intervals.
import type { Notice } from "../model/notice.ts";

/** The time between two messages about one subject, and the longest backoff a new one inherits. */
export const INTERVAL_MS = 60_000;
export const MAX_INTERVAL_MS = 24 * 60 * 60_000;
const GROWTH = 4;

const REPEATED: ReadonlySet<Notice["type"]> = new Set(["failed", "container-failed", "missed"]);

/**
 * What two notices of an unchanged failure have in common: the exit code, and the reason without
 * its words that have digits, which are mostly times and ids. Undefined for other notices.
 */
export function causeOf({ type, reason = "" }: Notice): string | undefined {
  if (!REPEATED.has(type)) return undefined;
  const [exit = ""] = /exit code \d+/.exec(reason) ?? [];
  const words = reason.split(/\s+/).map((word) => (/\d/.test(word) ? "*" : word));
  return [type, exit, ...words].join(" ").replaceAll("\0", "");
}

/** The pause after a cause has been sent so many times in a row. */
export const quietMsAfter = (repeats: number): number =>
  Math.min(INTERVAL_MS * GROWTH ** repeats, MAX_INTERVAL_MS);
