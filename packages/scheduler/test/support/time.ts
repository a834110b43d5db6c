import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";

const INTERVAL_MS = 10;

/** Polls until the condition holds, for at least 10 seconds of real or virtual time. */
export async function waitUntil(condition: () => unknown, what = "the condition"): Promise<void> {
  for (let tries = 0; tries < 1_000; tries += 1) {
    if (await condition()) return;
    await sleep(INTERVAL_MS);
  }
  throw new Error(`timed out after 10 seconds, waiting for ${what}`);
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
