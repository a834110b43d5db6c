import { PassThrough } from "node:stream";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { askHidden } from "../../src/runtime/hidden-prompt.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

const [START, END] = ["\u001b[200~", "\u001b[201~"];
const REFUSED = expect.stringContaining("several lines");

/** The answer or the error's message, and the input that the shell would read. */
async function enter(chunks: readonly string[], gapMs: number) {
  const modes: boolean[] = [];
  const input = Object.assign(new PassThrough(), { setRawMode: (is: boolean) => modes.push(is) });
  let shown = "";
  const write = (text: string): void => {
    shown += text;
  };
  const asking = askHidden("key: ", { input, write, usesBracketedPaste: true });
  const answer = asking.catch((error: Error) => error.message);
  for (const chunk of chunks) {
    input.write(chunk);
    await new Promise(setImmediate);
    await vi.advanceTimersByTimeAsync(gapMs);
  }
  await vi.runAllTimersAsync();
  const result = { answer: await answer, left: input.read() };
  expect([shown, modes]).toEqual(["\u001b[?2004hkey: \u001b[?2004l\n", [true, false]]);
  return result;
}

describe("the hidden prompt leaves nothing for the shell", () => {
  it.each([
    ["typed keys", [..."x\u0015a b\u0017é😀\u007f", "\u001b[D", "\r"], 100, "a é"],
    ["one pasted line", ["token\r", "\n"], 100, "token"],
    ["a bracketed paste", [`${START}a\r\rb\r\n\tc${END}`, "\r"], 100, "a\n\nb\n\tc"],
    ["a slow bracketed paste", [...`${START}a\r\nb${END}\r`], 60_000, "a\nb"],
    ["an unmarked paste", ["a\rb\rc"], 0, REFUSED],
    ["an unmarked paste, line by line", ["a\r", "b\r", "\r", "c"], 1_500, REFUSED],
    ["an unmarked paste, key by key", [..."a\rb\rc\r"], 100, REFUSED],
    ["an unmarked paste that starts with a line break", ["\ra"], 0, REFUSED],
    ["Ctrl-C in an unfinished paste", [`${START}a`, "\u0003"], 0, undefined],
    ["Ctrl-D", ["\u0004"], 0, undefined],
  ])("after %s", async (_, chunks, gapMs, answer) => {
    expect(await enter(chunks, gapMs)).toEqual({ answer, left: null });
  });
});
