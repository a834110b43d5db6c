import { quote } from "@mesh/input";
import { typeError } from "../../errors/errors.ts";
import { inNeutralContext } from "../../model/neutral-context.ts";
import { describeRefusal, encodeOrRefuse } from "../../model/values.ts";
import { escapeNonAscii, isEncodingError } from "../../stores/encoding-errors.ts";
import { logOf, type StoredLine, type StoredLog } from "../../stores/job-data.ts";
import { isInMiddleware } from "./drop.ts";
import { entryWriterOf } from "./entry-writes.ts";
import { type Execution, isFirstClaim, type Reporter } from "./execution.ts";
import { warn } from "./warnings.ts";

const FLUSH_MS = 250;
const MAX_PROGRESS_BYTES = 4 * 1024;
const MAX_LINES = 200;
const MAX_LINE_LENGTH = 1_000;

export function createReporter(execution: Execution, number: number): Reporter {
  const { store } = execution.runtime;
  const data = store.jobData;
  const own: StoredLog = { lines: [], dropped: 0 };
  const unsaved = new Set<"progress" | "log">();
  const warnings = new Set<string>();
  let earlier = isFirstClaim(execution) ? logOf([]) : undefined;
  let progress = "";
  let writing: Promise<void> = Promise.resolve();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isClosed = false;

  const wholeLog = async (): Promise<string> => {
    earlier ??= logOf((await data.read(execution.record, "log")).filter(({ name }) => name === ""));
    // A handler that resumes after a wait repeats its warnings, so drop those already in the log.
    const isRepeat = ({ text }: StoredLine): boolean | undefined =>
      warnings.has(text) && earlier?.lines.some((line) => line.text === text);
    const lines = [...earlier.lines, ...own.lines.filter((line) => !isRepeat(line))];
    const dropped = earlier.dropped + own.dropped + Math.max(0, lines.length - MAX_LINES);
    return JSON.stringify({ lines: lines.slice(-MAX_LINES), dropped });
  };
  const write = async (): Promise<void> => {
    for (const kind of [...unsaved]) {
      unsaved.delete(kind);
      const save = (value: string): Promise<void> =>
        entryWriterOf(execution).writeReport(execution.record, {
          kind,
          name: "",
          value,
          at: store.now(),
        });
      try {
        const value = kind === "log" ? await wholeLog() : progress;
        await save(value).catch((error: unknown) => {
          if (!isEncodingError(error)) throw error;
          return save(escapeNonAscii(value));
        });
      } catch {
        // Try again at the next flush. Progress and logs are not worth failing the attempt for.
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
  const addLine = (text: string): void => {
    const kept = text.length > MAX_LINE_LENGTH ? `${text.slice(0, MAX_LINE_LENGTH - 1)}…` : text;
    if (own.lines.push({ at: store.now(), attempt: number, text: kept }) > MAX_LINES) {
      own.lines.shift();
      own.dropped += 1;
    }
    changed("log");
  };
  const isMuted = (): boolean =>
    Boolean(execution.dropReason ?? execution.steps?.isRepeating()) && !isInMiddleware();
  return {
    progress(value) {
      const json = encodeOrRefuse(value, { maxBytes: MAX_PROGRESS_BYTES });
      if (typeof json !== "string") {
        const text = `progress cannot be stored: ${describeRefusal(json)}`;
        if (json.isTooLarge) throw typeError("invalidArgument", text);
        // A percentage of zero rows is `NaN`, which is no reason to fail the work.
        return warn(execution, "valueNotStored", text);
      }
      if (isMuted()) return;
      progress = json;
      changed("progress");
    },
    log(text) {
      if (typeof text !== "string")
        throw typeError("invalidArgument", `log takes a string, found ${quote(text)}`);
      if (!isMuted()) addLine(text);
    },
    logOnce(text) {
      if (!warnings.has(text)) addLine(text);
      warnings.add(text);
      // Write a warning after success at once, because no later attempt will write this log.
      if (isClosed && execution.handlerStatus === "succeeded") void this.close();
    },
    close() {
      isClosed = true;
      clearTimeout(timer);
      return writing.then(write);
    },
  };
}
