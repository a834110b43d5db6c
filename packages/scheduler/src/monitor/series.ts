/** The attributes of one series. */
export type Labels = Readonly<Record<string, string>>;

/** Returns the series in which a measurement is reported. */
export interface SeriesBudget {
  /** Its own series if that exists or there is room for it, and otherwise a shared one. */
  admit(labels: Labels): Labels;
  has(labels: Labels): boolean;
}

/**
 * An SDK keeps 2000 series per instrument and never frees those of a gauge. Beyond that it drops
 * every attribute, and reports only the last value. The rest is room for the shared series.
 */
const MAX_OWN_SERIES = 1_900;
/** OpenTelemetry's name for the values that have no series of their own. */
const OTHER = "_OTHER";
/** All other attributes have few values. */
const UNBOUNDED = new Set(["mesh.work", "messaging.destination.name", "error.type"]);

/** The series of one instrument, for as long as its provider lives. */
export function seriesBudget(): SeriesBudget {
  const own = new Set<string>();
  return {
    has: (labels) => own.has(seriesKey(labels)),
    admit(labels) {
      const key = seriesKey(labels);
      if (own.size < MAX_OWN_SERIES) own.add(key);
      if (own.has(key)) return labels;
      return Object.fromEntries(
        Object.entries(labels).map(([name, value]) => [name, UNBOUNDED.has(name) ? OTHER : value]),
      );
    },
  };
}

/** The series of an instrument list their attributes in the same order. */
export const seriesKey = (labels: Labels): string => Object.values(labels).join("\n");
