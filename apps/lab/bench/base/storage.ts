// Every run gets empty storage with a random name, and removes only that.
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import {
  type LinkProcess,
  startLinkProcess,
} from "../../../../packages/scheduler/test/support/link-process.ts";
import { peerLoader } from "./peers.ts";

export type StorageKind = "postgres" | "redis" | "sqlite";

export interface Servers {
  readonly databaseUrl: string;
  /** Set if a selected library needs Redis. */
  readonly redisUrl: string | undefined;
  /** Has the Redis client. */
  readonly peersFolder: string;
}

interface Storage {
  readonly location: string;
  remove(): Promise<unknown>;
}

interface Redis {
  scanStream(options: { match: string; count: number }): AsyncIterable<string[]>;
  del(keys: string[]): Promise<number>;
  disconnect(): void;
}

/** The Jobs that a run starts with. Backlogs with the same key are equal. */
export interface Backlog {
  readonly key: string;
  readonly kind: StorageKind;
  seed(location: string): Promise<unknown>;
}

/** What the runs of a section share, so that each takes little longer than its window. */
export interface Fixtures {
  /** Calls `use` with new storage. PostgreSQL is seeded once per key and then copied. */
  withBacklog<T>(backlog: Backlog, use: (location: string) => Promise<T>): Promise<T>;
  /** Returns a location whose connections pass through a delaying proxy. */
  link(location: string, roundTripMs: number): Promise<string>;
}

export async function withFixtures<T>(
  options: Servers,
  use: (fixtures: Fixtures) => Promise<T>,
): Promise<T> {
  const templates = new Map<string, Storage>();
  const links = new Map<string, LinkProcess>();
  const templateOf = async ({ key, seed }: Backlog): Promise<string> => {
    const existing = templates.get(key);
    const template = existing ?? (await createStorage(options, "postgres"));
    templates.set(key, template);
    if (!existing) await seed(template.location);
    return new URL(template.location).pathname.slice(1);
  };
  const fixtures: Fixtures = {
    async withBacklog(backlog, run) {
      const template = backlog.kind === "postgres" ? await templateOf(backlog) : undefined;
      const { location, remove } = await createStorage(options, backlog.kind, template);
      try {
        if (template === undefined) await backlog.seed(location);
        return await run(location);
      } finally {
        await remove();
      }
    },
    async link(location, roundTripMs) {
      const url = new URL(location);
      const key = `${url.host} ${roundTripMs}`;
      const link = links.get(key) ?? (await startLinkProcess(location, roundTripMs));
      links.set(key, link);
      url.host = new URL(link.url).host;
      return url.href;
    },
  };
  try {
    return await use(fixtures);
  } finally {
    for (const link of links.values()) await link.stop();
    for (const template of templates.values()) await template.remove();
  }
}

export async function withStorage<T>(
  options: Servers,
  kind: StorageKind,
  use: (location: string) => Promise<T>,
): Promise<T> {
  const { location, remove } = await createStorage(options, kind);
  return use(location).finally(remove);
}

/** Runs a statement on a new connection and returns the first value of its result, as a string. */
export async function query(connectionString: string, text: string): Promise<string> {
  const client = new pg.Client({ connectionString });
  await client.connect();
  const { rows } = await client.query({ text, rowMode: "array" }).finally(() => client.end());
  return String(rows[0]?.[0] ?? "");
}

/** Makes every later connection to this database wait `delayMs` before it syncs a commit. */
export async function delayCommits(location: string, delayMs: number): Promise<void> {
  const alter = `alter database ${new URL(location).pathname.slice(1)} set`;
  await query(location, `${alter} commit_delay = ${delayMs * 1000}`);
  await query(location, `${alter} commit_siblings = 0`);
}

/** Returns the server's version; throws unless a new database has the expected durability. */
export function checkPostgres(options: Servers, isDurable: boolean): Promise<string> {
  return withStorage(options, "postgres", async (url) => {
    const settings = { fsync: isDurable ? "on" : "off", synchronous_commit: "on" };
    for (const [name, expected] of Object.entries(settings)) {
      const value = await query(url, `show ${name}`);
      if (value === expected) continue;
      throw new Error(
        `PostgreSQL has ${name} = ${value}; turn it ${expected} or omit --database-url`,
      );
    }
    const [version] = (await query(url, "show server_version")).split(" ");
    return `PostgreSQL ${version}`;
  });
}

async function createStorage(
  options: Servers,
  kind: StorageKind,
  template = "default",
): Promise<Storage> {
  const name = `mesh_bench_${randomBytes(4).toString("hex")}`;
  switch (kind) {
    case "postgres": {
      const url = new URL(options.databaseUrl);
      url.pathname = name;
      await query(options.databaseUrl, `create database ${name} template ${template}`);
      // Dropping a database forces a checkpoint, so the next run inherits no pending writes.
      const drop = `drop database ${name} with (force)`;
      return { location: url.href, remove: () => query(options.databaseUrl, drop) };
    }
    case "redis":
      return {
        location: `${options.redisUrl}#${name}`,
        remove: () => removeQueue(options, name),
      };
    case "sqlite": {
      const folder = await mkdtemp(join(tmpdir(), name));
      return { location: join(folder, "jobs.db"), remove: () => rm(folder, { recursive: true }) };
    }
  }
}

function removeQueue(options: Servers, name: string): Promise<void> {
  return withRedis(options, async (redis) => {
    for await (const keys of redis.scanStream({ match: `bull:${name}[:-]*`, count: 10_000 })) {
      if (keys.length > 0) await redis.del(keys);
    }
  });
}

function withRedis<T>(options: Servers, use: (redis: Redis) => Promise<T>): Promise<T> {
  const client = peerLoader(options.peersFolder)("ioredis");
  const redis: Redis = new client.Redis(options.redisUrl, { retryStrategy: () => null });
  return use(redis).finally(() => redis.disconnect());
}
