// The names under which the calls of a handler, such as steps and waits, are stored.

import { hash } from "node:crypto";

/** The characters of a name and key that the stored name repeats, to be read by people. */
export const LABEL_LENGTH = 160;

/** A readable name that only these parts have. It is stored, so its derivation must not change. */
export function storedName(
  kind: "key" | "due" | "race" | "error" | "tries" | "quoted",
  ...parts: readonly string[]
): string {
  const digest = hash("sha256", JSON.stringify(parts), "base64url");
  return `${labelOf(parts.join(" "))} (${kind} ${digest.slice(0, 16)})`;
}

export const labelOf = (text: string): string =>
  text.slice(0, LABEL_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, " ");
