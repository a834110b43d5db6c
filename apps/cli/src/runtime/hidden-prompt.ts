// A prompt that echoes nothing, and leaves no part of a paste for the shell to read.
import { badInput } from "../errors/command-error.ts";

/** The terminal of a prompt. */
export interface PromptTerminal {
  readonly input: NodeJS.ReadableStream & { setRawMode(isRaw: boolean): unknown };
  readonly write: (text: string) => void;
  /** Whether to ask the terminal to mark the start and the end of a paste. */
  readonly usesBracketedPaste: boolean;
}

/** How long the input must be idle after Enter, which may be a line break in an unmarked paste. */
const IDLE_AFTER_KEY_MS = 400;
/** The same if the input looks like an unmarked paste, whose next chunk may be slow to arrive. */
const IDLE_AFTER_PASTE_MS = 2_000;

/**
 * Resolves with the entered text, or with `undefined` if the user gives up or `signal` aborts. A
 * bracketed paste may have several lines. An unmarked one has no certain end, so it is consumed and
 * rejected.
 */
export async function askHidden(
  question: string,
  { input, write, usesBracketedPaste }: PromptTerminal,
  signal?: AbortSignal,
): Promise<string | undefined> {
  input.setRawMode(true);
  write(`${usesBracketedPaste ? "\u001b[?2004h" : ""}${question}`);
  const { state, text } = await readEntry(input, signal);
  write(`${usesBracketedPaste ? "\u001b[?2004l" : ""}\n`);
  input.setRawMode(false);
  if (state !== "overrun") return state === "entered" ? text : undefined;
  throw badInput(
    "usage.secret",
    "several lines were pasted in a terminal without bracketed paste; nothing was stored",
    "pipe it into mesh, or give --from-file KEY=FILE",
  );
}

interface Entry {
  /** `overrun` means that more text followed Enter. */
  readonly state: "open" | "entered" | "overrun" | "cancelled";
  readonly text: string;
}

function readEntry(input: NodeJS.ReadableStream, signal: AbortSignal | undefined): Promise<Entry> {
  return new Promise((resolve) => {
    let received = "";
    let timer: NodeJS.Timeout | undefined;
    const finish = (entry: Entry): void => {
      clearTimeout(timer);
      input.off("data", onData).off("end", cancel).pause();
      signal?.removeEventListener("abort", cancel);
      resolve(entry);
    };
    const cancel = (): void => finish({ state: "cancelled", text: "" });
    const onData = (chunk: string): void => {
      clearTimeout(timer);
      if (chunk === CTRL_C) {
        cancel();
        return;
      }
      received += chunk;
      // Parsing all of the input again handles an escape sequence that is split between chunks.
      const entry = parseEntry(received);
      if (entry.state === "open") return;
      const isPaste = chunk.length > 1 || entry.state === "overrun";
      timer = setTimeout(finish, isPaste ? IDLE_AFTER_PASTE_MS : IDLE_AFTER_KEY_MS, entry);
    };
    input.setEncoding("utf8").on("data", onData).on("end", cancel).resume();
    signal?.addEventListener("abort", cancel);
  });
}

const CTRL_C = "\u0003";
const CTRL_D = "\u0004";
const CTRL_U = "\u0015";
const CTRL_W = "\u0017";

/** A bracketed paste, which may be unfinished; the sequence of a special key; or one character. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: terminals send these
const KEYS = /\x1b\[200~(.*?)(?:\x1b\[201~|$)|\x1b\[[0-?]*[@-~]|\x1bO.|./gsu;

function parseEntry(received: string): Entry {
  let text = "";
  let isEntered = false;
  for (const [key, pasted] of received.matchAll(KEYS)) {
    if (key === "\r" || key === "\n") isEntered = true;
    else if (key === CTRL_C || (key === CTRL_D && text === "")) return { state: "cancelled", text };
    else if (isEntered) return { state: "overrun", text };
    else text = pasted === undefined ? edited(text, key) : text + pasted.replace(/\r\n?/g, "\n");
  }
  return { state: isEntered ? "entered" : "open", text };
}

/** The text after a key press. Special keys, such as the arrows, do nothing. */
function edited(text: string, key: string): string {
  if (key === "\u007f" || key === "\b") return text.replace(/.$/su, "");
  if (key === CTRL_U) return "";
  if (key === CTRL_W) return text.replace(/\S*\s*$/, "");
  return key < " " && key !== "\t" ? text : text + key;
}
