import { quote } from "@mesh/input";
import { typeError } from "../model/errors.ts";
import { checkNames } from "../validation/input.ts";

/** How a scheduler stops. */
export interface StopOptions {
  /** How long running handlers may continue before their signals are aborted; 0 unless given. */
  readonly drainSeconds?: number | undefined;
}

const MAX_DRAIN_SECONDS = 1_000_000;
/** Whoever passes such a name expects a drain, and must not get an abort instead. */
const LIKE_AN_OPTION = /drain|grace|second|timeout|wait/i;

/**
 * The drain time that the argument of `stop` asks for. `stop` also serves as a callback, and then
 * receives a signal name, an exit code or an event: these are not options.
 */
export function drainMsOf(given: unknown): number {
  if (typeof given === "number" && given > 0) {
    const message = `stop(${given}) does not drain: call stop({ drainSeconds: ${given} })`;
    process.emitWarning(message, "SchedulerWarning");
  }
  if (typeof given !== "object" || given === null) return 0;
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(given) ?? Object.prototype) === null;
  const unknown = isPlain ? Object.keys(given).filter((name) => name !== "drainSeconds") : [];
  if (unknown.some((name) => LIKE_AN_OPTION.test(name)))
    checkNames("stop", given, ["drainSeconds"]);
  if (unknown.length > 0) {
    const message = `stop does not use ${unknown.join(", ")}: its only option is drainSeconds`;
    process.emitWarning(message, "SchedulerWarning");
  }
  const { drainSeconds = 0 } = given as StopOptions;
  if (typeof drainSeconds === "number" && drainSeconds >= 0 && drainSeconds <= MAX_DRAIN_SECONDS) {
    return drainSeconds * 1000;
  }
  const rule = `drainSeconds must be a number from 0 to ${MAX_DRAIN_SECONDS}`;
  throw typeError("invalidArgument", `${rule}, found ${quote(drainSeconds)}`);
}
