import { setTimeout as pause } from "node:timers/promises";
import { isApiError, isLinkError } from "@mesh/protocol";
import type { Context } from "../runtime/command-context.ts";

/** Sends a request to the server. `signal` must be the one that aborts the request. */
export type Ask = <T>(request: () => Promise<T>, signal?: AbortSignal) => Promise<T>;

const RETRY_MS = 1_000;

/**
 * Retries requests while the server is unavailable, as in a restart, and prints one notice per
 * outage. Rethrows the error after `timeoutMs` without a response.
 */
export function createRetry({ surroundings }: Context, timeoutMs = Number.POSITIVE_INFINITY): Ask {
  let lostAt: number | undefined;
  return async (request, signal) => {
    for (;;) {
      try {
        const response = await request();
        lostAt = undefined;
        return response;
      } catch (error) {
        if (signal?.aborted || !isUnavailable(error)) throw error;
        if (lostAt === undefined) surroundings.terminal.err(`${error.message}; waiting for it`);
        lostAt ??= surroundings.now();
        if (surroundings.now() - lostAt >= timeoutMs) throw error;
        await pause(RETRY_MS, undefined, { signal });
      }
    }
  };
}

/** There is no response, or only a gateway error. */
function isUnavailable(error: unknown): error is Error {
  return isLinkError(error) || (isApiError(error) && [502, 503, 504].includes(error.status));
}
