import { argumentTypeError } from "@mesh/input";
import { ENGINE } from "./engine.ts";

/**
 * The name of a field, such as `zone` or `TZ`, that holds a time zone other than UTC under another
 * library's name for `timeZone`. The value is checked too, because the field could be unrelated.
 * Every search without `timeZone` calls this, so it must be cheap.
 */
export function misnamedZone(fields: object): string | undefined {
  const { zone, TZ, zoneId, timeZoneId, time_zone } = fields as Readonly<Record<string, unknown>>;
  if ((zone ?? TZ ?? zoneId ?? timeZoneId ?? time_zone) === undefined) return undefined;
  const candidates = Object.entries({ zone, TZ, zoneId, timeZoneId, time_zone });
  return candidates.find(([, value]) => typeof value === "string" && isOtherZone(value))?.[0];
}

/** Throws for a {@link misnamedZone}: ignoring it would silently give the times in UTC. */
export function refuseMisnamedZone(fields: object, name: string, argument: string): void {
  const found = misnamedZone(fields);
  if (found) throw argumentTypeError(`write ${name}, not ${found}, in the ${argument}`);
}

/**
 * Whether a string looks like a time zone other than UTC. A misspelled city and an offset count
 * too, although `timeZone` would reject them.
 */
function isOtherZone(name: string): boolean {
  if (/^(etc\/)?(utc|gmt|z)$/i.test(name)) return false;
  return /^(America|Asia|Europe)\/|^(UTC|GMT)[+-]/.test(name) || Boolean(ENGINE.findZone(name));
}
