import { BaseStartError } from "@mesh/protocol";

const brand = Symbol.for("@mesh/host/StartError");

export type StartErrorCode =
  | "config.invalid"
  | "data-dir.not-writable"
  | "data-dir.locked"
  | "data-dir.newer"
  | "data-dir.damaged"
  | "engine.unreachable";

/** Why the agent cannot start, and how to fix it. */
export class StartError extends BaseStartError<StartErrorCode> {
  readonly [brand] = true;
}

export function isStartError(error: unknown): error is StartError {
  return typeof error === "object" && error !== null && brand in error;
}
