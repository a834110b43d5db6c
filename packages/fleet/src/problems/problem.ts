import type { Attention } from "@mesh/views";
import type { Notice } from "../model/notice.ts";

/** A condition that needs attention for as long as it holds. */
export interface Problem {
  /** The same on every server while the condition lasts, so that it is notified once. */
  readonly key: string;
  readonly attention: Attention;
  /** Absent while no notification is due, or where another path sends it. */
  readonly notice?:
    | Pick<Notice, "type" | "message" | "occurrence" | "reason" | "output">
    | undefined;
  /** A key that is stored while the problem lasts, once any path has notified of it. */
  readonly recoveryKey?: string | undefined;
}

/** How long due work may wait before that is a problem. */
export const GRACE_MS = 60_000;

/** The time fields of a single problem that began at an instant. */
export function since(
  at: number,
): Pick<Attention, "firstAt" | "lastAt" | "count" | "countIsExact"> {
  const time = new Date(at).toISOString();
  return { firstAt: time, lastAt: time, count: 1, countIsExact: true };
}
