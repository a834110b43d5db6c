import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { badInput } from "../errors/command-error.ts";

export type DatabaseAddress = PostgresAddress | { readonly kind: "sqlite"; readonly file: string };

export interface PostgresAddress {
  readonly kind: "postgres";
  readonly connectionString: string;
  /** Host, port and database, without credentials: the only form that may be printed. */
  readonly label: string;
  readonly schema: string;
}

const FORM = "postgres://USER:PASSWORD@HOST:5432/DATABASE";
/** A path is printed, so anything that could hold a password is not taken for one. */
const SQLITE = /^(sqlite3?:|file:|:memory:|\.*\/|[a-z]:\\)|^[^:=@]+$/i;

/**
 * Returns the SQLite file or PostgreSQL schema that the flags name. A URL must name its host and
 * database, so that the driver's defaults never choose them. Errors do not quote the input, because
 * any part of a malformed URL may be the password.
 */
export function parseDatabaseUrl(
  input: string,
  { schema, folder }: { readonly schema?: string | undefined; readonly folder: string },
): DatabaseAddress {
  const text = input.trim();
  if (text === "") throw invalid("is missing", "pass --database-url, or set MESH_DATABASE_URL");
  if (SQLITE.test(text)) {
    if (schema === undefined) return { kind: "sqlite", file: resolve(folder, pathIn(text)) };
    throw badInput("usage.dashboard", "--schema does not apply to a SQLite file", "remove it");
  }
  if (!/^postgres(ql)?:\/\//i.test(text)) {
    throw invalid("must start with postgres://", `write ${FORM}, or the path of a SQLite file`);
  }
  const { url, host, port, database } = partsOf(text);
  if (host === "") throw invalid("has no host");
  if (database === "") throw invalid("has no database name");
  if (!/^[1-9]\d*$/.test(port) || Number(port) > 65_535) throw invalid("has an invalid port");
  url.searchParams.set("port", port);
  const label = `${host}:${port}/${database}`;
  return { kind: "postgres", connectionString: url.href, label, schema: schema ?? "mesh" };
}

/** Also accepts the relative `file:` and `sqlite:` URLs that ORMs use. */
function pathIn(text: string): string {
  const help = "write the path of the SQLite file, such as ./jobs.db";
  const path = text.replace(/^(sqlite3?:(\/\/)?|file:(?!\/\/))/i, "");
  if (path === "" || path === ":memory:") throw invalid("names no file", help);
  if (/^(sqlite3?|file):.*\?/i.test(text)) throw invalid("has parameters", help);
  try {
    return /^file:/i.test(path) ? fileURLToPath(path) : path;
  } catch {
    throw invalid("is malformed", help);
  }
}

function partsOf(text: string) {
  // `postgres://user@/shop?host=/run/postgresql` is valid for PostgreSQL, but not for `URL`.
  const withHost = text.replace(/^(\w+:\/\/[^/]*@)\//, "$1socket/");
  try {
    const url = new URL(withHost.replace(/%(?![\da-f]{2})/gi, "%25"));
    const { pathname, hash, searchParams } = url;
    // An unescaped delimiter in the password moves the rest of it into these parts.
    if (hash !== "" || [pathname, ...searchParams.keys()].join().includes("@"))
      throw new URIError();
    const hostname = withHost === text ? decodeURIComponent(url.hostname) : "";
    return {
      url,
      host: searchParams.get("host") || hostname,
      port: searchParams.get("port") || url.port || "5432",
      database: decodeURI(pathname.slice(1)),
    };
  } catch {
    throw invalid("is malformed", `write ${FORM}, and percent-encode / ? # @ in the password`);
  }
}

function invalid(problem: string, help = `write ${FORM}`): Error {
  return badInput("usage.database-url", `the database URL ${problem}`, help);
}
