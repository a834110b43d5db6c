// `flock` keeps runs apart through a file that they share. Each run in an image has its own files,
// so a concurrency policy takes over where the lock covers one line. A watchdog, which looks for
// the process of an earlier run, gets a policy for the same reason.
import type { CronJobManifest } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import type { Draft } from "../model/draft.ts";
import type { HostMount } from "../model/entry.ts";
import { folderOf, isSystemPath, normalizePath } from "../model/paths.ts";
import { NEVER_LATE } from "../model/templates.ts";
import { anyOf, program } from "../shell/programs.ts";
import { withSettings } from "./image-checks.ts";

interface Line {
  readonly command?: string | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  /** One for each CronJob that the line becomes. */
  readonly timings: readonly unknown[];
}

interface Lock {
  /** Absent if only the shell can tell. */
  readonly file: string | undefined;
  /** How long it waits for the lock before it gives up. */
  readonly waitSeconds: number;
  /** Whether it is exclusive, and the line does nothing but `cd` outside it. */
  readonly coversLine: boolean;
}

/** What takes the place of a line's locks. */
export interface Exclusion {
  readonly policy: Pick<
    CronJobManifest,
    "concurrencyPolicy" | "missed" | "startingDeadlineSeconds"
  >;
  /** The lock files that need no mount. */
  readonly locks: readonly string[];
}

const SKIP = { concurrencyPolicy: "Skip", ...NEVER_LATE } as const;
const FINDS_PROCESSES = anyOf(program("ps|pgrep|pidof"));

/** Returns a function that gives the exclusion of one of these lines in an image. */
export function exclusionsOf(
  lines: readonly Line[],
  { folders, isPinned }: { readonly folders: readonly HostMount[]; readonly isPinned: boolean },
): (line: Line, draft: Draft) => Exclusion {
  const locksByLine = new Map(lines.map((line) => [line, locksOf(line)]));
  const cronJobs = new Map<string | undefined, number>();
  for (const [{ timings }, own] of locksByLine) {
    for (const file of new Set(own.map(({ file }) => file))) {
      cronJobs.set(file, (cronJobs.get(file) ?? 0) + timings.length);
    }
  }
  const isOnHost = ({ file = "" }: Lock): boolean =>
    folders.some(({ target }) => isPathWithin(file, target));
  return (line, draft) => {
    const own = locksByLine.get(line) ?? [];
    const locks = own.flatMap(({ file }) => file ?? []);
    const lock = own.find((one) => !isOnHost(one));
    if (lock === undefined) {
      if (!FINDS_PROCESSES.test(textOf(line))) return { policy: NEVER_LATE, locks };
      draft.notes.push("it cannot see an earlier run's processes, so Skip keeps its runs apart");
      return { policy: SKIP, locks };
    }
    const isMapped = own.length === 1 && lock.file !== undefined && lock.coversLine;
    if (!isMapped || (cronJobs.get(lock.file) ?? 0) > 1) {
      const folder = lock.file?.startsWith("/") ? folderOf(lock.file) : "/";
      const options = [`--folder ${folder}`, ...(isPinned ? [] : ["--on host=<name>"])];
      draft.leaveOut({
        message: "its lock does not reach across containers, and no policy can replace it",
        ...(isSystemPath(folder)
          ? { help: "give the lock an absolute path in a --folder" }
          : { help: "share the lock's folder on one node", options }),
        accept: "overlap",
      });
    }
    if (!isMapped) return { policy: NEVER_LATE, locks };
    const policy = lock.waitSeconds === 0 ? SKIP : queueFor(lock.waitSeconds);
    const name = policy.concurrencyPolicy;
    draft.notes.push(`flock locks nothing across containers, so ${name} keeps its runs apart`);
    return { policy, locks };
  };
}

function queueFor(waitSeconds: number): Exclusion["policy"] {
  if (!Number.isFinite(waitSeconds)) return { concurrencyPolicy: "Queue" };
  const startingDeadlineSeconds = Math.max(NEVER_LATE.startingDeadlineSeconds, waitSeconds);
  return { concurrencyPolicy: "Queue", startingDeadlineSeconds };
}

const textOf = ({ command = "", environment = {} }: Line): string =>
  withSettings({ command, settings: environment });

const MENTION = String.raw`\b(?:echo|printf|logger|p?grep|pkill|which|command) (?:-\w+ )?["']?`;
/** Any wrapper or assignment may precede it, but not a program that only mentions it. */
const FLOCK = new RegExp(String.raw`(?<![\w.=-]|${MENTION})flock(?=\s+[^\s;&|>])`, "g");
const QUOTED = /\\.|'[^']*'|"(?:[^"\\]|\\.)*"/g;
/** An `&` in a redirection or at the end separates nothing, nor does a closing `|| true`. */
const SEPARATOR = /;|(?<![<>|])&(?!>|\s*$)|\|\|(?!\s*(?:true|:)\s*$)/;
const TAKES_VALUE = /^(?:-[a-z]*[wE]|--(?:wait|timeout|conflict-exit-code))$/;
const GIVES_UP = / (?:-[a-z]*n[a-z]*|--nb|--nonblock\w*) /;
const TIMEOUT = / (?:-[a-z]*w ?|--(?:wait|timeout)[ =])([\d.]+) /;
const IS_SHARED = / (?:-[a-z]*[su][a-z]*|--shared|--unlock) /;

function locksOf(line: Line): readonly Lock[] {
  const text = textOf(line);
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
    const operand = (words[end] ?? "").replace(/["']/g, "");
    const [, descriptor] = /^(\d+)(?![^;&|)])/.exec(operand) ?? [];
    const opened = descriptor && new RegExp(`${descriptor}[<>]+\\s*([^\\s;&|)]+)`).exec(text)?.[1];
    const file = opened ?? operand;
    const isKnown = /^(?!\d+$)[\w~./@+-]+$/.test(file);
    return {
      file: isKnown ? (file.startsWith("/") ? normalizePath(file) : file) : undefined,
      waitSeconds: GIVES_UP.test(options)
        ? 0
        : Math.ceil(Number(TIMEOUT.exec(options)?.[1] ?? Infinity)),
      coversLine:
        !descriptor &&
        isOneCommand &&
        rest.match(/\bflock\s/g)?.length === 1 &&
        !IS_SHARED.test(options),
    };
  });
}
