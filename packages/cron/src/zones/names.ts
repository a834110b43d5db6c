import { argumentTypeError, type Diagnostic, editDistance, type ParseResult } from "@mesh/input";
import { TimeZoneError } from "../model/errors.ts";
import { ENGINE } from "./engine.ts";
import type { ZoneSource } from "./source.ts";

// The only names of three letters in the tz database. Engines also accept older abbreviations, such
// as PST, BST and IST, which can mean more than one zone.
const THREE_LETTERS = /^(UTC|GMT|UCT|[CEMW]ET|[EMH]ST|PRC|ROC|ROK)$/i;

/** Longer than any real zone name. Longer input is cut to this before it is compared or shown. */
const MAX_SHOWN = 64;

const MAX_SUGGESTIONS = 3;

/**
 * Whether `name` is an IANA time zone, spelled as in the tz database: `Europe/Belgrade`, but not
 * `europe/belgrade`, `+02:00`, `PST` or an empty string. Call it before you store a name. Functions
 * with a `timeZone` option accept `europe/belgrade` too.
 */
export function isTimeZone(name: string): boolean {
  return admitTimeZone(name).ok;
}

/** Like `isTimeZone`, but says what is wrong. The help of the diagnostic has similar names. */
export function admitTimeZone(
  name: string,
  options?: { readonly zones?: ZoneSource | undefined },
): ParseResult<string> {
  if (typeof name !== "string") throw argumentTypeError("a time zone must be a string");
  const source = options?.zones ?? ENGINE;
  const found = isRefused(name) ? undefined : source.findZone(name);
  if (found === name && wellSpelled(name)) return { ok: true, value: name, warnings: [] };
  const suggestions =
    found === undefined || found === name ? nearestZones(name, source.zoneNames()) : [found];
  return { ok: false, diagnostics: [zoneDiagnostic(name, suggestions)] };
}

/**
 * Whether a name is refused even if the source knows it: offsets, `SystemV/…`, and abbreviations
 * that can mean more than one zone.
 */
export function isRefused(name: string): boolean {
  return (
    !/^[A-Za-z]/.test(name) ||
    /^SystemV\//i.test(name) ||
    (name.length === 3 && !THREE_LETTERS.test(name))
  );
}

/** The error for a name that is not a time zone, with similar names. */
export function zoneError(name: string, source: ZoneSource): TimeZoneError {
  const suggestions = nearestZones(name, source.zoneNames());
  return new TimeZoneError(name, suggestions, zoneDiagnostic(name, suggestions));
}

function zoneDiagnostic(name: string, suggestions: readonly string[]): Diagnostic {
  const offset = /^(UTC|GMT)?[+-]\d/i.test(name);
  const shown = JSON.stringify(name.length > MAX_SHOWN ? `${name.slice(0, MAX_SHOWN)}…` : name);
  return {
    code: "timezone.unknown",
    severity: "error",
    message: offset
      ? `${shown} is an offset, not a time zone`
      : `${shown} is not a known time zone`,
    found: name,
    ...(suggestions.length > 0 ? { allowed: suggestions } : {}),
    help:
      suggestions.length > 0
        ? `did you mean ${suggestions.join(" or ")}?`
        : "use an IANA name such as Europe/Belgrade or UTC",
  };
}

/**
 * Whether a name's capitalization is plausible: each part starts with a capital and continues in
 * lower case, except for short acronyms. An alias such as `US/Pacific` needs this check, because
 * engines return only the zone's current name, not the correct spelling of the alias.
 */
function wellSpelled(name: string): boolean {
  return name.split("/").every((part) => /^([A-Z]{1,3}(?![A-Za-z])|[A-Z][a-z])/.test(part));
}

function nearestZones(name: string, names: readonly string[]): readonly string[] {
  const wanted = name.toLowerCase().replace(/ /g, "_").slice(0, MAX_SHOWN);
  if (wanted.length < 3) return [];
  const limit = Math.min(3, Math.floor(wanted.length / 3));
  return names
    .map((known) => {
      const lower = known.toLowerCase();
      const city = lower.slice(lower.lastIndexOf("/") + 1);
      const most = limit + 1;
      const distance = Math.min(
        editDistance(wanted, lower, most),
        editDistance(wanted, city, most),
      );
      return { known, distance };
    })
    .filter((entry) => entry.distance <= limit)
    .sort((a, b) => a.distance - b.distance)
    .slice(0, MAX_SUGGESTIONS)
    .map((entry) => entry.known);
}
