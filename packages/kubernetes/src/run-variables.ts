// Kubernetes cannot set every `MESH_` variable of a run. Whether the work needs one is judged by
// the manifest's text, since an export cannot look into the image.

import type { JobTemplate } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { type EnvironmentEntry, fieldVariable } from "./pod.ts";
import type { Reporter } from "./reporter.ts";
import { type CommandLine, withScheduledTime } from "./scheduled-time.ts";

/** A variable that Mesh sets for some runs, and that no field of a pod has. */
export type UnavailableVariable = keyof typeof HELP;

/** The parts of a manifest from which a container's process can learn a variable's name. */
export interface Process extends Pick<JobTemplate, "entrypoint" | "command" | "environment"> {
  /** The module's files that it mounts, each with its index in the module's resources. */
  readonly files?: readonly { readonly index: number; readonly content: string }[];
}

const MISSED_HELP = "remove it, and let the work record how far its last run got";
const HELP = {
  MESH_ATTEMPT:
    "use MESH_TASK_ID, which differs for each attempt, or set backoffLimit: 0 without Ignore rules",
  MESH_SCHEDULED_AT:
    "let a shell start the program: " +
    `write entrypoint, or else command, as [sh, -c, 'exec "$0" "$@"', PROGRAM, ...]`,
  MESH_MISSED_SINCE: MISSED_HELP,
  MESH_MISSED_COUNT: MISSED_HELP,
} as const;

/** A variable with the name of the pod's Job. */
export function jobNameVariable(name: string): EnvironmentEntry {
  return fieldVariable(name, "metadata.labels['batch.kubernetes.io/job-name']");
}

/**
 * The command line of a process for which Mesh sets the `unavailable` variables. A shell script
 * gets `MESH_SCHEDULED_AT` if the manifest names it. Any other that the manifest names is refused,
 * and the rest are listed in one note.
 */
export function commandLineWith(
  reporter: Reporter,
  path: Path,
  work: Process,
  unavailable: readonly UnavailableVariable[],
): CommandLine {
  const { entrypoint, command } = work;
  const unnamed: string[] = [];
  let line: CommandLine = { entrypoint, command };
  for (const name of unavailable) {
    const place = findUse(name, path, work);
    const derived =
      name === "MESH_SCHEDULED_AT" ? withScheduledTime(line, hasWord(name, entrypoint)) : undefined;
    if (place === undefined) unnamed.push(name);
    else if (derived !== undefined) line = derived;
    else {
      reporter.refuse("kubernetes.environment", place, {
        message: `Kubernetes does not set ${name}, which is used here`,
        help: HELP[name],
      });
    }
  }
  if (unnamed.length > 0) {
    reporter.warn("kubernetes.environment", path, {
      message: `Kubernetes does not set ${unnamed.join(", ")}, which the manifest does not use`,
      help: "if the image reads such a variable, name it in the command and export again",
    });
  }
  return line;
}

/** The first place where the manifest names the variable. `path` leads to the process's fields. */
export function findUse(name: UnavailableVariable, path: Path, work: Process): Path | undefined {
  const { entrypoint, command, environment = {}, files = [] } = work;
  if (hasWord(name, entrypoint)) return [...path, "entrypoint"];
  if (hasWord(name, command)) return [...path, "command"];
  const entry = Object.entries(environment).find(([, value]) => hasWord(name, [value]));
  if (entry !== undefined) return [...path, "environment", entry[0]];
  const file = files.find(({ content }) => hasWord(name, [content]));
  return file && ["resources", file.index, "content"];
}

function hasWord(name: string, texts: readonly string[] = []): boolean {
  const word = new RegExp(`\\b${name}\\b`);
  return texts.some((text) => word.test(text));
}
