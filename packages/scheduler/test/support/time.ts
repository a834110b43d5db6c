import { setTimeout as sleep } from "node:timers/promises";
import { expect, vi } from "vitest";

const INTERVAL_MS = 10;

/**
 * Polls until the condition holds, for at least 10 seconds of virtual time or 25 of real time. That
 * outlasts a worker's idle poll on a loaded machine, and is still less than the default lease.
 */
export async function waitUntil(condition: () => unknown, what = "the condition"): Promise<void> {
  const seconds = vi.isFakeTimers() ? 10 : 25;
  for (let tries = 0; tries < (seconds * 1_000) / INTERVAL_MS; tries += 1) {
    if (await condition()) return;
    await sleep(INTERVAL_MS);
  }
  throw new Error(`timed out after ${seconds} seconds, waiting for ${what}`);
}

/** Like `expect.poll`, which waits in real time even if the test is on virtual time. */
export function eventually<T>(read: () => T): ReturnType<typeof expect.poll<T>> {
  async function retry(matcher: string | symbol, expected: unknown[]): Promise<void> {
    for (let triesLeft = 4_500; ; triesLeft -= 1) {
      try {
        const assertion = expect(await read());
        return Reflect.get(assertion, matcher).apply(assertion, expected);
      } catch (error) {
        if (triesLeft === 0) throw error;
      }
      await sleep(INTERVAL_MS);
    }
  }
  const get =
    (_: object, matcher: string | symbol) =>
    (...expected: unknown[]) =>
      retry(matcher, expected);
  return new Proxy({}, { get }) as never;
}
