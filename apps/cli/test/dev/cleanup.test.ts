import { describe, expect, it } from "vitest";
import { createCleanup } from "../../src/dev/cleanup.ts";

const later = <T>(): { promise: Promise<T>; resolve: (value: T) => void } => {
  let resolve: (value: T) => void = () => undefined;
  const promise = new Promise<T>((done) => (resolve = done));
  return { promise, resolve };
};

describe("what mesh dev has started", () => {
  it("is stopped in the reverse order, each once", async () => {
    const stopped: string[] = [];
    const cleanup = createCleanup();
    const stop = async (name: string) => void stopped.push(name);
    await cleanup.track(Promise.resolve("server"), stop);
    const agent = await cleanup.track(Promise.resolve("agent"), stop);
    await cleanup.track(Promise.resolve("work"), stop);
    await agent.stop();
    await cleanup.close();
    await cleanup.close();
    expect(stopped).toEqual(["agent", "work", "server"]);
  });

  it("is stopped also when it was still starting, or starts after the close", async () => {
    const stopped: string[] = [];
    const cleanup = createCleanup();
    const stop = async (name: string) => void stopped.push(name);
    const slow = later<string>();
    const tracking = cleanup.track(slow.promise, stop);
    const closing = cleanup.close();
    const after = cleanup.track(Promise.resolve("too late"), stop);
    slow.resolve("slow");
    await closing;
    await expect(tracking).rejects.toThrow("interrupted during startup");
    await expect(after).rejects.toThrow("interrupted during startup");
    expect(stopped.sort()).toEqual(["slow", "too late"]);
  });

  it("a start that fails needs no stop", async () => {
    const cleanup = createCleanup();
    const failing = cleanup.track(Promise.reject(new Error("no port")), async () => {
      throw new Error("stopped what never was");
    });
    await expect(failing).rejects.toThrow("no port");
    await cleanup.close();
  });
});
