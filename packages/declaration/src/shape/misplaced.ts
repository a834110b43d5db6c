import { foldWord, nearestName, type Path, quote, renameHelp } from "@mesh/input";
import type { Finding } from "../model/finding.ts";
import { KNOWN_KEYS } from "./manifest-schema.ts";
import { isBoundOption } from "./suggestion.ts";

/**
 * Where a misplaced field may belong, by the title of the map in which it was found. `homes` are
 * the titles of the other maps, `of` ends the message, and `%` in `help` becomes "it" or "them".
 */
const ELSEWHERE: Readonly<Record<string, { homes: string[]; of: string; help: string }>> = {
  CronJob: {
    homes: ["jobTemplate"],
    of: "the Job that the schedule starts",
    help: "move % under jobTemplate",
  },
  jobTemplate: {
    homes: ["CronJob"],
    of: "the CronJob, not to its Jobs",
    help: "move % out of jobTemplate, beside it",
  },
  Job: {
    homes: ["CronJob"],
    of: "a CronJob",
    help: "write a CronJob: name and schedule at the top, and the rest under jobTemplate",
  },
  container: {
    homes: ["Job", "CronJob"],
    of: "a CronJob, not to a module's step or service",
    help: "remove %, or write a CronJob: of the two kinds of schedule, only a CronJob has %",
  },
  "step secret": {
    homes: ["secret"],
    of: "a Job's secret: a module's step gets secrets only as variables",
    help: "remove %, and name a variable with env",
  },
};

/**
 * Finds the `keys` that are unknown in the map `title` but are fields of another map, such as
 * `image` at the top of a CronJob. Returns them as `moved`, with a single finding for all of them.
 */
export function checkMisplaced(
  title: string,
  keys: readonly string[],
  parent: Path,
): { readonly moved: readonly string[]; readonly findings: readonly Finding[] } {
  const elsewhere = Object.hasOwn(ELSEWHERE, title) ? ELSEWHERE[title] : undefined;
  if (elsewhere === undefined) return { moved: [], findings: [] };
  const known = KNOWN_KEYS.get(title) ?? [];
  const names = elsewhere.homes
    .flatMap((home) => KNOWN_KEYS.get(home) ?? [])
    .filter(
      // Never suggest moving `name`: the Jobs of a CronJob are named after the CronJob.
      (name) => name !== "name" && !known.includes(name),
    );
  const moved = keys.filter((key) => {
    if (known.includes(key)) return false;
    // In a module's container, an option that the host decides is reported as `bound.option`.
    if (title === "container" && isBoundOption(key)) return false;
    const there = nearestName(key, names);
    if (there === undefined) return false;
    return foldWord(there) === foldWord(key) || nearestName(key, known) === undefined;
  });
  const [first] = moved;
  if (first === undefined) return { moved, findings: [] };
  const many = moved.length > 1;
  const renamed = moved.flatMap((key) => {
    const there = nearestName(key, names);
    return there === key ? [] : [`for ${key}, ${renameHelp(key, there)}`];
  });
  const finding: Finding = {
    code: "shape.unknown-key",
    path: [...parent, first],
    anchor: "key",
    found: quote(first),
    message: `${moved.map(quote).join(", ")} ${many ? "belong" : "belongs"} to ${elsewhere.of}`,
    help: [elsewhere.help.replaceAll("%", many ? "them" : "it"), ...renamed].join("; "),
    related: moved.slice(1).map((key) => ({
      message: "this too",
      path: [...parent, key],
      anchor: "key",
    })),
  };
  return { moved, findings: [finding] };
}
