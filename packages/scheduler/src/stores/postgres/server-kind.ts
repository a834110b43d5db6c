// Explains a failed migration by naming an unsupported server. The version is read only after a
// failure, so a server on which the migration works is never refused.

import { isStoreError, StoreError } from "../../errors/errors.ts";
import { ignore } from "./pool.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import { withTimeout } from "./waiting.ts";

const OLDEST_MAJOR = 13;
/**
 * The timeout for reading the server's version. A caller's transaction may hold the pool's last
 * client until it gets the error, so the read could wait for ever.
 */
const VERSION_MS = 2_000;

/** Products that speak PostgreSQL's protocol, by the result of `version()`. */
const LOOKALIKES: readonly (readonly [version: RegExp, name: string])[] = [
  [/CockroachDB/, "CockroachDB"],
  [/-YB-/, "YugabyteDB"],
  // Aurora DSQL reports neither its own name nor, as PostgreSQL does, a platform.
  [/DSQL|^PostgreSQL [\d.]+$/, "probably Aurora DSQL"],
];

/** The error of a failed migration, with the server's name if that is an unsupported one. */
export async function explainUnsupported(
  sessions: PooledSessions,
  error: unknown,
): Promise<unknown> {
  if (!isStoreError(error) || error.code !== "failed") return error;
  // Use `execBare`, because a PostgreSQL-compatible server may reject our transaction settings.
  const reading = sessions.withSession(({ execBare }) =>
    execBare("select version() as version", []),
  );
  const [row] = await withTimeout(reading, VERSION_MS, ignore).catch(() => []);
  const server = unsupportedServer(String(row?.version));
  if (server === undefined) return error;
  const reason = `the server is ${server}, which is not supported: ${error.reason}`;
  return new StoreError("failed", reason, `use PostgreSQL ${OLDEST_MAJOR} or later`, error.cause);
}

function unsupportedServer(version: string): string | undefined {
  const [name, major] = /^PostgreSQL (\d+)[\w.]*/.exec(version) ?? [];
  const [, lookalike] = LOOKALIKES.find(([pattern]) => pattern.test(version)) ?? [];
  return lookalike ?? (Number(major) < OLDEST_MAJOR ? name : undefined);
}
