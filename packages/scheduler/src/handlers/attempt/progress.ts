import { type Instant, quote } from "@mesh/input";
import { typeError } from "../../model/errors.ts";
import type { JobContext } from "../../model/handler.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { encodeOutcome, errorOf } from "../../model/values.ts";
import { partsOf } from "../../stores/custom/fallbacks.ts";
import type { JobDataEntry } from "../../stores/job-data.ts";
import type { AttemptHandle } from "./attempt.ts";

const FLUSH_MS = 250;
const MAX_PROGRESS_BYTES = 4 * 1024;
const MAX_LINES = 200;
const MAX_LINE_LENGTH = 1_000;

/** A line of a Job's log, as it is stored. */
export interface StoredLine {
  readonly at: Instant;
  readonly attempt: number;
  readonly text: string;
}

/** The newest lines, and how many came before them. */
export interface StoredLog {
  readonly lines: StoredLine[];
  dropped: number;
}

/**
 * The progress and log of one attempt. The first call is written at once, later ones in batches.
 */
export interface Reporter extends Pick<JobContext, "progress" | "log"> {
  /** Writes what is left, and ignores later calls. It never rejects. */
  close(): Promise<void>;
}

export function reporterOf({ runtime, attempt }: AttemptHandle, number: number): Reporter {
  const { store } = runtime;

  const data = partsOf(store).jobData;
  const own: StoredLog = { lines: [], dropped: 0 };
  const unsaved = new Set<"progress" | "log">();
  let earlier: StoredLog | undefined;
  let progress = "";
  let writing: Promise<void> = Promise.resolve();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isClosed = false;

  const wholeLog = async (): Promise<string> => {
    earlier ??= logOf(await data.read(attempt.record, "log"));
    const lines = [...earlier.lines, ...own.lines];
    const dropped = earlier.dropped + own.dropped + Math.max(0, lines.length - MAX_LINES);
    return JSON.stringify({ lines: lines.slice(-MAX_LINES), dropped });
  };
  const write = async (): Promise<void> => {
    for (const kind of [...unsaved]) {
      unsaved.delete(kind);
      try {
        const value = kind === "log" ? await wholeLog() : progress;
        await data.writeReport(attempt.record, { kind, name: "", value, at: store.now() });
      } catch {
        // The worker reports the outage, and a report is not worth failing the attempt for.
        unsaved.add(kind);
      }
    }
  };
  let isWriting = false;
  const flush = (): void => {
    timer = undefined;
    if (unsaved.size === 0 || isClosed) return;
    timer = setTimeout(flush, FLUSH_MS).unref();
    if (isWriting) return;
    isWriting = true;
    writing = writing.then(write).then(() => {
      isWriting = false;
    });
  };
  const changed = (kind: "progress" | "log"): void => {
    unsaved.add(kind);
    if (timer === undefined) inNeutralContext(flush);
  };
  return {
    progress(value) {
      const json = encodeOutcome(value, MAX_PROGRESS_BYTES);
      if (errorOf(json))
        throw typeError("invalidArgument", `progress cannot be stored: ${errorOf(json)}`);
      progress = json;
      changed("progress");
    },
    log(text) {
      if (typeof text !== "string")
        throw typeError("invalidArgument", `log takes a string, found ${quote(text)}`);
      const kept = text.length > MAX_LINE_LENGTH ? `${text.slice(0, MAX_LINE_LENGTH - 1)}…` : text;
      if (own.lines.push({ at: store.now(), attempt: number, text: kept }) > MAX_LINES) {
        own.lines.shift();
        own.dropped += 1;
      }
      changed("log");
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
      return writing.then(write);
    },
  };
}

export function logOf(entries: readonly JobDataEntry[]): StoredLog {
  const entry = entries.find(({ kind }) => kind === "log");
  return entry === undefined ? { lines: [], dropped: 0 } : JSON.parse(entry.value);
}
