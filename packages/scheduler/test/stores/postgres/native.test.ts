import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import pg from "pg";
import { expect, it } from "vitest";
import { migrate, postgresStore } from "../../../src/postgres.ts";

/** pg's own native client. Its binding needs a compiler, and is not called before a connection. */
function nativeClient(): typeof pg.Client {
  const require = createRequire(import.meta.url);
  const file = require.resolve("pg/lib/native/client.js");
  const source = readFileSync(file, "utf8");
  const own = createRequire(file);
  const module = { exports: pg.Client };
  const load = (name: string): unknown => (name === "pg-native" ? {} : own(name));
  new Function("require", "module", source)(load, module);
  return module.exports;
}

it("a pool of pg-native is refused, with the alternative", async () => {
  const native = new pg.Pool({ Client: nativeClient() });
  const refusal = /uses pg-native, which is not supported: pass a new pg\.Pool/;
  expect(() => postgresStore(native)).toThrow(refusal);
  expect(() => postgresStore(new pg.Pool(), { listen: native })).toThrow(refusal);
  await expect(migrate(native)).rejects.toThrow(refusal);
});
