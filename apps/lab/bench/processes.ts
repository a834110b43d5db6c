// The measured processes and their callers, which both run `child.ts`.
import { fork } from "node:child_process";
import { once } from "node:events";
import type { Target } from "./features/trial.ts";

export type Request =
  | { readonly kind: "measure"; readonly target: Target; feature: string; size: number }
  | { readonly kind: "call"; readonly target: Target; source: string; args: readonly unknown[] }
  | { readonly kind: "sql"; readonly target: Target; readonly text: string }
  | { readonly kind: "install"; readonly target: Target }
  | { readonly kind: "usage" | "close" };

export interface Child {
  /** Sends one request at a time. Rejects if the process ends, as it does on any error. */
  ask<T>(request: Request, signal?: AbortSignal): Promise<T>;
  kill(): void;
}

/** A leader has its own process group, so that `kill` also ends the processes that it started. */
export function startChild(postgresPort: string, { isLeader = false } = {}): Child {
  const child = fork(new URL("tasks/trials.ts", import.meta.url), [postgresPort], {
    detached: isLeader,
    // What a peer prints goes to standard error, away from the results.
    stdio: ["ignore", 2, 2, "ipc"],
  });
  const ended = new AbortController();
  child.once("exit", () => ended.abort());
  return {
    async ask(request, signal) {
      child.send(request);
      const signals = signal ? [ended.signal, signal] : [ended.signal];
      const [{ result }] = await once(child, "message", { signal: AbortSignal.any(signals) });
      return result;
    },
    kill() {
      try {
        process.kill((isLeader ? -1 : 1) * (child.pid as number), "SIGKILL");
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
      }
    },
  };
}
