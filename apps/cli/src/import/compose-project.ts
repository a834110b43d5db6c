// Reads a Compose project as `docker compose up` in its folder would. Only Compose knows its rules
// for variables and for merging files, so it resolves every project that is not one plain file.
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { type Entry, type Fault, needOfCompose, quoteWord } from "@mesh/importers";
import { hideSecrets } from "@mesh/input";
import { badInput } from "../errors/command-error.ts";
import { nameOfGiven } from "../input/text-files.ts";
import type { Context } from "../runtime/command-context.ts";
import { readYaml } from "./read-yaml.ts";

type Variables = Readonly<Record<string, string | undefined>>;
type Imported = { readonly entries: readonly Entry[]; readonly timeZone: string };
type Importer = (compose: unknown, location: { directory?: string | undefined }) => Imported;

/** The files that Compose looks for, in its order, and the one that it merges with them. */
const DEFAULTS = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE = /^(?:docker-)?compose\.override\.ya?ml$/;
/** Values to try for an unset variable. Compose accepts one of them in nearly every field. */
const SAMPLES = ["true", "1", "/1"];

/** `piped` is the import that reads the project from standard input, and `given` is `--env`. */
export function readProject(
  source: { file: string; text: string; piped: string; given?: Variables | undefined },
  { surroundings, json }: Context,
): { readonly compose: unknown; readonly convert: (importer: Importer) => Imported } {
  const { file, text, piped, given } = source;
  const { workingDirectory, env, zoneVariable, terminal } = surroundings;
  const [plain, second] = readYaml(text, file).filter((document) => document !== null);
  const directory = file === "-" ? undefined : dirname(resolve(workingDirectory, file));
  const variables = { ...env, TZ: zoneVariable, PWD: directory, ...given };
  const beside = directory === undefined ? [] : readdirSync(directory);
  const isDefault = DEFAULTS.find((name) => beside.includes(name)) === basename(file);
  const need =
    (isDefault ? beside.find((name) => OVERRIDE.test(name)) : undefined) ??
    (second === undefined ? needOfCompose(plain, file === "-") : "several documents") ??
    (directory && settingOfCompose(directory, env));
  if (!need) return { compose: plain, convert: (importer) => importer(plain, { directory }) };

  const args = [...(isDefault || !directory ? [] : ["-f", basename(file)]), "--profile", "*"];
  const settings = Object.keys(given ?? {}).map((name) => `${name}=<value> `);
  const config = `${settings.join("")}docker compose ${args.map(quoteWord).join(" ")} config`;
  const command = dirname(file) === "." ? config : `(cd ${quoteWord(dirname(file))} && ${config})`;
  const run =
    directory && findCompose([...args, "config", "--format", "json"], directory, variables);
  if (!run) {
    const obstacle = directory ? "Docker Compose is not installed" : "its folder is not known";
    const message = `Compose must resolve ${nameOfGiven(file)} (${need}), but ${obstacle}`;
    const help = `on its machine, pipe docker compose config: ${command} | mesh import ${piped}`;
    throw badInput("import.compose", message, help);
  }
  const { compose, unset, error } = run({});
  if (compose === undefined) {
    // A name from an env file can be the end of a password with a `$`.
    const options = unset.filter((name) => text.includes(name)).map(optionFor);
    const help = options.length > 0 ? `run the command again with ${options.join(" ")}` : undefined;
    const message = `Compose cannot resolve ${file}: ${error}`;
    throw badInput("import.compose", message, help ?? `for its whole message, run ${command}`);
  }
  if (!json) terminal.err(`note: ${file} is resolved by docker compose config (${need})`);
  const convert = (importer: Importer): Imported => {
    const { entries, timeZone } = importer(compose, { directory });
    // Compose makes an unset variable empty. An entry uses it if another value changes the entry.
    const others = unset.map((name) => {
      const tried = SAMPLES.values().map((value) => run({ [name]: value }).compose);
      return { name, entries: importer(tried.find(Boolean), { directory }).entries };
    });
    const checked = entries.map((entry, at) => {
      const used = others.filter(
        (one) => JSON.stringify(one.entries[at]) !== JSON.stringify(entry),
      );
      const faults = [...used.map(({ name }) => unsetFault(name, entry)), ...entry.faults];
      return used.length === 0 ? entry : { ...entry, ...LEFT_OUT, faults };
    });
    return { entries: checked, timeZone };
  };
  return { compose, convert };
}

const LEFT_OUT = { manifests: [], steps: [], offers: undefined, startsThere: undefined } as const;

const optionFor = (name: string): string => `--env ${name}=<value>`;

function unsetFault(name: string, { place: pointer }: Entry): Fault {
  const options = [optionFor(name)];
  const help = `set it in .env, or give its value, which may be empty: ${options[0]}`;
  const message = `the variable ${name} is not set`;
  return { code: "import.compose", severity: "error", pointer, message, help, options };
}

/** A setting of the shell or of `.env` that names the project or selects its files. */
function settingOfCompose(directory: string, env: Variables): string | undefined {
  const path = join(directory, ".env");
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile();
  const text = isFile ? readFileSync(path, "utf8") : "";
  const names = ["COMPOSE_PROJECT_NAME", "COMPOSE_FILE", "COMPOSE_ENV_FILES"];
  return names.find((name) => env[name] || text.includes(name));
}

/** A function that runs Docker's plugin, or else the standalone program, with more variables. */
function findCompose(args: readonly string[], cwd: string, variables: Variables) {
  const start = ([program = "", ...words]: readonly string[], more: Variables = {}) => {
    const env = { ...variables, ...more };
    return spawnSync(program, words, { cwd, env, encoding: "utf8", maxBuffer: 2 ** 28 });
  };
  const program = [["docker", "compose"], ["docker-compose"]].find((words) => {
    const { status, stdout } = start([...words, "version", "--short"]);
    // Version 1 prints no JSON.
    return status === 0 && !stdout.startsWith("1.");
  });
  if (program === undefined) return undefined;
  return (more: Variables) => {
    const { status, stdout, stderr } = start([...program, ...args], more);
    const names = stderr.matchAll(/(\w+)\\?" variable is not set|required variable (\w+)/g);
    const line = stderr.split("\n").find((one) => !/level=warn|^WARN/.test(one)) ?? "";
    return {
      compose: status === 0 ? (JSON.parse(stdout) as unknown) : undefined,
      unset: [...new Set(names.map(([, blank, required]) => blank ?? required ?? ""))].sort(),
      // The rest of an error in an env file quotes its line.
      error: hideSecrets(line.replace(/(failed to \w+ .+?(?:: line \d+)?): .*/i, "$1"), "script"),
    };
  };
}
