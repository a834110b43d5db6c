// A line is identified by what it runs, as whom and where, but not by when: an edit of its time
// updates its CronJob. This is read from the manifest, so it also holds for a stored CronJob.
import type { JobTemplate } from "@mesh/declaration";
import { hideSecrets, isSecretVariable } from "@mesh/input";
import { importedName, repositoryOf } from "../model/names.ts";
import { UNUSED_IMAGE } from "../model/templates.ts";
import { withoutPasswords } from "../shell/passwords.ts";
import { nameOfCommand } from "../shell/programs.ts";

/** What tells a line from the others on its machine. It has no password. */
export interface LineIdentity {
  readonly command: string;
  /** Its user, its settings and its image, as far as they are known, in a fixed order. */
  readonly facts: readonly string[];
}

/** The variable with which a CronJob that is stored under another name keeps its identity. */
export const IMPORTED_AS = "IMPORTED_AS";

/** Variables that do not say which work a command does. */
const GENERAL = new RegExp(
  `^(?:PATH|USER|TZ|LANG|LANGUAGE|LC_\\w+|TERM|MAIL\\w+|CONTENT_\\w+|${IMPORTED_AS})$`,
);

export function identityOf({ command = [], environment = {}, image }: JobTemplate): LineIdentity {
  const settings = Object.entries(environment)
    .filter(([name, value]) => !GENERAL.test(name) && !isSecretVariable(name, value))
    .map(([name, value]) => `${name}=${value}`);
  const repository = image === UNUSED_IMAGE ? [] : [`image ${repositoryOf(image)}`];
  return {
    command: hideSecrets(withoutPasswords(command[2] ?? "").script, "script"),
    facts: [...settings, ...repository].sort(),
  };
}

/** The name of a line's CronJob. Several times of the same line are numbered. */
export function nameOfLine(template: JobTemplate): string {
  const { command, facts } = identityOf(template);
  return importedName(nameOfCommand(command), [command, ...facts], template.placement);
}
