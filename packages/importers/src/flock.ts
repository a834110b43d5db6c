// `flock` keeps runs apart through a file that they share. Each run in an image has its own files,
// so a concurrency policy takes over where the lock covers one line, and a warning where not.
// A watchdog, which looks for the process of an earlier run, gets a policy for the same reason.
import type { CronJobManifest } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import { normalizeMountPath } from "@mesh/kubernetes";
import {
  type Destination,
  FINDS_PROCESSES,
  MAX_COMMAND,
  withSettings,
} from "./crontab-warnings.ts";

interface Line {
  readonly command?: string | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  /** One for each CronJob that the line becomes. */
  readonly timings: readonly unknown[];
}

interface Lock {
  /** Absent if it is a descriptor, or only the shell can tell. */
  readonly file: string | undefined;
  /** Whether it waits for the lock, instead of giving up. */
  readonly waits: boolean;
  /** Whether it is exclusive, and the line does nothing but `cd` outside it. */
  readonly coversLine: boolean;
}

/** What takes the place of a line's locks. */
export interface Exclusion {
  readonly concurrencyPolicy?: CronJobManifest["concurrencyPolicy"];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

/** Returns a function that gives the exclusion of one of these lines. */
export function exclusionsOf(lines: readonly Line[], to: Destination): (line: Line) => Exclusion {
  const locks = new Map(lines.map((line) => [line, locksOf(line)]));
  const cronJobs = new Map<string | undefined, number>();
  for (const [{ timings }, own] of locks) {
    for (const file of new Set(own.map(({ file }) => file))) {
      cronJobs.set(file, (cronJobs.get(file) ?? 0) + timings.length);
    }
  }
  const isOnHost = ({ file = "" }: Lock): boolean =>
    !to.imageGiven || (to.folders ?? []).some(({ target }) => isPathWithin(file, target));
  return (line) => {
    const own = locks.get(line) ?? [];
    const lock = own.find((one) => !isOnHost(one));
    if (lock === undefined) {
      if (to.imageGiven && FINDS_PROCESSES.test(line.command?.slice(0, MAX_COMMAND) ?? "")) {
        return { concurrencyPolicy: "Skip", notes: [WATCHDOG], warnings: [] };
      }
      return { notes: own.some(({ waits }) => !waits) ? [STILL_FAILS] : [], warnings: [] };
    }
    if (own.length > 1 || lock.file === undefined || !lock.coversLine) {
      return { notes: [], warnings: [NOT_MAPPED] };
    }
    const shared = (cronJobs.get(lock.file) ?? 0) > 1 ? [SHARED] : [];
    return lock.waits
      ? { concurrencyPolicy: "Queue", notes: [], warnings: [QUEUED, ...shared] }
      : { concurrencyPolicy: "Skip", notes: [SKIPPED], warnings: shared };
  };
}

const STILL_FAILS =
  "flock -n fails while an earlier run is active: concurrencyPolicy: Skip\n" +
  "skips such a run instead";
const SKIPPED =
  "flock locks nothing across containers, so concurrencyPolicy: Skip keeps its runs apart";
const WATCHDOG =
  "it cannot see an earlier run's processes, so concurrencyPolicy: Skip keeps its runs apart";
const QUEUED =
  "flock locks nothing across containers, so concurrencyPolicy: Queue keeps its runs apart;\n" +
  "a run waits for a minute at most: to let it wait longer, set missed: All, and raise\n" +
  "startingDeadlineSeconds";
const SHARED =
  "several CronJobs share its lock, but a policy covers only one, so they can overlap;\n" +
  "put the lock file in a --folder, and select one node with --on";
const NOT_MAPPED =
  "flock locks nothing across containers, and no policy matches this use, so runs can overlap;\n" +
  "set concurrencyPolicy, or put the lock file in a --folder and select one node with --on";

const MENTION = String.raw`\b(?:echo|printf|logger|p?grep|pkill|which|command) (?:-\w+ )?["']?`;
/** Any wrapper or assignment may precede it, but not a program that only mentions it. */
const FLOCK = new RegExp(String.raw`(?<![\w.=-]|${MENTION})flock(?=\s+[^\s;&|>])`, "g");
const QUOTED = /\\.|'[^']*'|"(?:[^"\\]|\\.)*"/g;
/** An `&` in a redirection or at the end separates nothing, nor does a closing `|| true`. */
const SEPARATOR = /;|(?<![<>|])&(?!>|\s*$)|\|\|(?!\s*(?:true|:)\s*$)/;
const TAKES_VALUE = /^(?:-[a-z]*[wE]|--(?:wait|timeout|conflict-exit-code))$/;
const GIVES_UP = / (?:-[a-z]*n[a-z]*|--nb|--nonblock\w*|(?:-[a-z]*w ?|--(?:wait|timeout)[ =])0) /;
const IS_SHARED = / (?:-[a-z]*[su][a-z]*|--shared|--unlock) /;

function locksOf({ command = "", environment = {} }: Line): readonly Lock[] {
  const text = withSettings({ command, environment }).slice(0, MAX_COMMAND);
  if (!text.includes("flock")) return [];
  const rest = text.replace(QUOTED, "''").replace(/^\s*cd\s+[^\s;&|]+\s*(?:&&|;)/, "");
  const isOneCommand = !SEPARATOR.test(rest);
  return [...text.matchAll(FLOCK)].map((match) => {
    const words = text
      .slice(match.index + match[0].length)
      .trim()
      .split(/\s+/);
    let end = 0;
    while (words[end]?.startsWith("-")) end += TAKES_VALUE.test(words[end] as string) ? 2 : 1;
    const options = ` ${words.slice(0, end).join(" ")} `;
    const file = (words[end] ?? "").replace(/["']/g, "");
    const isKnown = /^(?!\d+$)[\w~./@+-]+$/.test(file);
    return {
      file: isKnown ? (file.startsWith("/") ? normalizeMountPath(file) : file) : undefined,
      waits: !GIVES_UP.test(options),
      coversLine:
        isOneCommand && rest.match(/\bflock\s/g)?.length === 1 && !IS_SHARED.test(options),
    };
  });
}
