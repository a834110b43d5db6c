import type { Argument, Command, Option } from "commander";
import { parseResource, type Resource } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import { readContexts } from "../../runtime/contexts-file.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

const scripts = {
  bash: `_mesh() {
  local i line word path words=() rest=\${COMP_LINE:0:COMP_POINT}
  COMPREPLY=()
  # Bash splits words at = and :, so join those that have no space between them.
  for ((i = 0; i <= COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    [[ $i -gt 0 && $rest == [![:space:]]* ]] || words+=("")
    [[ $i -eq $COMP_CWORD && $rest ]] && word=\${rest#"\${rest%%[![:space:]]*}"}
    rest=\${rest#*"$word"}
    case $word in
      \\"*) word=\${word#?}; word=\${word%\\"} ;;
      \\'*) word=\${word#?}; word=\${word%\\'} ;;
      *) IFS= read word <<<"$word" ;;
    esac
    words[\${#words[@]}-1]+=$word
  done
  # Bash replaces only the part after the last = or :.
  [[ $word == *[!=:]* ]] || word=
  local whole=\${words[\${#words[@]}-1]}
  local kept=\${whole%"$word"}
  while IFS= read -r line; do
    if [[ $line == $'\\t'* ]]; then
      compopt -o filenames 2>/dev/null
      kept=\${kept##*=}
      while IFS= read -r path; do
        COMPREPLY+=("\${path#"$kept"}")
      done < <(compgen -f -- "$kept$word")
      return
    fi
    line=\${line%%$'\\t'*}
    COMPREPLY+=("\${line#"$kept"}")
  done < <(mesh complete -- "\${words[@]:1}" 2>/dev/null)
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
  fish: `# Fails where a file is expected, which leaves the word to fish's own completion.
function _mesh
  set -g _mesh_found (mesh complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)
  not string match -q -- \\t'*' $_mesh_found
end
complete -c mesh -n _mesh -f -a '$_mesh_found'`,
} as const;

type Shell = keyof typeof scripts;

/** `mesh completion`, and `mesh complete`, which its scripts ask at each press of the key. */
export function addCompletionCommands(
  program: Command,
  surroundings: Surroundings,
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
      .action(() => surroundings.terminal.out(scripts[shell]));
  }
  program
    .command("complete", { hidden: true })
    .argument("[word...]", "the command line up to the cursor, without mesh")
    .action(async (words: string[]) => {
      const asked = await wholeProgram();
      const found = await candidates(asked, words, surroundings);
      for (const { word, about } of found) {
        if (PLAIN_WORD.test(word)) surroundings.terminal.out(`${word}\t${about}`);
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
  surroundings: Surroundings,
): Promise<readonly Candidate[]> {
  const begun = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  const { command, operands, awaited } = whereIn(program, before);
  const [, flag, value = ""] = /^(--[^=]+)=(.*)$/.exec(begun) ?? [];
  if (flag !== undefined && awaited === undefined) {
    if (whereIn(program, [...before, flag]).awaited === undefined) return [];
    const values = await candidates(program, [...before, flag, value], surroundings);
    return values === file ? file : values.map((one) => ({ ...one, word: `${flag}=${one.word}` }));
  }
  const finished = awaited === undefined ? before : before.slice(0, -1);
  const names = (wanted: string) => namesOf(program, finished, surroundings, wanted);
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

/** How long a request may take, because the shell is blocked meanwhile. */
const TIMEOUT_MS = 2_000;

/** Names from the server or the contexts file; none if the server is unreachable. */
async function namesOf(
  program: Command,
  words: readonly string[],
  surroundings: Surroundings,
  wanted: string,
): Promise<readonly string[]> {
  if (wanted === "context") return Object.keys(readContexts(surroundings).contexts);
  try {
    program.parseOptions([...words]);
    const fetch: Surroundings["fetch"] = (url, init) =>
      surroundings.fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const { client, namespace } = contextOf(program, { ...surroundings, fetch });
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
