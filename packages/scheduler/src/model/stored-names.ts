// The names under which the calls of a handler, such as steps and waits, are stored.

import { hash } from "node:crypto";

/** The characters of a name and key that the stored name repeats, to be read by people. */
export const LABEL_LENGTH = 160;

/** A readable name that only these parts have. It is stored, so its derivation must not change. */
export function storedName(
  kind: "key" | "due" | "race" | "error" | "tries" | "quoted" | "emit",
  ...parts: readonly string[]
): string {
  const digest = hash("sha256", JSON.stringify(parts), "base64url");
  return `${labelOf(parts.join(" "))} (${kind} ${digest.slice(0, 16)})`;
}

export const labelOf = (text: string): string =>
  text.slice(0, LABEL_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, " ");

/** A longer key of a message is shortened, so that it fits an index. */
export const MAX_MESSAGE_KEY_BYTES = 256;

/**
 * The key of a message or `receive` as it is stored and shown. A key that is long or not printable
 * becomes its first 40 characters and a digest. Shortening that again changes nothing, so a shown
 * key can be passed to `send`. `message_channel` in SQL must derive the same.
 */
export function shortKey(key: string): string {
  const printable = key.replace(/[^ -\u{10ffff}]|\p{Cs}/gu, " ");
  if (printable === key && Buffer.byteLength(key) <= MAX_MESSAGE_KEY_BYTES) return key;
  // UTF-8 would give every lone surrogate the same bytes.
  const digest = hash("sha256", Buffer.from(key, key.isWellFormed() ? "utf8" : "utf16le"));
  return `${[...printable.slice(0, 80)].slice(0, 40).join("")}... ${digest.slice(0, 32)}`;
}
