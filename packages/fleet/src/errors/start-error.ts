import { BaseStartError } from "@mesh/protocol";

const brand = Symbol.for("@mesh/fleet/StartError");

export type StartErrorCode =
  | "config.invalid"
  | "data-dir.not-writable"
  | "data-dir.locked"
  | "data-dir.newer"
  | "data-dir.damaged"
  | "data-dir.full"
  // No longer thrown: such a folder is upgraded.
  | "data-dir.old"
  | "database.unusable"
  | "database.in-use"
  | "restore.unusable"
  | "listen.in-use"
  | "listen.refused"
  | "auth.missing"
  | "auth.dev-not-loopback";

/** Why the server cannot start, and how to fix it. */
export class StartError extends BaseStartError<StartErrorCode> {
  readonly [brand] = true;
}

export function isStartError(error: unknown): error is StartError {
  return typeof error === "object" && error !== null && brand in error;
}
