import Dockerode from "dockerode";
import type { Clock } from "../../runtime/clock.ts";
import { EngineError } from "../errors.ts";

export interface Connection {
  readonly docker: Dockerode;
  readonly socketPath: string;
  readonly clock: Clock;
}

/**
 * A client for this socket, whatever the environment holds. The library prefers `DOCKER_HOST` to
 * its options, and throws for a bad one or for missing certificates. It reads the other `DOCKER_`
 * variables only if that one is set, so it is hidden during the synchronous construction.
 */
export function socketClient(options: { socketPath: string; timeout?: number }): Dockerode {
  const { DOCKER_HOST } = process.env;
  delete process.env.DOCKER_HOST;
  try {
    return new Dockerode(options);
  } finally {
    if (DOCKER_HOST !== undefined) process.env.DOCKER_HOST = DOCKER_HOST;
  }
}

/** A start on a busy machine takes seconds; a call that takes longer than this has failed. */
export const TIMEOUT_MS = 120_000;

/**
 * Rejects if the call takes too long: the client library waits forever when the connection breaks
 * during a response. The caller learns the outcome by inspecting the container again.
 */
export function withTimeout<T>(
  { clock }: Pick<Connection, "clock">,
  call: Promise<T>,
  withinMs = TIMEOUT_MS,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(withinMs, () => {
      reject(new EngineError("unavailable", `the engine did not respond in ${withinMs / 1000} s`));
    });
    call.then(resolve, reject).finally(cancel);
  });
}
