import type { Writable } from "node:stream";
import { scheduleOfRun } from "@mesh/concurrency";
import { type DestinationStream, type Logger, pino } from "pino";
import { oneLine } from "../errors/one-line.ts";
import type { NewEvent } from "../events/feed.ts";

const NAME = "mesh-server";

/** The server's log: one JSON object on each line. */
export function createLog(level: string, destination: DestinationStream): Logger {
  return pino({ name: NAME, level, serializers: { err: errorOf } }, destination);
}

/** Where lines go together, and how to wait until they are there. */
export interface Lines extends DestinationStream {
  /** Settles when everything is written, or whoever reads has been waited for long enough. */
  settled(): Promise<void>;
}

const WAITING_BYTES = 8 * 1024 * 1024;
const LATE_MS = 2_000;

/**
 * Writes the lines of one turn together. A slow reader of the log neither holds up the server nor
 * fills its memory: what does not fit any more is left out and counted.
 */
export function gatherLines(output: Writable): Lines {
  let lines = "";
  let leftOut = 0;
  const flush = (): void => {
    if (leftOut > 0 && output.writableLength + lines.length < WAITING_BYTES / 2) {
      const msg = `${leftOut} lines were dropped: the log consumer is too slow`;
      lines += `${JSON.stringify({ level: 40, time: Date.now(), name: NAME, msg })}\n`;
      leftOut = 0;
    }
    if (lines !== "") output.write(lines);
    lines = "";
  };
  return {
    write(line) {
      if (output.writableLength + lines.length + line.length > WAITING_BYTES) leftOut += 1;
      else {
        if (lines === "") setImmediate(flush);
        lines += line;
      }
    },
    async settled() {
      flush();
      let late: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        late = setTimeout(resolve, LATE_MS);
        output.write("", () => resolve());
      });
      clearTimeout(late);
    },
  };
}

/**
 * An error without what drivers add to theirs: PostgreSQL names the values of a statement that
 * failed, and a secret may be among them.
 */
function errorOf(error: unknown): unknown {
  if (!(error instanceof Error)) return String(error);
  const { name: type, stack, cause } = error;
  const { code } = error as { readonly code?: unknown };
  return {
    type,
    message: oneLine(error),
    stack,
    ...(code === undefined ? {} : { code }),
    ...(cause === undefined ? {} : { cause: errorOf(cause) }),
  };
}

const REPEATED_MS = 60_000;

/** Logs what fails in the background and is tried again each second: once a minute. */
export function retryLogger(log: Logger, message: string): (err: unknown) => void {
  let last = Number.NEGATIVE_INFINITY;
  return (err) => {
    if (performance.now() - last < REPEATED_MS) return;
    last = performance.now();
    log.error({ err }, message);
  };
}

const FAULT = /unreachable$/;
/** How the types of events end that somebody may have to look at. */
const WARNING = new RegExp(
  `(${[
    "failed",
    "retried",
    "missed",
    "expired",
    "skipped",
    "lost",
    "problem",
    "waiting",
    "notStopping",
    "not-notified",
    "clockAhead",
    "unused",
    "unknown",
  ].join("|")})$`,
);

/** Logs what happens to runs and nodes, so that the name of a run finds its whole story. */
export function eventLogger(log: Logger): (event: NewEvent) => void {
  return ({ type, subject, message, actor, data = {} }) => {
    const level = FAULT.test(type) ? "error" : WARNING.test(type) ? "warn" : "info";
    if (!log.isLevelEnabled(level)) return;
    const { kind, namespace, name } = subject;
    const { jobId, attempt, node = kind === "node" ? name : undefined } = data;
    const schedule = kind === "cronjob" ? name : scheduleOfRun(String(jobId));
    log[level](
      { event: type, namespace, schedule, jobId, attempt, node, actor },
      oneLine({ message }),
    );
  };
}
