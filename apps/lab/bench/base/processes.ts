// Starts every measured process, and the producers, workers and callers that take part in a run.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";

export interface ProcessOptions {
  /** Gives it a process group, so that `kill` also ends the processes that it started. */
  readonly isLeader?: boolean;
  /** Pipes its standard output, which otherwise goes to standard error, away from the results. */
  readonly pipesOutput?: boolean;
  /** A folder for Node.js's compile cache, which shortens the start. */
  readonly compileCache?: string;
}

export interface Child {
  readonly process: ChildProcess;
  /** Resolves when the process has ended: with an error, unless its exit code is 0. */
  readonly ended: Promise<Error | undefined>;
  /** Returns the next message. Rejects if the process ends first, as it does on any error. */
  receive<T>(signal?: AbortSignal): Promise<T>;
  /** Sends a message and returns the reply. Only one may be pending. */
  ask<T>(message: string | object, signal?: AbortSignal): Promise<T>;
  /** Sends SIGKILL and waits for the process to end. */
  kill(): Promise<void>;
}

export function startProcess(
  program: string | URL,
  args: readonly string[],
  { isLeader = false, pipesOutput = false, compileCache }: ProcessOptions = {},
): Child {
  const child = fork(program, args, {
    execArgv: [],
    detached: isLeader,
    stdio: ["ignore", pipesOutput ? "pipe" : 2, 2, "ipc"],
    env: { ...process.env, ...(compileCache && { NODE_COMPILE_CACHE: compileCache }) },
  });
  const closed = new AbortController();
  const ended = once(child, "close").then(([code, signal]) => {
    const error = new Error(`a measured process ended: ${signal ?? `exit code ${code}`}`);
    closed.abort(error);
    return code === 0 ? undefined : error;
  });
  const receive = async <T>(signal?: AbortSignal): Promise<T> => {
    const either = AbortSignal.any(signal ? [closed.signal, signal] : [closed.signal]);
    const [message] = await once(child, "message", { signal: either }).catch((error) => {
      throw either.reason ?? error;
    });
    return message;
  };
  return {
    process: child,
    ended,
    receive,
    ask(message, signal) {
      // A failed send means that the process has ended, which `receive` reports.
      child.send(message, () => {});
      return receive(signal);
    },
    async kill() {
      if (isLeader) killGroup(child.pid as number);
      else child.kill("SIGKILL");
      await ended;
    },
  };
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
