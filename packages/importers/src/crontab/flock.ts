// `flock` keeps runs apart through a file that they share. Each run in an image has its own files,
// so a concurrency policy takes over where the lock covers one line. A watchdog, which looks for
// the process of an earlier run, gets a policy for the same reason.
import type { CronJobManifest } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import type { Draft } from "../model/draft.ts";
import type { HostMount, ImportOptions } from "../model/entry.ts";
import { folderOf, normalizePath } from "../model/paths.ts";
import { NEVER_LATE } from "../model/templates.ts";
import { anyOf, program } from "../shell/programs.ts";
import type { CronRules } from "./cron-programs.ts";

export const SKIP = { concurrencyPolicy: "Skip", ...NEVER_LATE } as const;

type Policy = Pick<CronJobManifest, "concurrencyPolicy" | "missed" | "startingDeadlineSeconds">;

interface Lock {
  /** Empty if only the shell can tell. */
  readonly file: string;
  readonly options: string;
}

interface Context extends ImportOptions {
  readonly folders: readonly HostMount[];
  /** How many CronJobs of the crontab take each lock. */
  readonly lockCounts: ReadonlyMap<string, number>;
  readonly rules: CronRules;
}

/** The policy that takes the place of a command's locks in an image. */
export function policyOf(command: string, context: Context, draft: Draft): Policy {
  const { folders, lockCounts, placement, rules } = context;
  const skips = !rules.isVixie;
  const locks = locksOf(command);
  const lock = locks.find(({ file }) => !folders.some(({ target }) => isPathWithin(file, target)));
  if (lock === undefined) {
    if (skips || !FINDS_PROCESSES.test(command)) return NEVER_LATE;
    draft.notes.push("it cannot see an earlier run's processes, so Skip keeps its runs apart");
    return SKIP;
  }
  const { file, options } = lock;
  const rest = command.replace(QUOTED, "''").replace(/^\s*cd\s+[^\s;&|]+\s*(?:&&|;)/, "");
  const coversLine = !SEPARATOR.test(rest) && /\bflock\s/.test(rest) && !IS_SHARED.test(options);
  const isMapped = locks.length === 1 && file !== "" && (skips || coversLine);
  if (!isMapped || (lockCounts.get(file) ?? 0) > 1) {
    const folder = file.startsWith("/") ? folderOf(file) : "/";
    const node = placement ? [] : ["--on host=<name>"];
    draft.leaveOut({
      message: "its lock does not reach across containers, and no policy can replace it",
      help: "share the lock through a --folder that the image does not need, on one node",
      ...(LOCK_FOLDER.test(folder) && { options: [`--folder ${folder}`, ...node] }),
      accept: "overlap",
    });
  }
  if (!isMapped || skips) return NEVER_LATE;
  const wait = GIVES_UP.test(options)
    ? 0
    : Math.ceil(Number(TIMEOUT.exec(options)?.[1] ?? Infinity));
  const name = wait === 0 ? "Skip" : "Queue";
  draft.notes.push(`flock locks nothing across containers, so ${name} keeps its runs apart`);
  if (wait === 0) return SKIP;
  const startingDeadlineSeconds = Math.max(NEVER_LATE.startingDeadlineSeconds, wait);
  return { concurrencyPolicy: name, ...(wait < Infinity && { startingDeadlineSeconds }) };
}

export function locksOf(command: string): readonly Lock[] {
  return [...command.matchAll(FLOCK)].map(([, options, operand = ""]) => {
    const opened = /^\d+$/.test(operand) && `${operand}[<>]+\\s*([^\\s;&|)]+)`;
    const given = opened ? (new RegExp(opened).exec(command)?.[1] ?? "") : operand;
    const file = /^[\w~./@+-]+$/.test(given) ? given : "";
    return { file: file.startsWith("/") ? normalizePath(file) : file, options: `${options} ` };
  });
}

/** The folders in which no image keeps files of its own. */
const LOCK_FOLDER = /^(?:\/var)?\/(?:tmp|lock|run\/[^/]+)(?:\/|$)/;
const FINDS_PROCESSES = anyOf(program("ps|pgrep|pidof"));
const MENTION = String.raw`\b(?:echo|printf|logger|p?grep|pkill|which|command) (?:-\w+ )?["']?`;
const OPTION = String.raw`\s+(?:-(?:[a-z]*[wE]|-wait|-timeout|-conflict\S+)\s+[\d.]+|-\S+)(?!\S)`;
/** Any wrapper or assignment may precede it, but not a program that only mentions it. */
const FLOCK = new RegExp(
  String.raw`(?<![\w.=-]|${MENTION})flock((?:${OPTION}){0,9})\s+["']?([^\s"';&|>)]+)`,
  "g",
);
const QUOTED = /\\.|'[^']*'|"(?:[^"\\]|\\.)*"/g;
/** An `&` in a redirection or at the end separates nothing, nor does a closing `|| true`. */
const SEPARATOR = /;|(?<![<>|])&(?!>|\s*$)|\|\|(?!\s*(?:true|:)\s*$)/;
const GIVES_UP = /\s(?:-[a-z]*n[a-z]*|--nb|--nonblock\w*)\s/;
const TIMEOUT = /\s(?:-[a-z]*w\s*|--(?:wait|timeout)[\s=]+)([\d.]+)\s/;
const IS_SHARED = /\s(?:-[a-z]*[su][a-z]*|--shared|--unlock)\s/;
