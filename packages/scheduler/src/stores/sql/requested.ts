// A Job from SQL exists from its commit on. So each statement that looks Jobs up by id or unique
// key also reports whether it has seen a request for them, and runs through `readConverted`.

import { isStoreError } from "../../model/errors.ts";
import type { Row } from "../database.ts";
import type { JobDriver, Lookup } from "./dialect.ts";

/**
 * Returns the rows of `read`. If one has `is_requested`, it converts the requests and reads again.
 * A row with a null `id` only carries that flag, and is left out.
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
      // A connection that cannot write still reads a stored Job, without its newest messages.
      const isReadOnly =
        isStoreError(error) && ["permissionDenied", "notWritable"].includes(error.code);
      if (!isReadOnly || requested.some(({ id }) => id === null)) throw error;
    }
  }
  return rows.filter(({ id }) => id !== null);
}
