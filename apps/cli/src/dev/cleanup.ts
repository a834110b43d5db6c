/** Stops what was started, in reverse order. `close` is idempotent. */
export interface Cleanup {
  /**
   * Waits for `starting`, and registers `stop` even if the caller gives up waiting. Something that
   * comes up after `close` is stopped at once, and the promise rejects.
   */
  track<T>(starting: Promise<T>, stop: (started: T) => Promise<unknown>): Promise<Tracked<T>>;
  close(): Promise<void>;
}

export interface Tracked<T> {
  readonly started: T;
  /** Stops it now and forgets it. */
  readonly stop: () => Promise<void>;
}

export function createCleanup(): Cleanup {
  const stops: (() => Promise<void>)[] = [];
  let closed = false;
  return {
    async track(starting, stop) {
      let stopped: Promise<void> | undefined;
      const stopOnce = (): Promise<void> => {
        stopped ??= starting.then(
          async (started) => void (await stop(started)),
          () => undefined,
        );
        return stopped;
      };
      // Registered before it has started, so that a Ctrl-C during startup stops it too.
      stops.push(stopOnce);
      const started = await starting;
      if (!closed) return { started, stop: stopOnce };
      await stopOnce();
      throw new Error("interrupted during startup");
    },
    async close() {
      closed = true;
      for (let stop = stops.pop(); stop !== undefined; stop = stops.pop()) await stop();
    },
  };
}
