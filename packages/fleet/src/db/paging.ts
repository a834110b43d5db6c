import * as v from "valibot";
import { refusal } from "../errors/api-error.ts";
import { readStored } from "./json.ts";

export interface PageQuery {
  readonly limit: number;
  /** The `nextCursor` of the previous page. */
  readonly cursor?: string | undefined;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  /** Absent on the last page. */
  readonly nextCursor?: string;
}

/** Keyset pagination of one list: a cursor holds the unique sort key of a page's last row. */
export interface Pager<Key> {
  /** The key after which the page starts. Throws for a cursor of another list. */
  after(query: PageQuery): Key | undefined;
  /** Cuts a page from sorted rows. Load one more than `limit`: it shows that a page follows. */
  page<Row>(rows: readonly Row[], query: PageQuery, keyOf: (row: Row) => Key): Page<Row>;
}

/** The parts of a key, restricted to what every database accepts as a parameter. */
export const keyString = v.pipe(v.string(), v.excludes("\0"));
export const keyNumber = v.pipe(v.number(), v.safeInteger());

export function pager<Key>(list: string, key: v.GenericSchema<unknown, Key>): Pager<Key> {
  const schema = v.strictTuple([v.literal(list), key]);
  return {
    after({ cursor }) {
      if (cursor === undefined) return undefined;
      const json = Buffer.from(cursor, "base64url").toString();
      const parsed = v.safeParse(schema, readStored(json, undefined));
      if (parsed.success) return parsed.output[1];
      const help = "pass the nextCursor of the previous page unchanged, or omit it to start over";
      throw refusal(400, "cursor.invalid", `the cursor is not from a list of ${list}`, help);
    },
    page(rows, { limit }, keyOf) {
      const items = rows.slice(0, limit);
      const last = items.at(-1);
      if (last === undefined || rows.length <= limit) return { items };
      const json = JSON.stringify([list, keyOf(last)]);
      return { items, nextCursor: Buffer.from(json).toString("base64url") };
    },
  };
}

/** A page of rows that are all in memory, in ascending order of their unique keys. */
export function pageInMemory<Row>(
  pages: Pager<string>,
  rows: readonly Row[],
  query: PageQuery,
  keyOf: (row: Row) => string,
): Page<Row> {
  const after = pages.after(query) ?? "";
  const rest = rows.filter((row) => keyOf(row) > after);
  rest.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return pages.page(rest, query, keyOf);
}
