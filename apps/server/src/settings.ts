import { readFileSync } from "node:fs";
import { isStartError, type ServerConfig, StartError, withAlertVariables } from "@mesh/fleet";
import { decodeText } from "@mesh/text";

/**
 * Settings from a JSON file, if one is named; the environment overrides the file. An empty variable
 * counts as none, because `/etc/mesh/server.env` begins with one.
 */
export function readSettings(
  file: string | undefined,
  variables: Readonly<Record<string, string | undefined>>,
): ServerConfig {
  const fromFile: ServerConfig = file === undefined ? {} : readJson(file);
  const environment = Object.fromEntries(Object.entries(variables).filter(([, text]) => text));
  const { MESH_TLS_CERTIFICATE: certificate, MESH_TLS_KEY: key } = environment;
  const number = (name: string): number | undefined => numberOf(name, environment[name]);
  const keepDays = defined({
    jobs: number("MESH_KEEP_DAYS_JOBS"),
    ledger: number("MESH_KEEP_DAYS_LEDGER"),
    evidence: number("MESH_KEEP_DAYS_EVIDENCE"),
  });
  const set = {
    dataDir: environment.MESH_DATA_DIR,
    databaseUrl: environment.MESH_DATABASE_URL,
    host: environment.MESH_HOST,
    port: number("MESH_PORT"),
    tls: certificate === undefined && key === undefined ? undefined : { certificate, key },
    operatorToken: environment.MESH_OPERATOR_TOKEN,
    tokens: tokensOf("MESH_TOKENS", environment.MESH_TOKENS),
    readOnlyTokens: tokensOf("MESH_READ_ONLY_TOKENS", environment.MESH_READ_ONLY_TOKENS),
    dev: flagOf("MESH_DEV", environment.MESH_DEV),
    leaseSeconds: number("MESH_LEASE_SECONDS"),
    disconnectToleranceSeconds: number("MESH_DISCONNECT_TOLERANCE_SECONDS"),
    keepDays:
      Object.keys(keepDays).length === 0 ? undefined : { ...fromFile.keepDays, ...keepDays },
    log: environment.MESH_LOG,
  };
  return withAlertVariables({ ...fromFile, ...defined(set) }, environment);
}

function defined(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function readJson(file: string): object {
  const refuse = (message: string, help: string) => new StartError("config.invalid", message, help);
  try {
    const value: unknown = JSON.parse(decodeText(readFileSync(file), file, refuse));
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
    throw new TypeError("it must contain a JSON object");
  } catch (error) {
    if (isStartError(error)) throw error;
    const { message } = error as Error;
    // A syntax error quotes the text around it, which may be a token.
    const where = / at position \d+/.exec(message)?.[0] ?? "";
    const reason = error instanceof SyntaxError ? `invalid JSON${where}` : message;
    const text = `cannot read the settings in ${file}: ${reason}`;
    const help = "provide a file with one JSON object, and no comments or trailing commas";
    throw new StartError("config.invalid", text, help, error);
  }
}

function numberOf(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (text.trim() !== "" && Number.isFinite(value)) return value;
  throw new StartError("config.invalid", `${name} must be a number, found "${text}"`, "correct it");
}

/** Parses `NAME:TOKEN,NAME:TOKEN`. An error gives an entry's position, never its token. */
function tokensOf(variable: string, text: string | undefined): Record<string, string> | undefined {
  if (text === undefined) return undefined;
  const tokens = new Map<string, string>();
  for (const [index, entry] of text.split(",").entries()) {
    const [, name, token = ""] = /^([^:]+):(.+)$/.exec(entry.trim()) ?? [];
    if (name === undefined || tokens.has(name)) {
      const problem = name === undefined ? "is not NAME:TOKEN" : "repeats a name";
      const help = "write NAME:TOKEN,NAME:TOKEN with each name once";
      throw new StartError("config.invalid", `entry ${index + 1} of ${variable} ${problem}`, help);
    }
    tokens.set(name, token);
  }
  return Object.fromEntries(tokens);
}

function flagOf(name: string, text: string | undefined): boolean | undefined {
  if (text === undefined) return undefined;
  if (text === "1" || text === "true") return true;
  if (text === "0" || text === "false") return false;
  throw new StartError("config.invalid", `${name} must be 1 or 0, found "${text}"`, "correct it");
}
