import type pg from "pg";
import { bytesIn, type MakeMeteredStore } from "../test/contracts/byte-bounds.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

export const meteredPostgres: MakeMeteredStore = (now, meter) => {
  const { newPool, schema } = postgresFixture();
  const pool = newPool();
  pool.on("connect", (client) => {
    const query = client.query.bind(client);
    const metered = async (config: pg.QueryConfig, values?: unknown[]): Promise<unknown> => {
      meter.sent(bytesIn(config.values ?? []));
      const result = await query(config, values);
      meter.received(result.rows ?? []);
      return result;
    };
    Object.assign(client, { query: metered });
  });
  return postgresStore(pool, { schema, now });
};
