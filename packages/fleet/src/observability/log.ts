import type { Writable } from "node:stream";
import { scheduleOfRun } from "@mesh/concurrency/internal";
import { type DestinationStream, type Logger, pino } from "pino";
import { oneLine } from "../errors/one-line.ts";
import type { NewEvent } from "../events/feed.ts";

const NAME = "mesh-server";

/** The server's log: one JSON object on each line. */
export function createLog(level: string, destination: DestinationStream): Logger {
  return pino({ name: NAME, level, serializers: { err: errorOf } }, destination);
}

/** A buffered log destination. */
export interface Lines extends DestinationStream {
  /** Resolves when everything is written, or after a timeout. */
  settled(): Promise<void>;
}

const WAITING_BYTES = 8 * 1024 * 1024;
const SETTLE_TIMEOUT_MS = 2_000;

/**
 * Batches the lines of one event loop turn. A slow consumer neither blocks the server nor fills its
 * memory: excess lines are dropped and counted.
 */
export function bufferLines(output: Writable): Lines {
  let lines = "";
  let dropped = 0;
  const flush = (): void => {
    if (dropped > 0 && output.writableLength + lines.length < WAITING_BYTES / 2) {
      const msg = `${dropped} lines were dropped: the log consumer is too slow`;
      lines += `${JSON.stringify({ level: 40, time: Date.now(), name: NAME, msg })}\n`;
      dropped = 0;
    }
    if (lines !== "") output.write(lines);
    lines = "";
  };
  return {
    write(line) {
      if (output.writableLength + lines.length + line.length > WAITING_BYTES) dropped += 1;
      else {
        if (lines === "") setImmediate(flush);
        lines += line;
      }
    },
    async settled() {
      flush();
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        timer = setTimeout(resolve, SETTLE_TIMEOUT_MS);
        output.write("", () => resolve());
      });
      clearTimeout(timer);
    },
  };
}

/** Serializes an error without the driver's extra fields, which may hold a statement's secrets. */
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

/** Returns a logger for a retried background error, which logs at most once a minute. */
export function retryLogger(log: Logger, message: string): (err: unknown) => void {
  let last = Number.NEGATIVE_INFINITY;
  return (err) => {
    if (performance.now() - last < REPEATED_MS) return;
    last = performance.now();
    log.error({ err }, message);
  };
}

const ERROR = /unreachable$/;
/** The suffixes of the event types that are logged as warnings. */
const WARNING = new RegExp(
  `(${[
    "failed",
    "unhealthy",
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
    "behind",
    "replaced",
    "unused",
    "agent-refused",
    "unknown",
  ].join("|")})$`,
);

/** Logs what happens to runs and nodes, so that a run's history can be found by its name. */
export function eventLogger(log: Logger): (event: NewEvent) => void {
  return ({ type, subject, message, actor, data = {} }) => {
    const level = ERROR.test(type) ? "error" : WARNING.test(type) ? "warn" : "info";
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
