import { readlinkSync } from "node:fs";
import type { ZoneSource } from "@mesh/cron";

/**
 * The user's time zone, from `TZ` or the link `/etc/localtime`. `Intl` decides only if they name no
 * known zone, because loading its locale data takes longer than an offline command.
 */
export function localZoneOf(
  zones: ZoneSource,
  { TZ }: { readonly TZ?: string | undefined },
  link = "/etc/localtime",
): string {
  const name = TZ ?? linkedZone(link) ?? "";
  if (/^(Etc\/)?UTC$/.test(name)) return "UTC";
  // Names such as `GMT` and `Etc/Zulu` may be further aliases of UTC.
  const isCity = /^(?!Etc\/)\w+\//.test(name) && zones.findZone(name) === name;
  return isCity ? name : new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

function linkedZone(link: string): string | undefined {
  try {
    return readlinkSync(link).split("/zoneinfo/")[1];
  } catch {
    return undefined;
  }
}
