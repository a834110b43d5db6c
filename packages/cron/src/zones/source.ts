import { checkString, checkTimes, type Instant } from "@mesh/input";

/** An offset from UTC and the instant from which it is used. */
export interface ZoneOffset {
  readonly at: Instant;
  /** Local time minus UTC in whole seconds: 3600 for +01:00. At most 86399 in either direction. */
  readonly offsetSeconds: number;
}

/**
 * A source of time zone data. Its results must not change: load new data as a new source. From the
 * year 2100 on, its offsets must repeat every 400 years, as the calendar does.
 */
export interface ZoneSource {
  /** The release of the data, such as `2026f`. The evidence of a decision includes it. */
  readonly version: string;
  /** The names of its time zones, spelled as in the tz database. They are used for suggestions. */
  zoneNames(): readonly string[];
  /** The right spelling of a name in any case, `undefined` if there is no such time zone. */
  findZone(name: string): string | undefined;
  /**
   * First the offset at `from`, with `at` equal to `from`. Then every change later than `from`, up
   * to and including `through`, oldest first. `name` is a name that `findZone` has returned.
   */
  zoneOffsets(
    name: string,
    window: { readonly from: Instant; readonly through: Instant },
  ): readonly ZoneOffset[];
}

/** The source with a check of the arguments of `zoneOffsets`, which users can call directly. */
export function withArgumentChecks(source: ZoneSource): ZoneSource {
  return {
    ...source,
    zoneOffsets: (name, window) =>
      source.zoneOffsets(
        checkString(name, "name"),
        checkTimes(window, "window", ["from", "through"]),
      ),
  };
}
