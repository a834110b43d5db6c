import type { Argument, Command, Option } from "commander";
import { parseResource, type Resource } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import { readContexts } from "../../runtime/contexts-file.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

const scripts = {
  bash: `_mesh() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do
    if [[ $line == $'\\t'* ]]; then
      compopt -o filenames 2>/dev/null
      while IFS= read -r line; do
        COMPREPLY+=("$line")
      done < <(compgen -f -- "\${COMP_WORDS[COMP_CWORD]}")
      return
    fi
    COMPREPLY+=("\${line%%$'\\t'*}")
  done < <(mesh complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -F _mesh mesh`,
  zsh: `#compdef mesh
_mesh() {
  local line
  local -a found
  while IFS= read -r line; do
    if [[ $line == $'\\t'* ]]; then _files; return; fi
    found+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}")
  done < <(mesh complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)
  if (( \${#found} )); then _describe mesh found; fi
}
compdef _mesh mesh`,
  fish: `function _mesh
  set -l found (mesh complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)
  if string match -q -- \\t'*' $found
    __fish_complete_path (commandline -ct)
  else if test (count $found) -gt 0
    printf '%s\\n' $found
  end
end
complete -c mesh -f -a '(_mesh)'`,
} as const;

type Shell = keyof typeof scripts;

/** `mesh completion`, and `mesh complete`, which its scripts ask at each press of the key. */
export function addCompletionCommands(
  program: Command,
  s: Surroundings,
  wholeProgram: () => Promise<Command>,
): void {
  const completion = program
    .command("completion")
    .description("Print a shell completion script")
    .addHelpText(
      "after",
      examples(
        "echo 'eval \"$(mesh completion bash)\"' >> ~/.bashrc",
        "echo 'eval \"$(mesh completion zsh)\"' >> ~/.zshrc   # after compinit",
        "mesh completion fish > ~/.config/fish/completions/mesh.fish",
      ),
    );
  for (const shell of Object.keys(scripts) as readonly Shell[]) {
    completion
      .command(shell)
      .description(`for ${shell}`)
      .addHelpText("after", examples(`mesh completion ${shell}`))
      .action(() => s.terminal.out(scripts[shell]));
  }
  program
    .command("complete", { hidden: true })
    .argument("[word...]", "the command line up to the cursor, without mesh")
    .action(async (words: string[]) => {
      const asked = await wholeProgram();
      const found = await candidates(asked, words, (wanted) => namesOf(asked, words, s, wanted));
      for (const { word, about } of found) {
        if (PLAIN_WORD.test(word)) s.terminal.out(`${word}\t${about}`);
      }
    });
}

/** Bash inserts a word unquoted, so words with shell metacharacters are not offered. */
const PLAIN_WORD = /^[\w.:@%+,=/-]*$/;

/** An empty line makes the shell complete file names. */
const file = [{ word: "", about: "a file" }] as const;

interface Candidate {
  readonly word: string;
  readonly about: string;
}

/** What can stand in place of the last word; nothing where free text is meant. */
async function candidates(
  program: Command,
  words: readonly string[],
  names: (wanted: string) => Promise<readonly string[]>,
): Promise<readonly Candidate[]> {
  const begun = words.at(-1) ?? "";
  const { command, operands, awaited } = whereIn(program, words.slice(0, -1));
  const help = command.createHelp();
  const fitting = (all: readonly Candidate[]) => all.filter(({ word }) => word.startsWith(begun));
  const plain = (all: readonly string[]) => fitting(all.map((word) => ({ word, about: "" })));
  if (awaited !== undefined) {
    if (/file|into/i.test(awaited.attributeName())) return file;
    return plain(awaited.argChoices ?? (await names(awaited.attributeName())));
  }
  if (begun.startsWith("-")) {
    const options = [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
    return fitting(
      options.map(({ long, description }) => ({ word: long ?? "", about: description })),
    );
  }
  const commands = help.visibleCommands(command).filter((one) => one.name() !== "help");
  if (commands.length > 0) {
    return fitting(commands.map((one) => ({ word: one.name(), about: one.description() })));
  }
  const taken = help.visibleArguments(command);
  const argument: Argument | undefined =
    taken[operands.length] ?? (taken.at(-1)?.variadic === true ? taken.at(-1) : undefined);
  if (argument === undefined) return [];
  if (argument.name() === "file") return file;
  const [what = ""] = operands;
  // The words that an argument takes stand in its description.
  const kinds = argument.description.includes(" | ") ? argument.description.split(" | ") : [];
  if (argument.name() === "what|name") {
    const known = [...new Set((await Promise.all(kinds.map(names))).flat())];
    // There are many runs of a schedule: they come once its own name is typed.
    const first = known.filter((name) => name.startsWith(begun));
    const isRun = (name: string) => first.some((other) => name.startsWith(`${other}-`));
    return plain([...first.filter((name) => !isRun(name)), ...kinds]);
  }
  if (kinds.length > 0) return plain(kinds);
  return plain(await names(argument.name() === "name" ? what : argument.name()));
}

/** The command that the words lead to, what it was given, and the option that waits for a value. */
function whereIn(program: Command, words: readonly string[]) {
  let command = program;
  let operands: string[] = [];
  let awaited: Option | undefined;
  for (const word of words) {
    if (awaited !== undefined) {
      awaited = undefined;
      continue;
    }
    if (word.startsWith("-")) {
      const known = [...command.options, ...program.options].find(({ long, short }) =>
        [long, short].includes(word),
      );
      if (known?.required === true) awaited = known;
      continue;
    }
    const next = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (next === undefined) operands.push(word);
    else [command, operands] = [next, []];
  }
  return { command, operands, awaited };
}

/** How options and arguments call what the server has under another name. */
const resourceOf: Readonly<Record<string, Resource>> = { schedule: "cronjobs" };

/** How many runs that failed lately are offered. */
const OFFERED = 50;

/** Names from the server or the contexts file; none if the server is unreachable. */
async function namesOf(
  program: Command,
  words: readonly string[],
  s: Surroundings,
  wanted: string,
): Promise<readonly string[]> {
  if (wanted === "context") return Object.keys(readContexts(s).contexts);
  try {
    program.parseOptions([...words]);
    const { client, namespace } = contextOf(program, s);
    if (wanted === "run") {
      const failed = await client.jobs(namespace, { only: "failed", limit: OFFERED });
      return [...new Set(failed.map(({ state }) => state.job.spec.name))];
    }
    const known = ["jobs", "cronjobs", "modules", "nodes", "claims", "namespaces"] as const;
    switch (resourceOf[wanted] ?? parseResource(wanted, known)) {
      case "jobs":
        return (await client.jobs(namespace)).map(({ state }) => state.job.spec.name);
      case "cronjobs":
        return (await client.cronJobs(namespace)).map(({ schedule }) => schedule.spec.name);
      case "modules":
        return (await client.modules()).map(({ manifest }) => manifest.module);
      case "nodes":
        return (await client.nodes()).map(({ node }) => node);
      case "claims":
        return (await client.claims(namespace)).map(({ name }) => name);
      default:
        return await client.namespaces();
    }
  } catch {
    return [];
  }
}
