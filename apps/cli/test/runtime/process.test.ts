import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { stopAsked } from "../../src/runtime/process.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

it("a Ctrl-C that comes twice at once, also from npx, is one; a later one is another", async () => {
  const heard: string[] = [];
  const listen = () => stopAsked().then((signal) => void heard.push(signal));
  const first = listen();
  process.emit("SIGINT");
  await first;
  const second = listen();
  vi.advanceTimersByTime(20);
  process.emit("SIGINT");
  await Promise.resolve();
  expect(heard).toEqual(["SIGINT"]);
  vi.advanceTimersByTime(1_000);
  process.emit("SIGINT");
  await second;
  expect(heard).toEqual(["SIGINT", "SIGINT"]);
});
