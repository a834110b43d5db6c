// A manifest has no working directory, and expands no variable. Work that needs either starts
// through a shell, which prepares the process and then replaces itself with the program.
import type { JobTemplate } from "@mesh/declaration";
import type { Draft } from "../model/draft.ts";
import type { ImportOptions } from "../model/entry.ts";
import { UNUSED_IMAGE } from "../model/templates.ts";
import { firstPassword } from "../shell/passwords.ts";
import { isShell, ownScriptIndex, quoteWord, splitWords } from "../shell/words.ts";

const hasReference = (text: string): boolean => text.includes("\0");

/** The template behind a shell, if it has a preparation, references, or a password as a word. */
export function withLauncher(
  template: JobTemplate,
  draft: Draft,
  { entrypoints = {} }: ImportOptions,
): JobTemplate {
  const { image, entrypoint, command = [], environment = {}, ...rest } = template;
  const variables = Object.entries(environment);
  const steps = [
    ...variables.flatMap(([name, value]) =>
      hasReference(value) ? `export ${name}=${quoteWord(value)}` : [],
    ),
    ...(draft.work?.preparation ?? []).map((step) => `${step} || exit`),
  ];
  const own = [...(entrypoint ?? []), ...command];
  const script = ownScriptIndex(entrypoint ?? [], command);
  const plainWords = own.filter((_, index) => index !== script).map(quoteWord);
  const isInline = own.some(hasReference) || firstPassword(plainWords.join(" ")) !== undefined;
  if (steps.length === 0 && !isInline) return template;

  // On a host, the first word is the program.
  const given =
    image === UNUSED_IMAGE
      ? ""
      : Object.hasOwn(entrypoints, image)
        ? entrypoints[image]
        : undefined;
  const program = entrypoint ?? (given === undefined ? undefined : wordsOfEntrypoint(given));
  const words = [...(program ?? []), ...command];
  // Arguments that begin with a shell show that the image's entrypoint, if any, runs them.
  if (words.length === 0 || (program === undefined && !isShell(command[0]))) {
    const what = command.length === 0 ? "the program and arguments" : "the entrypoint";
    draft.leaveOut({
      code: "import.entrypoint",
      message: `it needs a shell before ${what} of ${image}, which only the image knows`,
      help: "give that field of docker image inspect",
      options: [`--entrypoint '${image}=<program>'`],
    });
    return template;
  }
  draft.notes.push("it starts through /bin/sh, which its image must have");
  const exec = isInline ? `exec ${words.map(quoteWord).join(" ")}` : 'exec "$@"';
  const shell = ["/bin/sh", "-c", [...steps, exec].join("\n"), ...(isInline ? [] : ["sh"])];
  const args = isInline ? [] : words;
  const plain = variables.filter(([, value]) => !hasReference(value));
  return {
    image,
    ...(program === undefined
      ? { command: [...shell, ...args] }
      : { entrypoint: shell, ...(args.length > 0 && { command: args }) }),
    ...(plain.length > 0 && { environment: Object.fromEntries(plain) }),
    ...rest,
  };
}

/** The words of a command line, or of what Docker prints: `["tini","--"]`, `[tini --]`, `null`. */
function wordsOfEntrypoint(given: string): readonly string[] {
  const [, list] = /^\s*(?:null|\[(.*)\])\s*$/s.exec(given) ?? [undefined, given];
  return splitWords(list?.replace(/"\s*,\s*"/g, '" "') ?? "");
}
