import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import { readGivenText } from "../../input/text-files.ts";
import { examples } from "../../output/help.ts";
import { tableLines } from "../../output/table.ts";
import { checkedToken, checkedUrl, contextOf, show } from "../../runtime/command-context.ts";
import {
  type NamedServer,
  namedContext,
  readContexts,
  writeContexts,
} from "../../runtime/contexts-file.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh context`: servers by name, for those who have more than one. */
export function addContextCommand(program: Command, surroundings: Surroundings): void {
  const context = program
    .command("context")
    .description("Manage named server connections")
    .addHelpText(
      "after",
      examples(
        "mesh context set office --server https://mesh.example.com --token-file office.token",
        "mesh context use office",
        "mesh status --context office",
      ),
    );
  addSet(context, surroundings);
  context
    .command("use")
    .description("Set the current context; MESH_SERVER and --server override it")
    .argument("<context>", "context name")
    .addHelpText("after", examples("mesh context use office"))
    .action((name: string, _: unknown, command: Command) => {
      const known = readContexts(surroundings);
      const { server } = namedContext(known, name);
      writeContexts(surroundings, { ...known, current: name });
      const context = contextOf(command, surroundings);
      const isHidden = context.contextName !== name;
      show(context, { current: name, server }, () => [
        `switched to ${name}: ${server}`,
        ...(isHidden ? [`  overridden by the environment: ${context.serverUrl}`] : []),
      ]);
    });
  context
    .command("list", { isDefault: true })
    .description("List contexts")
    .addHelpText("after", examples("mesh context list"))
    .action((_: unknown, command: Command) => list(command, surroundings));
  context
    .command("remove")
    .description("Remove a context")
    .argument("<context>", "context name")
    .addHelpText("after", examples("mesh context remove office"))
    .action((name: string, _: unknown, command: Command) => {
      const { current, contexts } = readContexts(surroundings);
      namedContext({ contexts }, name);
      const { [name]: _gone, ...others } = contexts;
      writeContexts(surroundings, {
        current: current === name ? undefined : current,
        contexts: others,
      });
      show(contextOf(command, surroundings), { removed: name }, () => [`context ${name} removed`]);
    });
}

function addSet(context: Command, surroundings: Surroundings): void {
  context
    .command("set")
    .description("Create or update a context from --server, --token and --namespace")
    .argument("<context>", "context name")
    .option("--token-file <file>", "read the token from this file; - is standard input")
    .addHelpText(
      "after",
      examples(
        "mesh context set office --server https://mesh.example.com --token-file office.token",
        "mesh context set office --namespace reports",
      ),
    )
    .action(async (name: string, given: { tokenFile?: string }, command: Command) => {
      const options = command.optsWithGlobals<Partial<NamedServer>>();
      const known = readContexts(surroundings);
      const before = Object.hasOwn(known.contexts, name) ? known.contexts[name] : undefined;
      const server = options.server ?? before?.server;
      if (server === undefined) {
        throw badInput("usage.context", `context ${name} needs a server URL`, "add --server URL");
      }
      const token =
        given.tokenFile === undefined
          ? options.token
          : (await readGivenText(given.tokenFile, surroundings)).trim();
      const isMoved = server !== before?.server;
      const made: NamedServer = {
        server: checkedUrl(server),
        // A token is for the server that it was given for.
        token: checkedToken(token) ?? (isMoved ? undefined : before.token),
        namespace: options.namespace ?? before?.namespace,
      };
      const isFirst = Object.keys(known.contexts).length === 0;
      const current = isFirst ? name : known.current;
      writeContexts(surroundings, { current, contexts: { ...known.contexts, [name]: made } });
      const next = current === name ? "in use" : `use it with: mesh context use ${name}`;
      const { server: url, namespace } = made;
      show(contextOf(command, surroundings), { name, server: url, namespace }, () => [
        `context ${name} is ${url}; ${next}`,
      ]);
    });
}

function list(command: Command, surroundings: Surroundings): void {
  const context = contextOf(command, surroundings);
  const { contexts } = readContexts(surroundings);
  const rows = Object.entries(contexts).map(([name, { server, namespace, token }]) => ({
    name,
    server,
    namespace,
    hasToken: token !== undefined,
    isCurrent: name === context.contextName,
  }));
  show(context, rows, () => [
    ...(rows.length === 0
      ? ["no contexts yet: mesh context set NAME --server URL"]
      : tableLines(
          rows,
          [
            { title: "NAME", text: ({ name }) => name },
            { title: "SERVER", text: ({ server }) => server },
            { title: "NAMESPACE", text: ({ namespace = "default" }) => namespace },
            { title: "TOKEN", text: ({ hasToken }) => (hasToken ? "yes" : "no") },
            { title: "IN USE", text: ({ isCurrent }) => (isCurrent ? "yes" : "no") },
          ],
          context.paint,
        )),
    ...(context.contextName === undefined ? [`current server: ${context.serverUrl}`] : []),
  ]);
}
