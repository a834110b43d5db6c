import { badInput } from "../errors/command-error.ts";

export interface DatabaseAddress {
  readonly connectionString: string;
  /** Host, port and database, without credentials: the only form that may be printed. */
  readonly label: string;
}

const FORM = "postgres://USER:PASSWORD@HOST:5432/DATABASE";
const SQLITE = /^(sqlite3?:|file:|:memory:|[.~]*\/)|^[^:=]*\.(db|sqlite3?)$/i;

/**
 * Checks that a URL names its host and database, so that the driver's defaults never choose them.
 * Errors do not quote the input, because any part of a malformed URL may be the password.
 */
export function parseDatabaseUrl(input: string): DatabaseAddress {
  const text = input.trim();
  if (text === "") throw invalid("is missing", "pass --database-url, or set MESH_DATABASE_URL");
  if (SQLITE.test(text)) {
    const help = "only one process can open a SQLite store: serve scheduler.handler from it";
    throw invalid("is a file path, but mesh dashboard needs PostgreSQL", help);
  }
  if (!/^postgres(ql)?:\/\//i.test(text)) throw invalid("must start with postgres://");
  const { url, host, port, database } = partsOf(text);
  if (host === "") throw invalid("has no host");
  if (database === "") throw invalid("has no database name");
  if (!/^[1-9]\d*$/.test(port) || Number(port) > 65_535) throw invalid("has an invalid port");
  url.searchParams.set("port", port);
  return { connectionString: url.href, label: `${host}:${port}/${database}` };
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
