import type { Fetch } from "@mesh/protocol";
import { TOO_LARGE } from "../modules/validate.ts";

/** Room in a response for everything but the declaration: tasks, their secrets, the envelope. */
const REST_BYTES = 8 * 1024 * 1024;
/**
 * A poll lasts up to 25 seconds; other calls return soon. A silently dropped connection must time
 * out before it costs the node its lease.
 */
const POLL_MS = 40_000;
const CALL_MS = 8_000;

/** A `fetch` with a timeout and a size limit. An oversized response is dropped before parsing. */
export function limitedFetch(declarationBytes: number): Fetch {
  const limit = declarationBytes + REST_BYTES;
  return async (url, { method, headers, body, signal: given }) => {
    const call = new AbortController();
    const limitMs = url.endsWith("/agent/work") ? POLL_MS : CALL_MS;
    const giveUp = (): void =>
      call.abort(new Error(`no response within ${limitMs / 1000} seconds`));
    const timer = setTimeout(giveUp, limitMs);
    const signal = given as AbortSignal | undefined;
    const pass = (): void => call.abort(signal?.reason);
    if (signal?.aborted) pass();
    signal?.addEventListener("abort", pass);
    try {
      const init = {
        method,
        headers,
        ...(body === undefined ? {} : { body }),
        signal: call.signal,
        // A redirect could make this host send requests to other addresses.
        redirect: "manual",
      } as const;
      const response = await fetch(url, init);
      const text = await readWithin(response, limit);
      return { status: response.status, text: async () => text };
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", pass);
    }
  };
}

async function readWithin(response: Response, limit: number): Promise<string> {
  if (response.body === null) return "";
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of response.body) {
    bytes += piece.byteLength;
    if (bytes > limit) throw new Error(`${TOO_LARGE}: the response exceeds ${limit} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString("utf8");
}
