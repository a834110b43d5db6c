import type { ZoneSource } from "@mesh/cron";

/**
 * All that a command may see of the world. `main.ts` reads it from the process once; a test
 * writes it down. `localZone` is the zone of the person who reads, found before the process
 * puts itself into UTC.
 */
export interface Surroundings {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly nodeVersion: string;
  readonly processId: number;
  readonly workingDirectory: string;
  readonly localZone: string;
  readonly zones: ZoneSource;
  readonly terminal: Terminal;
  readonly fetch: typeof fetch;
  readonly now: () => number;
  /** A new identifier, different each time; a UUID. */
  readonly newId: () => string;
  readonly readStdin: () => Promise<string | Uint8Array>;
  /**
   * Resolves with the name of the next signal that asks the process to stop. One that comes while
   * nobody waits for it ends the process at once.
   */
  readonly stopAsked: () => Promise<string>;
  /**
   * Asks the person at the terminal, and resolves with the line that is typed; with nothing if the
   * person gives up, or `signal` takes the question back. Absent where nobody is there.
   */
  readonly ask?: ((question: string, how?: AskOptions) => Promise<string | undefined>) | undefined;
}

export interface AskOptions {
  /** Shows nothing of what is typed. Ctrl-C then ends the question and is no signal. */
  readonly isHidden?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Where text goes: one line a call, without its line break. */
export interface Terminal {
  readonly colour: boolean;
  readonly out: (line: string) => void;
  readonly err: (line: string) => void;
}
