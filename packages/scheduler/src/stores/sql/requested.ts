// A call of `mesh.enqueue` in SQL stores only a request, but its Job must appear to exist from the
// commit on. So each statement that looks up Jobs by id or unique key also reports matching
// requests, and runs through `readConverted`, which converts them to Jobs.

import { isStoreError } from "../../errors/errors.ts";
import type { Row } from "../database.ts";
import type { JobDriver, Lookup } from "./dialect.ts";

/**
 * Returns the rows of `read`. If a row has `is_requested`, an unconverted SQL call matches the
 * lookup, so this converts it and reads again. A row with a null `id` only carries that flag, and
 * is omitted.
 */
export async function readConverted(
  { requests }: Pick<JobDriver, "requests">,
  lookup: Lookup,
  read: () => Promise<readonly Row[]>,
): Promise<readonly Row[]> {
  let rows = await read();
  const requested = rows.filter(({ is_requested }) => is_requested);
  if (requests !== undefined && requested.length > 0) {
    try {
      if (await requests.convertFor(lookup)) rows = await read();
    } catch (error) {
      // A read-only connection cannot convert requests. It can still return the stored Jobs,
      // without their newest messages.
      const isReadOnly =
        isStoreError(error) && ["permissionDenied", "notWritable"].includes(error.code);
      if (!isReadOnly || requested.some(({ id }) => id === null)) throw error;
    }
  }
  return rows.filter(({ id }) => id !== null);
}
