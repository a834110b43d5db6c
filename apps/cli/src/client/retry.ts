import { setTimeout as pause } from "node:timers/promises";
import { isApiError, isLinkError } from "@mesh/protocol";
import type { Context } from "../runtime/command-context.ts";

/** Asks the server something; `signal` is what also ends the question itself. */
export type Ask = <T>(question: () => Promise<T>, signal?: AbortSignal) => Promise<T>;

const RETRY_MS = 1_000;

/**
 * Asks again while the server is away, as in a restart, and says so once. After `limitMs` without
 * an answer, the failure is the caller's.
 */
export function patientWith({ s }: Context, limitMs = Number.POSITIVE_INFINITY): Ask {
  let lostAt: number | undefined;
  return async (question, signal) => {
    for (;;) {
      try {
        const answer = await question();
        lostAt = undefined;
        return answer;
      } catch (error) {
        if (signal?.aborted || !isAway(error)) throw error;
        if (lostAt === undefined) s.terminal.err(`${error.message}; waiting for it`);
        lostAt ??= s.now();
        if (s.now() - lostAt >= limitMs) throw error;
        await pause(RETRY_MS, undefined, { signal });
      }
    }
  };
}

/** Nobody answers, or only the gateway before a server that has gone. */
function isAway(error: unknown): error is Error {
  return isLinkError(error) || (isApiError(error) && [502, 503, 504].includes(error.status));
}
