import type { Command } from "commander";
import { parseDatabaseUrl } from "../../dashboard/database-url.ts";
import { badInput } from "../../errors/command-error.ts";
import { hideDatabaseUrl } from "../../errors/report.ts";
import { parseCount } from "../../input/instants.ts";
import { several } from "../../input/options.ts";
import { examples } from "../../output/help.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface Flags {
  readonly databaseUrl?: string;
  readonly schema?: string;
  readonly port: string;
  readonly readOnly?: boolean;
  readonly redact?: readonly string[];
  readonly show?: readonly string[];
}

const NOTES = `
It listens on 127.0.0.1, runs no Jobs and never migrates.
It prints a link with a new token, unless --token or MESH_DASHBOARD_TOKEN sets one.
It hides fields that are named like credentials, and those of your service's
redact option.`;

/** `mesh dashboard`: the dashboard of an existing store of `@mesh/scheduler`. */
export function addDashboardCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("dashboard")
    .description("Serve the dashboard of a scheduler's PostgreSQL or SQLite store")
    .option("--database-url <url>", "PostgreSQL URL or SQLite file (default: MESH_DATABASE_URL)")
    .option("--schema <name>", "PostgreSQL schema of the store (default: mesh)")
    .option("--port <n>", "loopback port, 0 for any", "7380")
    .option("--read-only", "refuse all changes")
    .option("--redact <field>", "hide a field from display and search; may be repeated", several)
    .option("--show <field>", "show a field that would be hidden; may be repeated", several)
    .configureHelp({
      ...program.configureHelp(),
      visibleGlobalOptions: () => program.options.filter(({ long }) => long === "--output"),
    })
    .addHelpText("after", NOTES)
    .addHelpText(
      "after",
      examples(
        "mesh dashboard --database-url postgres://app@localhost/shop",
        "mesh dashboard --database-url ./jobs.db",
        "mesh dashboard --read-only --redact card.number --show token",
      ),
    )
    .action(async (flags: Flags) => {
      const {
        output,
        token = surroundings.env.MESH_DASHBOARD_TOKEN || undefined,
        ...fleetFlags
      } = program.opts();
      refuseFleetFlags(Object.keys(fleetFlags));
      const bounds = { option: "--port", least: 0, most: 65_535, usual: 7381 };
      const options = {
        port: parseCount(hideDatabaseUrl(flags.port), bounds),
        database: parseDatabaseUrl(flags.databaseUrl ?? surroundings.env.MESH_DATABASE_URL ?? "", {
          schema: flags.schema,
          folder: surroundings.workingDirectory,
        }),
        isReadOnly: flags.readOnly === true,
        redact: [
          ...(flags.redact ?? []).map((field) => checkSingleField("--redact", field)),
          ...(flags.show ?? []).map((field) => `!${checkSingleField("--show", field)}`),
        ],
        token: token === undefined ? undefined : checkToken(token),
        isJson: output === "json",
      };
      // Help and completion load this file too, and need neither the scheduler nor its driver.
      const { runDashboard } = await import("../../dashboard/session.ts");
      await runDashboard(surroundings, options);
    });
}

function refuseFleetFlags([flag]: readonly string[]): void {
  if (flag === undefined) return;
  const help =
    flag === "namespace"
      ? "remove it: the dashboard covers all namespaces"
      : "remove it: this command connects to --database-url, not to a fleet server";
  throw badInput("usage.dashboard", `--${flag} does not apply to mesh dashboard`, help);
}

/** A list would be read as one name, and hide nothing. */
function checkSingleField(flag: string, field: string): string {
  if (!field.includes(",")) return field;
  const help = `repeat the flag: ${flag} pin ${flag} card.number`;
  throw badInput("usage.dashboard", `${flag} takes one field, not a list`, help);
}

/** The token is sent in a header. An empty one is usually a variable that was not set. */
function checkToken(token: string): string {
  if (/^[!-~]+$/.test(token)) return token;
  const help = "use ASCII characters without spaces, or omit it to get a new token";
  throw badInput("usage.dashboard", "the dashboard's token is empty or malformed", help);
}
