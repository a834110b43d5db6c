// Replaces passwords with references to secrets. A wrong guess costs one command: a run without
// its secret fails before its work, with that command as help.
import type { JobTemplate } from "@mesh/declaration";
import { hideSecrets, isSecretVariable } from "@mesh/input";
import type { Draft } from "../model/draft.ts";
import { withoutPasswords } from "../shell/passwords.ts";
import { ownScriptIndex } from "../shell/words.ts";

/** A template without passwords, and the variables that must hold them. */
export interface Split {
  readonly template: JobTemplate;
  readonly variables: readonly (readonly [name: string, value: string])[];
}

/** Takes out the variables that look like secrets. One that refers to another has none itself. */
export function splitEnvironment({ environment = {}, ...rest }: JobTemplate): Split {
  const all = Object.entries(environment);
  const variables = all.filter(([name, value]) => isSecretVariable(name, value));
  const plain = all.filter((one) => !variables.includes(one));
  const kept = plain.length > 0 && { environment: Object.fromEntries(plain) };
  return { template: { ...rest, ...kept }, variables };
}

/** Takes the passwords out of the script that the template runs. */
export function splitScript(template: JobTemplate, draft: Draft): Split {
  const { entrypoint = [], command = [] } = template;
  const words = [...entrypoint, ...command];
  const index = ownScriptIndex(entrypoint, command);
  const { script, variables, hasPassword } = withoutPasswords(words[index] ?? "");
  if (hasPassword) {
    draft.leaveOut({
      code: "import.password",
      message: "its command has a password that cannot be replaced by a secret",
      help: "let the command read the password from a variable, and set that in the source",
      accept: "password",
    });
  }
  if (variables.size === 0) return { template, variables: [] };
  const replaced =
    index < entrypoint.length
      ? { entrypoint: entrypoint.with(index, script) }
      : { command: command.with(index - entrypoint.length, script) };
  return { template: { ...template, ...replaced }, variables: [...variables] };
}

/** A quoted source without these values, and without what else looks like a secret. */
export function hideValues(text: string, values: readonly string[]): string {
  const long = values.filter(({ length }) => length >= 4);
  return hideSecrets(
    long.reduce((rest, value) => rest.replaceAll(value, "***"), text),
    "script",
  );
}
