import { expect, it } from "vitest";
import { readBatches, withDatabase } from "../../src/upgrade/format1-file.ts";

it.each([0, 1_000, 2_001])("batches hold each of %i rows once, in order", (count) => {
  const query = `with recursive numbers (n) as (
    select 0 union all select n + 1 from numbers limit ${count}) select n from numbers`;
  const batches = withDatabase(":memory:", (database) => [...readBatches(database, query)]);
  expect(batches).toHaveLength(Math.ceil(count / 1_000));
  expect(batches.flat()).toEqual(Array.from({ length: count }, (_, n) => ({ n })));
});
