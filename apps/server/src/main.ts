import { parseArgs } from "node:util";
import { isStartError, type RunningServer, restoreState, startServer } from "@mesh/fleet";
import { readSettings } from "./settings.ts";

const USAGE = `usage: mesh-server [--config FILE]
       mesh-server [--config FILE] restore [--catch-up] [BACKUP]

Without a command, starts the server. Settings: docs/reference/configuration.md.
restore replaces a stopped server's state with BACKUP. It starts neither the Jobs
that were active in it nor the occurrences since; --catch-up runs both.
After restoring PostgreSQL, omit BACKUP.`;

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      config: { type: "string" },
      "catch-up": { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
    allowPositionals: true,
  });
  if (values.help) return console.log(USAGE);
  const settings = readSettings(values.config, process.env);
  const [command, backup, ...more] = positionals;
  const isKnown = command === "restore" || (command === undefined && !values["catch-up"]);
  if (!isKnown || more.length > 0) return fail(USAGE);
  if (command === undefined) return serve(await startServer(settings));
  const catchUp = values["catch-up"];
  const { before } = await restoreState(settings, { backup, catchUp });
  const due = catchUp ? "will run" : "are skipped";
  console.log(`The state is restored; occurrences since the backup ${due}.`);
  if (!catchUp) console.log("Its active Jobs are not started again: see mesh status.");
  if (before !== undefined) console.log(`The previous state is in ${before}.`);
}

/** Stops the server on the first signal; a second one ends the process at once. */
function serve(server: RunningServer): void {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop(server));
}

function stop(server: RunningServer): void {
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
  server.stop().then(
    () => process.exit(0),
    (error: unknown) => fail(textOf(error)),
  );
}

function fail(text: string): void {
  process.stderr.write(`mesh-server: ${text}\n`);
  process.exit(1);
}

/** Formats an expected error with its help, and any other with its stack. */
function textOf(error: unknown): string {
  if (isStartError(error)) return `${error.message}\nhelp: ${error.help}`;
  if (!(error instanceof Error)) return String(error);
  const { code } = error as { code?: unknown };
  const isUsage = typeof code === "string" && code.startsWith("ERR_PARSE_ARGS");
  return isUsage ? `${error.message}\n${USAGE}` : (error.stack ?? error.message);
}

main().catch((error: unknown) => fail(textOf(error)));
