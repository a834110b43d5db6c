import { basename } from "node:path";
import type { Command } from "commander";
import { parseName } from "../../client/names.ts";
import { badInput } from "../../errors/command-error.ts";
import { several } from "../../input/options.ts";
import { readGivenText } from "../../input/text-files.ts";
import { examples } from "../../output/help.ts";
import { tableLines } from "../../output/table.ts";
import { fromNow } from "../../output/times.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface SetOptions {
  readonly fromLiteral?: readonly string[];
  readonly fromFile?: readonly string[];
  readonly replace: boolean;
}

/** `mesh secret …`: values go in and never come out again; only names and keys are listed. */
export function addSecretCommands(program: Command, surroundings: Surroundings): void {
  const secret = program
    .command("secret")
    .description("Set, list and delete secrets of Jobs")
    .addHelpText("after", secretHelp);
  secret
    .command("set")
    .description("Set keys of a secret, keeping its other keys")
    .argument("<name>", "secret name")
    .argument("[keys...]", 'KEY=VALUE, or a key to ask for or to read from a pipe; "value" if none')
    .option("--from-file <key=file>", "read a key's value from a text file", several)
    .option("--from-literal <key=value>", "the same as KEY=VALUE", several)
    .option("--replace", "remove the keys that are not given", false)
    .addHelpText("after", setHelp)
    .action(async (word: string, given: string[], options: SetOptions, command: Command) => {
      const { context, name } = parseName(contextOf(command, surroundings), word, ["secrets"]);
      const values = await readValues(given, options, surroundings);
      const keepOthers = !options.replace;
      await context.client.setSecret(context.namespace, name, values, { keepOthers });
      const keys = Object.keys(values).sort();
      show(context, { name, keys }, () => [`secret/${name} set: ${keys.join(", ")}`]);
    });
  secret
    .command("list")
    .description("List secrets and their keys")
    .addHelpText("after", examples("mesh secret list", "mesh secret list -n team-a"))
    .action((_: unknown, command: Command) => list(command, surroundings));
  secret
    .command("delete")
    .description("Delete a secret or some of its keys, unless they are in use")
    .argument("<name>", "secret name")
    .argument("[keys...]", "only these keys")
    .addHelpText("after", examples("mesh secret delete db", "mesh secret delete db old-password"))
    .action(async (word: string, keys: string[], _: unknown, command: Command) => {
      const { context, name } = parseName(contextOf(command, surroundings), word, ["secrets"]);
      await context.client.deleteSecret(context.namespace, name, ...keys);
      const what = keys.length === 0 ? "" : `: ${keys.join(", ")}`;
      show(context, { name, ...(what && { keys }) }, () => [`secret/${name} deleted${what}`]);
    });
}

const secretHelp = [
  "\nA Job gets a secret as a variable, or as a file in the folder $MESH_SECRETS:",
  "  secrets: [{name: db, key: password, env: PGPASSWORD}]",
  "  secrets: [{name: db, key: password, file: db-password}]",
  "  command: [sh, -c, 'login --password-file \"$MESH_SECRETS/db-password\"']",
  "See docs/fleet/storage.md#secrets.",
  examples("mesh secret set db password", "mesh secret list", "mesh secret delete db"),
].join("\n");

const setHelp = [
  "\nKEY=VALUE leaves the value in the shell's history.",
  examples(
    "mesh secret set db password                 # asks for the value",
    "mesh secret set db user=report password     # one typed, one asked for",
    "openssl rand -hex 32 | mesh secret set api-key",
    "mesh secret set db --from-file pgpass=./pgpass",
  ),
].join("\n");

async function list(command: Command, surroundings: Surroundings): Promise<void> {
  const context = contextOf(command, surroundings);
  const secrets = await context.client.secrets(context.namespace);
  const now = surroundings.now();
  show(context, secrets, () =>
    secrets.length === 0
      ? [`no secrets in namespace ${context.namespace}`]
      : tableLines(
          secrets,
          [
            { title: "NAME", text: ({ name }) => name },
            { title: "KEY", text: ({ key }) => key },
            { title: "UPDATED", text: ({ updatedAt }) => fromNow(updatedAt, now) },
          ],
          context.paint,
        ),
  );
}

/** The server's limit on the length of a value. */
const LONGEST = 65_536;

/** The values by their keys. No message repeats what was typed: it may be a secret. */
async function readValues(
  given: readonly string[],
  options: SetOptions,
  surroundings: Surroundings,
): Promise<Readonly<Record<string, string>>> {
  const { fromLiteral = [], fromFile = [] } = options;
  const values = new Map<string, string>();
  const add = (key: string, value: string): void => {
    if (values.has(key)) throw badInput("usage.secret", `the key ${key} is given twice`);
    if (value.length > LONGEST) {
      const help = "keep large data in a volume, and the key to it in the secret";
      throw badInput("usage.secret", `the value of ${key} is longer than 64 KiB`, help);
    }
    values.set(key, value);
  };
  const readStdin = readOnce(surroundings);
  for (const pair of fromLiteral) {
    if (pair.indexOf("=") < 1) {
      throw badInput("usage.secret", "--from-literal needs KEY=…", "for example value=…");
    }
    add(...split(pair));
  }
  for (const pair of fromFile) {
    const [key, file] = pair.includes("=") ? split(pair) : [basename(pair), pair];
    add(key, file === "-" ? await readStdin() : await readGivenText(file, surroundings, IF_BINARY));
  }
  const isEmpty = given.length === 0 && values.size === 0;
  for (const word of isEmpty ? ["value"] : given) {
    const [key, value] = word.includes("=") ? split(word) : [word, "-"];
    add(key, value === "-" ? await askFor(key, readStdin, surroundings) : value);
  }
  return Object.fromEntries(values);
}

function split(pair: string): readonly [string, string] {
  const at = pair.indexOf("=");
  return [pair.slice(0, at), pair.slice(at + 1)];
}

/** A value from a hidden prompt or a pipe, without its final line break. */
async function askFor(
  key: string,
  readStdin: () => Promise<string>,
  surroundings: Surroundings,
): Promise<string> {
  const typed = await (surroundings.ask?.(`${key === "value" ? "" : "value of "}${key}: `, {
    isHidden: true,
  }) ?? readStdin());
  const value = (typed ?? "").replace(/\n$/, "");
  if (value !== "") return value;
  const help = "type it when asked, pipe it into mesh, or give --from-file KEY=FILE";
  throw badInput("usage.secret", "the secret has no value; nothing was stored", help);
}

/** Standard input has one value: a second one would be empty. */
function readOnce(surroundings: Surroundings): () => Promise<string> {
  let isRead = false;
  return async () => {
    if (isRead) {
      const help = "set the others with --from-file KEY=FILE, or one after the other";
      throw badInput("usage.secret", "only one value can come from standard input", help);
    }
    isRead = true;
    return readGivenText("-", surroundings, IF_BINARY);
  };
}

const IF_BINARY = "; store binary data as text: base64 FILE | mesh secret set NAME KEY";
