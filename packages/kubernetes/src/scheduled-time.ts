// Kubernetes has no field from which a pod could read its scheduled time. The name of a CronJob's
// Job ends in that time, as minutes since the epoch, so a shell can compute it.
import type { Work } from "./pod.ts";

/** The words that start a container's process. */
export type CommandLine = Pick<Work, "entrypoint" | "command">;

const SIX_DIGITS = "[0-9]".repeat(6);

/**
 * Sets `MESH_SCHEDULED_AT` from the Job's name in `MESH_RUN_ID`. The pattern matches the minutes of
 * the years 2025 to 2160, so that a counter or a date in the name of a manual Job is not mistaken
 * for them. Such a Job fails, unless it was given the variable.
 */
const PRELUDE = `case $MESH_RUN_ID in
  *-29${SIX_DIGITS} | *-[3-9][0-9]${SIX_DIGITS})
    MESH_SCHEDULED_AT=$(date -u -d "@$((\${MESH_RUN_ID##*-} * 60))" +%Y-%m-%dT%H:%M:%SZ) || exit
    export MESH_SCHEDULED_AT ;;
  *) : "\${MESH_SCHEDULED_AT:?the name of this Job does not end in its scheduled time}" ;;
esac
`;

/**
 * The command line with a script that first sets `MESH_SCHEDULED_AT`, or `undefined` if it runs no
 * shell script. The script may also follow an entrypoint such as `tini`, unless that entrypoint
 * itself needs the variable.
 */
export function withScheduledTime(
  { entrypoint, command }: CommandLine,
  isNeededByEntrypoint: boolean,
): CommandLine | undefined {
  const words = [...(entrypoint ?? []), ...(command ?? [])];
  const commandStart = entrypoint?.length ?? 0;
  const index =
    scriptIndex(words, 0) ?? (isNeededByEntrypoint ? undefined : scriptIndex(words, commandStart));
  if (index === undefined) return undefined;
  const script = words[index] ?? "";
  const changed = script.startsWith(PRELUDE) ? words : words.with(index, PRELUDE + script);
  return {
    entrypoint: entrypoint && changed.slice(0, commandStart),
    command: command && changed.slice(commandStart),
  };
}

/** The index of the script, if the words from `start` on are `sh -c SCRIPT` or a variant of it. */
export function scriptIndex(words: readonly string[], start: number): number | undefined {
  const shell = /(^|\/)(env|busybox)$/.test(words[start] ?? "") ? start + 1 : start;
  if (!/(^|\/)(a|ba|da|k|z)?sh$/.test(words[shell] ?? "")) return undefined;
  let hasScript = false;
  for (let index = shell + 1; index < words.length; index += 1) {
    const word = words[index] ?? "";
    if (!/^([-+][a-zA-Z]+|--[a-z]*)$/.test(word)) return hasScript ? index : undefined;
    if (/^-[a-zA-Z]*c/.test(word)) hasScript = true;
    // The next word belongs to this option, as in `-o pipefail`.
    if (/^[-+][a-zA-Z]*[oO]/.test(word)) index += 1;
  }
  return undefined;
}
