import type { Command } from "commander";
import { describe, expect, it } from "vitest";
import { wholeProgram } from "../../src/program.ts";
import { mesh, surroundings } from "../support/mesh.ts";

const program = await wholeProgram(surroundings());

/** Every command that does something, with the words that lead to it. */
function commandsOf(parent: Command, path: readonly string[] = []): [string, Command][] {
  return parent
    .createHelp()
    .visibleCommands(parent)
    .flatMap((command): [string, Command][] => {
      if (command.name() === "help") return [];
      const own = [...path, command.name()];
      return command.commands.length === 0 ? [[own.join(" "), command]] : commandsOf(command, own);
    });
}

/** The words of a line as a shell would give them; what follows a pipe or a comment is left out. */
function wordsOf(line: string): readonly string[] {
  const printed = line.replace(/\$\([^)]*\)/g, "said");
  const words = [...printed.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)];
  const texts = words.map(([, double, single, bare]) => double ?? single ?? bare ?? "");
  const end = words.findIndex(([all]) => /^(\||&&|#|<|>)/.test(all));
  return end < 0 ? texts : texts.slice(0, end);
}

const all = commandsOf(program);

describe("mesh COMMAND --help", () => {
  it.each(all.map(([path]) => path))("%s: ends with lines that can be typed", async (path) => {
    const { out } = await mesh([...path.split(" "), "--help"]);
    const [, examples = ""] = out.split("\nExamples:\n");
    const lines = examples.split("\n").map((line) => line.trim());
    const typed = lines.flatMap((line) => /(?:^|\| )(mesh .*)/.exec(line)?.[1] ?? []);
    expect(typed).not.toEqual([]);
    for (const line of typed) {
      const tried: string[] = [];
      const known = await wholeProgram(surroundings());
      for (const [name, command] of commandsOf(known)) command.action(() => void tried.push(name));
      await known.parseAsync(wordsOf(line).slice(1), { from: "user" });
      expect(tried, line).toHaveLength(1);
    }
  });
});
