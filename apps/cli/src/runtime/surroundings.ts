import type { ZoneSource } from "@mesh/cron";

/**
 * Everything that a command may use of its environment. `process.ts` builds it from the process,
 * and tests supply their own. `localZone` is the user's zone, read before the process switches to
 * UTC.
 */
export interface Surroundings {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly nodeVersion: string;
  readonly processId: number;
  readonly workingDirectory: string;
  readonly localZone: string;
  /** The value of `TZ` before that switch, for the programs that a command starts. */
  readonly zoneVariable?: string | undefined;
  readonly zones: ZoneSource;
  readonly terminal: Terminal;
  readonly fetch: typeof fetch;
  readonly now: () => number;
  /** A new identifier, different each time; a UUID. */
  readonly newId: () => string;
  readonly readStdin: () => Promise<string | Uint8Array>;
  /**
   * Resolves with the name of the next signal that asks the process to stop. A signal that nothing
   * awaits ends the process at once.
   */
  readonly stopAsked: () => Promise<string>;
  /**
   * Makes a closed standard output stop the command. Without this call, the command finishes its
   * work and its further output is discarded.
   */
  readonly stopWithReader?: (() => void) | undefined;
  /**
   * Prompts on the terminal, and resolves with the typed line, or with `undefined` if the user
   * gives up or `signal` aborts. Absent without a terminal.
   */
  readonly ask?: ((question: string, how?: AskOptions) => Promise<string | undefined>) | undefined;
}

export interface AskOptions {
  /**
   * Does not echo the input. Ctrl-C then ends the prompt and raises no signal, and a paste of
   * several lines is returned whole or rejected.
   */
  readonly isHidden?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Where text goes: one or more lines a call, without the last line break. */
export interface Terminal {
  readonly colour: boolean;
  readonly out: (lines: string) => void;
  readonly err: (lines: string) => void;
  /**
   * Writers that add no line break, for the streams that are files or pipes. A stream without one
   * counts as a terminal, and is protected from the control characters in a Job's output.
   */
  readonly verbatim?:
    | { readonly [stream in "out" | "err"]?: ((text: string) => void) | undefined }
    | undefined;
}
