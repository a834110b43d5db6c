import type pg from "pg";
import type { Result } from "../src/stores/postgres/query.ts";
import { bytesIn, type MakeMeteredStore } from "../test/contracts/byte-bounds.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

type SentQuery = pg.QueryConfig & {
  callback?: (error: unknown, results?: readonly Result[]) => void;
};

export const meteredPostgres: MakeMeteredStore = (now, meter) => {
  const { newPool, schema } = postgresFixture();
  const pool = newPool();
  pool.on("connect", (client) => {
    const query = client.query.bind(client);
    const metered = (config: SentQuery) => {
      meter.sent(bytesIn(config.values ?? []));
      const { callback } = config;
      config.callback &&= (error, results) => {
        meter.received(results?.flatMap(({ rows }) => rows) ?? []);
        callback?.(error, results);
      };
      return query(config);
    };
    Object.assign(client, { query: metered });
  });
  return postgresStore(pool, { schema, now });
};
